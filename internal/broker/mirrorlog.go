package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// MirrorLog is a partition that this broker leads in one epoch of a mirror. To the log, the mirror is a producer that chooses its offsets.
type MirrorLog struct{ LeaderLog }

// MirrorLog returns a mirrored partition that this broker leads now.
func (b *Broker) MirrorLog(topic model.UUID, index int32) (MirrorLog, error) {
	l, err := b.LeaderLog(topic, index)
	return MirrorLog{l}, err
}

// markerOutcomeInMirror answers a marker that a mirrored partition has refused. Normally the transaction has no records there, and an
// error would make its coordinator retry for ever. But it may have written just before a promotion was to be undone. The topic then
// returns to its producers, and needs the marker.
func (b *Broker) markerOutcomeInMirror(tp model.TopicPartition) error {
	if t := b.newest.Load().Topic(tp.Topic); !t.Mirrored() || t.Resuming() {
		return kerr.NotLeaderForPartition
	}
	return nil
}

// withoutRetention is for a mirrored topic, in which only the source's log start removes records, on the disk and in the tier.
func withoutRetention(cfg *config.Topic) *config.Topic {
	kept := *cfg
	kept.Retention, kept.RetentionBytes = -1, -1
	return &kept
}

// Compacted reports whether cleanup.policy includes compact.
func (l MirrorLog) Compacted() bool { return l.r.Log().Config().CleanupCompact }

// Erased returns the records that were erased in this cluster.
func (l MirrorLog) Erased() *erased.List { return consumerView{l.r}.list() }

// Writable returns why Append would be refused now.
func (l MirrorLog) Writable() error { return l.r.MayAppendMirrored(l.epoch) }

// Append stamps batches with the leader epoch, and appends them at their own offsets. They may have gaps below gapsBelow.
func (l MirrorLog) Append(batches []byte, gapsBelow int64) error {
	r, records := l.r, int64(0)
	for b, err := range record.Split(batches) {
		if err != nil {
			return err
		}
		b.SetLeaderEpoch(l.epoch)
		records += int64(b.Count())
	}
	err := r.AppendMirrored(l.epoch, batches, gapsBelow)
	if err == nil {
		r.wrote(len(batches))
		r.b.stats.bytesIn.Add(int64(len(batches)))
		r.b.stats.countAppend(r.topic, records, len(batches))
	}
	return err
}

// AwaitCommit waits until the high watermark has reached an offset.
func (l MirrorLog) AwaitCommit(ctx context.Context, offset int64) error {
	done := make(chan error, 1)
	expire := l.r.OnCommitted(l.epoch, offset, func(err error) { done <- err })
	if expire == nil {
		return <-done
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		expire()
		return ctx.Err()
	}
}

// RaiseStart follows the source's log start, whatever the cleanup policy is.
func (l MirrorLog) RaiseStart(offset int64) error { return l.r.FollowSourceStart(l.epoch, offset) }

// Read returns a copy of the batches from an offset on, committed or not, and the aborted transactions among them. The last of several
// batches may be incomplete, and erased records are left out. It waits for tiered storage.
func (l MirrorLog) Read(ctx context.Context, offset int64, maxBytes int) ([]byte, []partition.AbortedTxn, error) {
	req := partition.ReadRequest{Offset: offset, MaxBytes: maxBytes, MinOneBatch: true, UpTo: partition.LogEnd, WithAborted: true}
	res, err := repeatPending(ctx, l.r, func() (partition.ReadResult, error) {
		res, _, err := consumerView{l.r}.read(unseen.next, req, readfilter.KeepBatches)
		return res, err
	})
	if err != nil {
		return nil, nil, err
	}
	defer res.Release()
	if res.Len() == 0 {
		return nil, nil, lookupLog(l).damageAbove(offset, l.r.Log().Damage())
	}
	content, err := res.Records.ReadAll()
	for b, cut := range record.Split(content) {
		if cut == nil && b.VerifyCRC() != nil { // This starts its repair. The caller verifies the batch too.
			return content, res.Aborted, lookupLog(l).Verify(b.BaseOffset())
		}
	}
	return content, res.Aborted, err
}

// SaveValues durably keeps records in a file of the log's directory.
func (l MirrorLog) SaveValues(batches []record.Batch) (path string, err error) {
	return l.r.Stored.SaveValues(batches)
}

// NewTempFile returns a file without a name in the log's directory.
func (l MirrorLog) NewTempFile() (*logdir.TempFile, error) { return l.r.Stored.Dir().NewTempFile() }
