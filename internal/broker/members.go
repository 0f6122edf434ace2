package broker

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/replication/isr"
)

// members looks up brokers in the newest image.
type members struct{ b *Broker }

// Broker implements isr.Cluster.
func (m members) Broker(id int32) isr.Broker {
	img := m.b.newest.Load()
	b := img.Broker(id)
	if b == nil {
		return isr.Broker{}
	}
	return isr.Broker{
		Epoch: b.Epoch, Alive: !b.Fenced, ShuttingDown: b.InControlledShutdown,
		Kafka: !img.Policy().PrivateMessagesWith(id),
	}
}

// barred implements isr.Options.Barred.
func (m members) barred(id int32, dir [16]byte, belowMinISR bool) bool {
	b := m.b.newest.Load().Broker(id)
	return b != nil && b.BarredFromISR(dir, belowMinISR)
}

// slow implements isr.Options.Slow.
func (m members) slow(id int32) bool {
	b := m.b.newest.Load().Broker(id)
	return b != nil && b.Slow()
}

// shrinkISRLoop proposes to remove followers that have fallen behind, twice per replica.lag.time.max.ms.
func (b *Broker) shrinkISRLoop(ctx context.Context) {
	for b.loops.Sleep(ctx, max(time.Millisecond, b.shared.ISR.Lag/2), nil) {
		now := time.Now()
		for r := range b.replicas {
			r.ShrinkISR(now)
		}
	}
}
