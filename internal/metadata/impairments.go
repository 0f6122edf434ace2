package metadata

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

const kindBrokerImpaired recordKind = 32

// BrokerImpairedRecord replaces Broker.Impairments of the registration with the given epoch.
type BrokerImpairedRecord struct {
	ID          int32
	Epoch       int64
	Impairments []model.Impairment
}

func (*BrokerImpairedRecord) kind() recordKind { return kindBrokerImpaired }

// smallestImpairment is the least that an impairment takes, in bytes.
const smallestImpairment = 19

func (r *BrokerImpairedRecord) code(c *coder) {
	c.i32(&r.ID)
	c.i64(&r.Epoch)
	list(c, &r.Impairments, smallestImpairment, func(i *model.Impairment) {
		c.u8((*uint8)(&i.Cause))
		c.str(&i.Path)
		c.uuid(&i.Dir)
		c.boolean(&i.Recovering)
	})
}

func (b *Builder) impairBroker(r *BrokerImpairedRecord) error {
	i, err := b.registered(r.ID, r.Epoch)
	if err != nil {
		return err
	}
	b.editBrokers(r.ID)
	br := *b.next.brokers[i]
	br.Impairments = r.Impairments
	b.next.brokers[i] = &br
	return nil
}

// Impaired reports whether the broker's replicas in a log directory give way to others, or are still recovering.
func (b *Broker) Impaired(dir model.UUID) bool {
	return slices.ContainsFunc(b.Impairments, func(i model.Impairment) bool { return i.Affects(dir) })
}

// BarredFromISR reports whether an impairment keeps a replica in a log directory from joining the ISR. An ISR below
// min.insync.replicas takes every replica that can append, because it commits nothing without one.
func (b *Broker) BarredFromISR(dir model.UUID, belowMinISR bool) bool {
	return slices.ContainsFunc(b.Impairments, func(i model.Impairment) bool {
		if i.Cause == model.DiskSlow {
			return false // see Slow
		}
		canAppend := i.Recovering || i.Cause == model.Unreachable
		return i.Affects(dir) && (!belowMinISR || !canAppend) // mutant: impaired-rejoins
	})
}

// Slow reports whether the broker gives way for a slow disk, or is recovering from one. Its replicas then join only an ISR that is
// below min.insync.replicas or has a single member.
func (b *Broker) Slow() bool {
	return slices.ContainsFunc(b.Impairments, func(i model.Impairment) bool { return i.Cause == model.DiskSlow })
}
