package metadata

import "errors"

const kindBrokerDemoted recordKind = 120

// BrokerDemotedRecord sets Broker.Demoted of the registration with the given epoch.
type BrokerDemotedRecord struct {
	ID      int32
	Epoch   int64
	Demoted bool
}

func (*BrokerDemotedRecord) kind() recordKind { return kindBrokerDemoted }

func (r *BrokerDemotedRecord) code(c *coder) {
	c.i32(&r.ID)
	c.i64(&r.Epoch)
	c.boolean(&r.Demoted)
}

// Demoted reports whether a node is a demoted broker.
func (img *Image) Demoted(node int32) bool {
	b := img.Broker(node)
	return b != nil && b.Demoted
}

// RequireDemotions returns nil if the cluster can store a demotion, and otherwise how to get there.
func (img *Image) RequireDemotions() error {
	if img.underKRaft {
		return errors.New("the controllers of Apache Kafka cannot demote a broker: finish the takeover, " +
			"or put other replicas first with 'kbroker reassign start'")
	}
	return nil
}
