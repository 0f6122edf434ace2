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

// commitWaits are the waits of one request for such writes.
type commitWaits struct {
	open    atomic.Int32
	ended   loop.Hint
	cancels []func()
}

// add begins to wait for a partition. It leaves any error to the request itself.
func (w *commitWaits) add(b *Broker, topic string, partition int32) {
	r, err := b.lookup(TopicRef{Name: topic}, partition)
	if err != nil {
		return
	}
	end, unsettled := r.AnsweredUncommitted()
	if !unsettled {
		return
	}
	if w.ended == nil {
		w.ended = loop.NewHint()
	}
	open, ended := &w.open, w.ended
	open.Add(1)
	if expire := r.OnAnsweredSynced(end, func(error) { open.Add(-1); ended.Wake() }); expire != nil {
		w.cancels = append(w.cancels, expire)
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
