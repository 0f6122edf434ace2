package classic

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// MayCommit implements kind.Group. A member's commit outside a transaction also counts as a heartbeat.
func (g *group) MayCommit(now time.Time, c *kind.Committer) error {
	transactional := c.Producer != nil
	// TxnOffsetCommit names no member before version 3.
	if c.Epoch < 0 && g.state == Empty || transactional && c.IsAnonymous() {
		return nil
	}
	if err := g.validateMember(c.MemberID, c.InstanceID); err != nil {
		return err
	}
	switch {
	case c.Epoch != g.generation: // mutant: zombie-commit
		return kerr.IllegalGeneration
	case transactional:
		return nil
	case g.state == CompletingRebalance:
		return kerr.RebalanceInProgress // The member has the new generation, but no assignment yet.
	}
	g.byID[c.MemberID].renewSession(now)
	return nil
}

// MayFetch implements kind.Group. Classic groups do not check the member.
func (*group) MayFetch(*string, int32) error { return nil }

// MayDeleteOffsets implements kind.Group. Only consumers reveal which offsets they use.
func (g *group) MayDeleteOffsets() error {
	if g.state != Empty && g.protocolType != kind.ConsumerProtocolType {
		return kerr.NonEmptyGroup
	}
	return nil
}

// Subscribes implements kind.Group. Consumers with unreadable subscriptions count as reading every topic.
func (g *group) Subscribes(topic string) bool {
	if g.subscribed == nil {
		return g.protocolType == kind.ConsumerProtocolType
	}
	_, ok := g.subscribed[topic]
	return ok
}

// RetentionStart implements kind.Group (KIP-211, KIP-496).
func (g *group) RetentionStart() (int64, bool) {
	switch {
	case g.protocolType == "":
		return kind.NoTimestamp, true
	case g.state == Empty:
		return g.sinceMs, true
	}
	return kind.NoTimestamp, g.state == Stable && g.subscribed != nil
}
