package broker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// A write with acks=1 is answered before its sync, and committed after it. Where the leader is the only replica in sync, Kafka has
// committed it by the time of the answer. Programs rely on that: they write, and then ask for the end offset or delete up to it.
// So those two requests first wait for the syncs of the writes that have been answered.

// syncPatience bounds a wait for a sync that Kafka does not have. These two requests then go on with the present high watermark.
const syncPatience = 2 * time.Second

// earlyAnswers remembers how far a replica's writes were answered before their sync.
type earlyAnswers struct{ end atomic.Int64 }

func (e *earlyAnswers) note(end int64) {
	for old := e.end.Load(); old < end && !e.end.CompareAndSwap(old, end); old = e.end.Load() {
	}
}

// commitWaits are the waits of one request for such writes.
type commitWaits struct {
	open    atomic.Int32
	ended   loop.Hint
	cancels []expirer
}

// add begins to wait for a partition. It leaves any error to the request itself.
func (w *commitWaits) add(b *Broker, topic string, partition int32) {
	r, err := b.lookup(TopicRef{Name: topic}, partition)
	if err != nil || len(r.partitionState().ISR) > 1 {
		return
	}
	offsets := r.log().Offsets()
	end := min(r.early.end.Load(), offsets.LogEnd) // The log may have been truncated since.
	if end <= offsets.HighWatermark {
		return
	}
	// The sync may just have ended, and this request must not overtake the commit that follows it.
	defer r.advanceHighWatermark(nil)
	if !r.SyncDue() {
		return
	}
	if w.ended == nil {
		w.ended = loop.NewHint()
	}
	w.open.Add(1)
	_, epoch := r.currentLeader()
	wait := &writeWait{r: r, until: untilFlushed}
	if wait.begin(epoch, offsetWait{end, doneFunc(func(error) { w.open.Add(-1); w.ended.Wake() })}) {
		w.cancels = append(w.cancels, wait.expire)
	}
}

func (w *commitWaits) await(ctx context.Context, loops *loop.Group) {
	deadline := time.Now().Add(syncPatience)
	for w.open.Load() > 0 && time.Now().Before(deadline) && loops.Sleep(ctx, time.Until(deadline), w.ended) {
	}
	for _, cancel := range w.cancels {
		cancel()
	}
}
