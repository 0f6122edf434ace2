package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/schema/state"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// fetchWait is how long a leader may hold a fetch that finds no records, and fetchTimeout how long it may be silent after that.
	fetchWait    = 10 * time.Second
	fetchTimeout = 20 * time.Second
	// longestInterruption is the pause after which a load begins again. Compaction may have removed a tombstone meanwhile whose
	// record was already read.
	longestInterruption = time.Minute
)

// position is a place in _schemas, as the leader of an epoch has it.
type position struct {
	topicID model.UUID
	epoch   int32
	// offset is an exclusive end.
	offset int64
}

// snapshot is the state at a position. It is immutable.
type snapshot struct {
	state *state.State
	position
}

// failure is why the follower makes no progress.
type failure struct {
	since time.Time
	err   error
}

// errStartOver marks the errors after which the records that were read cannot be built on (registry.R4).
var errStartOver = errors.New("the schemas are read again")

// cursor is one pass over the log. Only the follower uses it.
type cursor struct {
	builder *state.Builder
	// position has the epoch whose leader is known to have the same records.
	position
	// lastEpoch is the leader epoch of the batch before the offset, or model.NoEpoch. It identifies that batch only together
	// with its checksum, because disks from a backup use epochs again.
	lastEpoch int32
	lastCRC   uint32
	// loadEnd is the high watermark when the pass began, or -1. The pass is complete when it gets there.
	loadEnd int64
	// idle is set if the last fetch has brought nothing, so that the next may wait.
	idle     bool
	lastRead time.Time
}

func newCursor(topicID model.UUID) *cursor {
	return &cursor{builder: state.NewBuilder(), position: position{topicID: topicID}, lastEpoch: model.NoEpoch, loadEnd: -1}
}

func (c *cursor) complete() bool { return c.loadEnd >= 0 && c.offset >= c.loadEnd }

func (r *Registry) follow(ctx context.Context) {
	c := newCursor(model.UUID{})
	var pause time.Duration
	for ctx.Err() == nil {
		t := r.tenure.Load()
		if c.topicID != t.TopicID {
			c = newCursor(t.TopicID)
			r.publish(nil)
		}
		if t.TopicID.IsZero() {
			r.failure.Store(nil)
			r.loops.Sleep(ctx, loop.Forever, t.over.Done())
			continue
		}
		began := time.Now()
		err := r.advance(ctx, t, c)
		if err == nil {
			r.failure.Store(nil)
			pause = 0
			continue
		}
		if errors.Is(err, errStartOver) {
			r.o.Logger.Info("the schema registry reads its topic from the beginning", zap.Error(err))
			c = newCursor(t.TopicID)
		}
		f := &failure{began, err}
		if earlier := r.failure.Load(); earlier != nil {
			f.since = earlier.since
		}
		r.failure.Store(f)
		c.idle, pause = false, loop.Backoff(pause, firstPause, longestPause)
		r.loops.Sleep(ctx, pause, t.over.Done())
	}
}

func (r *Registry) publish(s *snapshot) {
	r.current.Store(s)
	r.published.Notify()
}

