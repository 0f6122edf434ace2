package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/broker/tiered"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// A cold read is one that tiered storage serves. It never waits: while the records are on their way, it fails with an error
// for which reader.NotYet holds, and their arrival wakes the replica's readers like any other change.

// readWithTier is readForConsumer for a tiered log.
func (r *hosted) readWithTier(src tiered.Source, next partition.Position, req *partition.ReadRequest) (_ partition.ReadResult, cold bool, _ error) {
	if src.AwaitsManifest(req.Offset) {
		return r.emptyRead(), true, reader.ErrPending
	}
	for damagedAt := int64(-1); ; {
		log := r.Log()
		if (req.Offset < r.tier.DiskFrom() || req.Offset == damagedAt) && req.Offset >= log.LogStartOffset() && log.Err() == nil {
			res := r.emptyRead()
			after, err := src.Read(req, &res)
			if after > 0 && after >= res.End(req.UpTo) {
				err = r.passGap(req, &res)
				return res, true, err
			}
			if after == 0 {
				return res, true, err
			}
			req.Offset = after
			continue
		}
		res, err := r.readDisk(next, req)
		switch {
		case err == nil:
			return res, false, nil
		case req.Offset != damagedAt && src.ReplacesDamage(req.Offset, err):
			damagedAt = req.Offset
		case !errors.Is(err, partition.ErrBelowLocalStart):
			return res, false, r.diskReadError(err)
		} // The segment has just been dropped.
	}
}

// sendsToTier reports whether a follower of a tiered partition must ask for a start point, and fills in the result if so.
func (op *fetchOp) sendsToTier(r *hosted, p *FetchPartition, res *FetchedPartition) bool {
	if op.req.ReplicaID < 0 || !r.tier.SendsToTier(op.req.ReplicaID, p.Offset, p.FollowerLogStartOffset == p.Offset) {
		return false
	}
	res.Read.Release()
	r.reportBounds(res)
	res.Err = fmt.Errorf("fetch %s at %d: %w", r.Name, p.Offset, kerr.OffsetMovedToTieredStorage)
	return true
}

// awaitTier handles a partition of a fetch whose records the tier has not delivered. As in Kafka, the request then waits for
// remote.fetch.max.wait.ms even if it has asked for less, or a client that never waits would spin.
func (op *fetchOp) awaitTier(res *FetchedPartition) {
	if errors.Is(res.Err, reader.ErrUnavailable) {
		res.tierErr, op.tierFailed = res.Err, true
	}
	res.Err = nil
	if op.req.NoTierWait {
		return
	}
	op.req.MinBytes = max(op.req.MinBytes, 1)
	if wait := op.b.Config().Tier.FetchMaxWait; op.req.MaxWait < wait {
		op.req.MaxWait, op.req.MinBytes = wait, 1
	}
}

// reportTierErrors puts the failures of the tier into an answer that has no records. Beside records they stay hidden, because
// clients pause and refresh their metadata after such an error, which would slow down the partitions that work.
func (op *fetchOp) reportTierErrors() {
	for i := range op.results {
		if res := &op.results[i]; op.bytes == 0 && res.tierErr != nil {
			res.Err = res.tierErr
		}
	}
}

// awaitRead is readForConsumer, but waits for the store.
func (r *hosted) awaitRead(ctx context.Context, req partition.ReadRequest) (partition.ReadResult, error) {
	return repeatPending(ctx, r, func() (partition.ReadResult, error) { return consumerView{r}.ReadStored(req) })
}

// repeatPending repeats a read whenever the replica has news, until it is no longer pending.
func repeatPending(ctx context.Context, r *hosted, read func() (partition.ReadResult, error)) (partition.ReadResult, error) {
	arrived := loop.NewHint()
	defer r.Observe(arrived.Wake)()
	res, err := read()
	for errors.Is(err, reader.ErrPending) && r.b.loops.Sleep(ctx, loop.Forever, arrived) {
		res, err = read()
	}
	return res, err
}

// readColdBatches is CoordinatorLog.Read for an offset that is only in the tier. It waits for the store.
func (r *hosted) readColdBatches(ctx context.Context, from int64, maxBytes int) (batches []byte, next int64, err error) {
	res, err := r.awaitRead(ctx, partition.ReadRequest{Offset: from, MaxBytes: maxBytes, MinOneBatch: true, UpTo: partition.LogEnd})
	if err != nil {
		return nil, from, fmt.Errorf("load %s: %w", r.Name, cmp.Or(ctx.Err(), err))
	}
	defer res.Release()
	content, err := res.Records.ReadAll()
	whole, next := 0, from
	for batch, cut := range record.Split(content) {
		if cut != nil || err != nil { // The last batch may be partial.
			break
		}
		whole, next, err = whole+len(batch), batch.NextOffset(), batch.VerifyCRC()
	}
	if err == nil && whole == 0 && len(content) > 0 {
		err = record.ErrCorrupt
	}
	if err != nil {
		return nil, from, fmt.Errorf("load %s at %d: %w", r.Name, from, err)
	}
	return content[:whole], next, nil
}
