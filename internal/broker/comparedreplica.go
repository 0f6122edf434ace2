package broker

import (
	"context"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/equalcopies"
	"github.com/kbroker/kbroker/internal/broker/erasure"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
)

// comparedReadBytes is the size of one read for a comparison of copies.
const comparedReadBytes = 1 << 20

// comparedReplica implements equalcopies.Replica for the log that a replica has open during one request.
type comparedReplica struct {
	r   *hosted
	log *partition.Partition
}

// ComparedReplica returns a broker's replica for equalcopies.Options.
func ComparedReplica(b *Broker, id model.PartitionID) (equalcopies.Replica, error) {
	r, err := b.lookup(TopicRef{ID: id.Topic}, id.Partition)
	if err != nil {
		return nil, err
	}
	log := r.Log()
	return comparedReplica{r, log}, log.Err()
}

func (c comparedReplica) Offsets() partition.Offsets { return c.log.Offsets() }

func (c comparedReplica) Copies() []equalcopies.Copy {
	r, self, state := c.r, c.r.b.o.NodeID, c.r.State()
	progress, _ := r.compaction.Offsets()
	refills, _ := r.Stored.Refills()
	disk := equalcopies.Copy{
		Broker: self, Start: c.log.LocalStart(), End: c.log.LogEndOffset(), Compacts: c.log.Config().CleanupCompact,
		CompactedBelow: progress.CleanUpTo, GapsBelow: c.log.GapsBelow(),
		Version: erasure.Fingerprint(int64(state.PartitionEpoch), refills, int64(c.log.Generation()), r.compaction.LastPass().UnixNano()),
	}
	t := r.tier.Partition()
	if t == nil || state.Leader != self {
		return []equalcopies.Copy{disk}
	}
	// While the bucket is away, the tier is taken to have all offsets. That matters only if it has to be read, and the read then fails.
	inTier := equalcopies.Copy{Broker: self, Tier: true, End: disk.End, Compacts: disk.Compacts, Version: disk.Version}
	if m := t.Current(); m != nil {
		inTier.Start, inTier.End, inTier.CompactedBelow = m.LogStart, m.End, m.Compaction.CleanUpTo
	}
	return []equalcopies.Copy{disk, inTier}
}

func (c comparedReplica) Read(ctx context.Context, tier bool, offset int64) (batches []byte, gapEnd int64, err error) {
	var res partition.ReadResult
	if tier {
		res, gapEnd, err = c.readTier(ctx, offset)
	} else {
		res, err = c.log.Read(partition.ReadRequest{Offset: offset, MaxBytes: comparedReadBytes, MinOneBatch: true, UpTo: partition.LogEnd})
		gapEnd, err = res.LogEndOffset, c.r.diskReadError(err)
	}
	defer res.Release()
	if err != nil || res.Len() == 0 {
		return nil, gapEnd, err
	}
	batches, err = res.Records.ReadAll()
	return batches, 0, err
}

// readTier also reads the offsets that the disk has, unlike a consumer's read.
func (c comparedReplica) readTier(ctx context.Context, offset int64) (res partition.ReadResult, gapEnd int64, err error) {
	src, isTiered := c.r.tier.Source()
	if !isTiered {
		return res, 0, fmt.Errorf("%s is opening or closing its tier", c.r.Name)
	}
	res, err = repeatPending(ctx, c.r, func() (partition.ReadResult, error) {
		end := c.log.LogEndOffset()
		got, err := c.r.b.tiered.Reader.Read(src, reader.Request{Offset: offset, Below: end, LocalFrom: end, MaxBytes: comparedReadBytes, MinOneBatch: true})
		gapEnd = got.Next
		return partition.ReadResult{Records: got.Records}, err
	})
	return res, gapEnd, err
}
