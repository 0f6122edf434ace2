package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/internal/model"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// keepUpInterval is how often a verification copies the leader's new records. Otherwise the leader would compact them first, and each
	// verification would call for another.
	keepUpInterval = time.Second
	reservePoll    = 100 * time.Millisecond
)

// verification brings one follower past the gaps in its leader's log (F8, F9). It implements cleaner.Leader.
type verification struct {
	*fetcher // has its own connection, and neither a session nor a loop
	p        *followed
	gaps     cleaner.Gaps
	// leaderStart and committed are the leader's log start and high watermark, as last heard.
	leaderStart, committed int64
	keptUp                 time.Time
}

// reserve runs job once nothing else works on the log, if that is still unverified then.
func (v *verification) reserve(ctx context.Context, job func(*verification, context.Context) error) error {
	stored := v.p.Verifiable
	for !stored.BeginRewrite() {
		if !v.m.loops.Sleep(ctx, reservePoll, nil) {
			return ctx.Err()
		}
	}
	defer stored.EndRewrite()
	from, ok := stored.UnverifiedFrom()
	if !ok || ctx.Err() != nil {
		return ctx.Err()
	}
	v.gaps = cleaner.Gaps{First: from, Last: from}
	err := job(v, ctx)
	return v.p.withLog(func(*partition.Partition) error { // it also notices a log that the job has broken
		if err == nil {
			stored.SetUnverifiedFrom(0, false)
		}
		return err
	})
}

// rewind gives up an interrupted verification (F9). The records stay until the leader has answered, for they may be the last copy.
func (v *verification) rewind(ctx context.Context) error {
	if _, err := v.listOffset(ctx, latest); err != nil {
		return err
	}
	if err := v.change(func(l *partition.Partition, _ *LogChange) error { return l.Truncate(v.gaps.First) }); err != nil {
		return err
	}
	v.m.o.Truncated()
	return nil
}

// verify copies the leader's log up to its high watermark, and then removes what the leader no longer has.
func (v *verification) verify(ctx context.Context) error {
	var log *partition.Partition // the reservation keeps it from moving
	if err := errors.Join(v.p.Verifiable.SyncUnverified(), v.p.withLog(func(l *partition.Partition) error { log = l; return nil })); err != nil {
		return err
	}
	v.log.Info("the leader has compacted offsets that this replica never saw; it joins the ISR once its log is verified",
		zap.Stringer("partition", v.p.Name), zap.Int64("from", v.gaps.First))
	start, removed := time.Now(), int64(0)
	v.committed = v.gaps.First + 1 // only committed records are compacted
	for verified := model.NoOffset; verified != v.gaps.Last; {
		if err := v.copyPastGaps(ctx); err != nil {
			return err
		}
		verified = v.gaps.Last
		n, err := cleaner.Prune(ctx, log, v, v.gaps)
		if err != nil {
			return fmt.Errorf("verification against the leader's log: %w", err)
		}
		removed += n
	}
	if err := log.ReloadProducers(); err != nil {
		return err
	}
	v.p.Replica.LogChanged(LogChange{FlushDue: true}) // Prune has rolled the log
	v.log.Info("log was verified against the leader's", zap.Stringer("partition", v.p.Name), zap.Int64("records_removed", removed),
		zap.Duration("took", time.Since(start)))
	return nil
}

// copyPastGaps catches up until that finds no further gap.
func (v *verification) copyPastGaps(ctx context.Context) error {
	err := v.catchUp(ctx)
	for last := model.NoOffset; err == nil && last != v.gaps.Last; {
		last = v.gaps.Last
		err = v.catchUp(ctx)
	}
	return err
}

// catchUp copies up to the high watermark that is known now. The log's own high watermark stays (F8).
func (v *verification) catchUp(ctx context.Context) error {
	for target := v.committed; v.p.offset < target; {
		a, err := v.fetchAt(ctx, v.p.offset)
		if err != nil {
			return err
		}
		end := v.p.offset
		if hasGap(a.RecordBatches, end) {
			v.gaps.Last = end
		}
		err = v.change(func(l *partition.Partition, m *LogChange) error {
			l.LimitGaps(a.HighWatermark)
			return appendAnswer(l, v.p.LeaderEpoch, a, m)
		})
		if err != nil {
			return err
		}
		if v.p.offset == end {
			return fmt.Errorf("the leader's answer for offset %d holds no batch of its epoch", end)
		}
	}
	v.keptUp = time.Now()
	return nil
}

