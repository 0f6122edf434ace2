package broker

import "github.com/kbroker/kbroker/internal/broker/logdir"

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

// FailDir takes a log directory offline until the next start. It ignores other directories.
func (b *Broker) FailDir(d *logdir.Dir, cause error) { b.store.FailDir(d, cause) }