// advance fetches once, and publishes the state if the pass is complete.
func (r *Registry) advance(ctx context.Context, t *tenure, c *cursor) error {
	if t.ID == model.NoLeader {
		return errNoLeader
	}
	ctx, release := t.bound(ctx)
	defer release()
	ctx, cancel := context.WithTimeout(ctx, fetchWait+fetchTimeout)
	defer cancel()
	if c.loadEnd < 0 {
		start, err := r.o.Cluster.Offset(ctx, t.Leader, logStart)
		if err != nil {
			return err
		}
		c.offset, c.epoch, c.lastRead = start, t.Epoch, time.Now()
	}
	// A new leader may lack the newest records, after an unclean election. The last batch is read again to find out.
	verifying := c.epoch != t.Epoch && c.lastEpoch != model.NoEpoch
	from, wait := c.offset, time.Duration(0)
	if verifying {
		from--
	}
	if c.idle && (verifying || c.epoch == t.Epoch) {
		wait = fetchWait
	}
	batches, end, err := r.o.Cluster.Fetch(ctx, t.Leader, from, wait)
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return fmt.Errorf("the leader does not have offset %d, so %w", from, errStartOver)
	case err != nil:
		return err
	case !c.complete() && time.Since(c.lastRead) > longestInterruption:
		return fmt.Errorf("the load was interrupted for %v, so %w", time.Since(c.lastRead).Round(time.Second), errStartOver)
	case verifying && len(batches) == 0 && c.idle:
		return fmt.Errorf("the new leader has not committed offset %d, so %w", from, errStartOver)
	}
	c.idle = len(batches) == 0
	if c.loadEnd < 0 {
		c.loadEnd = end
	}
	if c.idle && wait > 0 && from < end {
		r.stalled.Notify()
	}
	if verifying && c.idle {
		// Unlike a fetch, this fails until the leader has committed all that it has inherited.
		if committed, err := r.o.Cluster.Offset(ctx, t.Leader, highWatermark); err == nil && committed < c.offset {
			return fmt.Errorf("the log of the new leader ends at offset %d, so %w", committed, errStartOver)
		}
		return nil // the new leader's high watermark has yet to get there
	}
	if err := c.read(batches, verifying); err != nil {
		return err
	}
	c.epoch = t.Epoch
	if old := r.current.Load(); c.complete() && (old == nil || old.position != c.position) {
		r.publish(&snapshot{c.builder.State(), c.position})
	}
	return nil
}

// read applies whole batches. If verifying is set, the first must be the one that was applied last.
func (c *cursor) read(batches []byte, verifying bool) error {
	decoder := record.NewDecoder(state.MaxBatchBytes)
	defer decoder.Release()
	first := true
	for b, err := range record.Split(batches) {
		if err != nil && !first {
			break // a response may end in the middle of a batch
		}
		if err == nil {
			err = b.VerifyCRC()
		}
		switch {
		case err != nil:
			return fmt.Errorf("the batch at offset %d cannot be read: %w", c.offset, err)
		case first && verifying && (b.NextOffset() != c.offset || max(0, b.LeaderEpoch()) != c.lastEpoch || b.CRC() != c.lastCRC):
			return fmt.Errorf("the new leader has other records at offset %d, so %w", c.offset-1, errStartOver)
		case b.NextOffset() > c.offset:
			if err := c.apply(b, decoder); err != nil {
				return err
			}
		}
		first, c.lastRead = false, time.Now()
	}
	return nil
}

func (c *cursor) apply(b record.Batch, decoder *record.Decoder) error {
	hasGap := b.BaseOffset() > max(c.offset, c.loadEnd) || b.BaseOffset() >= c.loadEnd && b.Count() <= b.LastOffsetDelta()
	if hasGap {
		return fmt.Errorf("compaction has removed unread records before offset %d, so %w", b.NextOffset(), errStartOver)
	}
	if err := c.builder.ApplyBatch(b, c.offset, decoder); err != nil {
		return err
	}
	c.offset, c.lastEpoch, c.lastCRC = b.NextOffset(), max(0, b.LeaderEpoch()), b.CRC()
	return nil
}

// await returns the first snapshot that has reached a position in the same epoch or a later one.
func (r *Registry) await(ctx context.Context, at position) (*snapshot, error) {
	for {
		changed := r.published.Next()
		if s := r.current.Load(); s != nil && s.topicID == at.topicID && s.epoch >= at.epoch && s.offset >= at.offset {
			return s, nil
		}
		if r.loops.Await(ctx, changed) != nil {
			if f := r.failure.Load(); f != nil {
				return nil, fmt.Errorf("this broker cannot read %s: %w", model.SchemasTopic, f.err)
			}
			return nil, fmt.Errorf("this broker has not read %s up to offset %d", model.SchemasTopic, at.offset)
		}
	}
}