// change runs fn on the log and tells the replica what has moved.
func (v *verification) change(fn func(*partition.Partition, *LogChange) error) error {
	var moved LogChange
	err := v.p.withLog(func(l *partition.Partition) error {
		before := l.Offsets()
		err := fn(l, &moved)
		moved.setFrom(before, l.Offsets())
		return err
	})
	if moved != (LogChange{}) {
		v.p.Replica.LogChanged(moved)
	}
	return err
}

// KeepUp implements cleaner.Leader.
func (v *verification) KeepUp(ctx context.Context) error {
	if time.Since(v.keptUp) < keepUpInterval {
		return nil
	}
	if v.p.offset >= v.committed { // learn the high watermark from below it
		if _, err := v.fetchAt(ctx, v.committed-1); err != nil {
			return err
		}
	}
	return v.catchUp(ctx)
}

// Read implements cleaner.Leader.
func (v *verification) Read(ctx context.Context, from int64) ([]record.Batch, error) {
	for from = max(from, v.leaderStart); from < v.gaps.Last; from = v.leaderStart {
		a, err := v.fetchAt(ctx, from)
		if err == nil {
			v.p.Replica.LogChanged(LogChange{Bytes: len(a.RecordBatches)}) // for the throttle
			return wholeBatches(bytes.Clone(a.RecordBatches), from)
		}
		if !errors.Is(err, kerr.OffsetOutOfRange) {
			return nil, err
		}
		start, listErr := v.listOffset(ctx, earliest)
		if listErr != nil || start <= from {
			return nil, errors.Join(err, listErr)
		}
		v.leaderStart = start
	}
	return nil, nil
}

// wholeBatches returns the batches of an answer that end after an offset. There must be one: a missing batch makes the follower remove its
// own.
func wholeBatches(data []byte, from int64) (out []record.Batch, err error) {
	for b, cut := record.ParseBatch(data); cut == nil; b, cut = record.ParseBatch(data) {
		if err := b.VerifyCRC(); err != nil {
			return nil, &suspicion{offset: b.BaseOffset(), cause: fmt.Errorf("the leader's batch at offset %d: %w", b.BaseOffset(), err)}
		}
		if data = data[len(b):]; b.NextOffset() > from {
			out = append(out, b)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("the leader's answer for offset %d holds no whole batch", from)
	}
	return out, nil
}

func (v *verification) listOffset(ctx context.Context, which int64) (int64, error) {
	listed, err := v.listOffsets(ctx, []*followed{v.p}, which)
	return listed[v.p.Key].offset, errors.Join(err, listed[v.p.Key].err)
}

// fetchAt returns records from an offset on, which must be below the leader's high watermark (F8). It outlasts throttles and lost
// connections, because a verification that fails starts over.
func (v *verification) fetchAt(ctx context.Context, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	for pause := time.Duration(0); v.m.loops.Sleep(ctx, pause, nil); {
		if pause = min(v.p.Replica.ThrottleDelay(), maxPause); pause > 0 {
			continue
		}
		a, err := v.fetchOnce(ctx, offset)
		switch {
		case err != nil:
			if v.backoff == 0 && ctx.Err() == nil {
				v.log.Warn("leader cannot be fetched from; a verification waits", zap.Stringer("partition", v.p.Name), zap.Error(err))
			}
		case a.ErrorCode != 0:
			return nil, kerr.ErrorForCode(a.ErrorCode)
		case len(a.RecordBatches) > 0:
			v.backoff, v.leaderStart, v.committed = 0, a.LogStartOffset, max(v.committed, a.HighWatermark)
			return a, nil
		}
		v.backoff = v.nextBackoff(v.backoff)
		pause = v.backoff
	}
	return nil, ctx.Err()
}

func (v *verification) fetchOnce(ctx context.Context, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	c, req := v.m.o.Config(), v.request()
	req.SessionEpoch, req.MinBytes = -1, 1 // no session
	at := position{offset: offset, logStart: v.p.logStart, lastEpoch: model.NoEpoch}
	v.addPartition(req, &followed{Assignment: v.p.Assignment, position: at}, c.FetchMaxBytes)
	ctx, cancel := context.WithTimeout(ctx, c.SocketTimeout)
	defer cancel()
	resp, err := v.peer.Do(ctx, req)
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*kmsg.FetchResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil, errors.New("the answer is not about the partition")
	}
	return &r.Topics[0].Partitions[0], kerr.ErrorForCode(r.ErrorCode)
}
