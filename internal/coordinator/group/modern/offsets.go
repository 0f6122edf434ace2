package modern

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// MayCommit implements kind.Group. An older epoch is good for partitions that the member has owned since then (KIP-1251).
func (g *Group[U, D]) MayCommit(_ time.Time, c *kind.Committer) error {
	transactional := c.Producer != nil
	if c.Epoch < 0 && g.IsEmpty() || transactional && c.IsAnonymous() {
		return nil
	}
	m := g.Members[c.MemberID]
	switch {
	case m == nil:
		return kerr.UnknownMemberID
	case !transactional && !c.KnowsMemberEpochs() && !g.protocol.IsClassic(m):
		return kerr.UnsupportedVersion
	case c.Epoch == m.Epoch || c.Epoch < m.Epoch && g.ownedAll(m, c):
		return nil
	case !c.KnowsMemberEpochs():
		return kerr.IllegalGeneration
	}
	return g.staleEpoch(m)
}

func (g *Group[U, D]) ownedAll(m *Member[U, D], c *kind.Committer) bool {
	for topic, partition := range c.Partitions {
		if !g.protocol.OwnedSince(m, topic, partition, c.Epoch) {
			return false
		}
	}
	return true
}

func (g *Group[U, D]) staleEpoch(m *Member[U, D]) error {
	if g.protocol.IsClassic(m) {
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// MayFetch implements kind.Group.
func (g *Group[U, D]) MayFetch(memberID *string, epoch int32) error {
	switch m := g.Members[Or(memberID, "")]; {
	case memberID == nil && epoch < 0:
	case m == nil:
		return kerr.UnknownMemberID
	case epoch != m.Epoch:
		return g.staleEpoch(m)
	}
	return nil
}

// MayDeleteOffsets implements kind.Group. The subscribed topics are always known.
func (*Group[U, D]) MayDeleteOffsets() error { return nil }

// RetentionStart implements kind.Group. As in Kafka, the retention of an unsubscribed topic counts from the last commit.
func (*Group[U, D]) RetentionStart() (int64, bool) { return kind.NoTimestamp, true }
