package metadata

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// This file has what brokers report about themselves in their heartbeats, because other nodes need it while the broker is silent.

const (
	kindBrokerDefaults  recordKind = 131
	kindBrokerEarlyAcks recordKind = 132
)

// TopicDefault is the value that a topic config has on one broker if neither the topic nor a dynamic config sets it.
type TopicDefault struct{ Key, Value string }

// BrokerDefaultsRecord sets Broker.Defaults of the registration with the given epoch. It needs LevelBrokerReports.
type BrokerDefaultsRecord struct {
	ID       int32
	Epoch    int64
	Defaults []TopicDefault
}

func (*BrokerDefaultsRecord) kind() recordKind { return kindBrokerDefaults }

func (r *BrokerDefaultsRecord) code(c *coder) {
	c.i32(&r.ID)
	c.i64(&r.Epoch)
	list(c, &r.Defaults, 2, func(d *TopicDefault) {
		c.str(&d.Key)
		c.str(&d.Value)
	})
}

// BrokerEarlyAcksRecord sets Broker.EarlyAcks of the registration with the given epoch. It needs LevelBrokerReports.
type BrokerEarlyAcksRecord struct {
	ID     int32
	Epoch  int64
	Topics []model.UUID
}

func (*BrokerEarlyAcksRecord) kind() recordKind { return kindBrokerEarlyAcks }

func (r *BrokerEarlyAcksRecord) code(c *coder) {
	c.i32(&r.ID)
	c.i64(&r.Epoch)
	c.uuids(&r.Topics)
}

// AcksEarly reports whether the broker may have acknowledged records of a topic that no follower has.
func (b *Broker) AcksEarly(topic model.UUID) bool {
	return slices.Contains(b.EarlyAcks, topic) || slices.Contains(b.EarlyAcks, model.UUID{})
}

// updateBroker replaces a registration with a changed copy.
func (b *Builder) updateBroker(id int32, epoch int64, change func(*Broker)) error {
	i, err := b.registered(id, epoch)
	if err != nil {
		return err
	}
	b.editBrokers(id)
	br := *b.next.brokers[i]
	change(&br)
	b.next.brokers[i] = &br
	return nil
}

func (b *Broker) yieldReports(yield func(Record) bool) bool {
	if len(b.Defaults) > 0 && !yield(&BrokerDefaultsRecord{ID: b.ID, Epoch: b.Epoch, Defaults: b.Defaults}) {
		return false
	}
	return len(b.EarlyAcks) == 0 || yield(&BrokerEarlyAcksRecord{ID: b.ID, Epoch: b.Epoch, Topics: b.EarlyAcks})
}
