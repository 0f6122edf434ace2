package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// consumerGroup is what the members of a group of the consumer protocol (KIP-848) were told. Its slices are indexed by partition.
type consumerGroup struct {
	id, topic string
	offsets   []*committedOffset
	// owners holds the grant with the highest member epoch. Earlier owners must not be able to commit any more.
	owners []grant
	// served is set once an offset has been committed after the last fault.
	served []bool
	joins  int
}

type grant struct {
	member string
	epoch  int32
}

func startConsumers(w *world) {
	const partitions = 2
	g := &consumerGroup{id: "consumers", topic: w.newName(), owners: make([]grant, partitions), served: make([]bool, partitions)}
	for p := range int32(partitions) {
		g.offsets = append(g.offsets, newCommittedOffset(g.id, model.TopicPartition{Topic: g.topic, Partition: p}))
	}
	w.spawn(g.id, func(c *client) {
		c.createTopics(newTopic(g.topic, partitions, 3, plainTopic))
		for i := range 2 + w.rng.IntN(2) {
			w.spawn(fmt.Sprint("group consumer ", i), g.runMember)
		}
	})
}

type consumer struct {
	*client
	grant
	group       *consumerGroup
	coordinator *route
	owned       []int32
}

// runMember joins again whenever it has left or was fenced. Sometimes it stalls for longer than its session.
func (g *consumerGroup) runMember(c *client) {
	coordinator := c.toCoordinator(ofGroup, g.id)
	for ; slices.Contains(g.served, false); c.pause(2 * time.Second) {
		g.joins++
		m := &consumer{client: c, grant: grant{member: fmt.Sprint("member", g.joins)}, group: g, coordinator: coordinator}
		for slices.Contains(g.served, false) && !c.w.chance(50) && m.heartbeat() {
			if c.pause(time.Second); !c.w.safe && c.w.chance(60) {
				c.pause(6 * time.Second)
			}
			m.commitOwned()
		}
		leave := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: g.id, MemberID: m.member, MemberEpoch: -1, RebalanceTimeoutMillis: -1}
		_, _ = send(c, coordinator, leave, heartbeatCode) // if it fails, the session expires
	}
}

func heartbeatCode(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }

// heartbeat reports the owned partitions and adopts the assignment in the answer. It returns false if the member was fenced.
func (m *consumer) heartbeat() bool {
	g := m.group
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: g.id, MemberID: m.member, MemberEpoch: m.epoch, RebalanceTimeoutMillis: 3000,
		SubscribedTopicNames: []string{g.topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(m.owned) > 0 {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.w.image.Topic(g.topic).ID, Partitions: m.owned})
	}
	unanswered := m.unanswered
	resp, err := ask(m.client, m.coordinator, req, heartbeatCode)
	// A late heartbeat with an outdated list would count as a revocation, so the member does not go on after a timeout.
	if isAny(err, kerr.UnknownMemberID, kerr.FencedMemberEpoch) || m.unanswered > unanswered {
		return false
	}
	m.must(err)
	if m.epoch = resp.MemberEpoch; resp.Assignment != nil {
		m.owned = nil
		for _, t := range resp.Assignment.Topics {
			m.owned = append(m.owned, t.Partitions...)
		}
	}
	m.note("%s has %v in epoch %d", m.member, m.owned, m.epoch)
	for _, p := range m.owned {
		switch last := g.owners[p]; {
		case m.epoch > last.epoch:
			g.owners[p] = m.grant
			g.offsets[p].verify(m.client, m.coordinator)
		case m.epoch == last.epoch && m.member != last.member:
			m.w.fail("partition %d belongs to both %s and %s in epoch %d", p, last.member, m.member, m.epoch)
		}
	}
	return true
}

func (m *consumer) commitOwned() {
	for _, p := range m.owned {
		owner := m.group.owners[p]
		if m.group.offsets[p].commit(m.client, m.coordinator, m.member, m.epoch) != nil {
			continue
		}
		if m.group.served[p] = m.w.safe; owner.member != m.member {
			m.w.fail("%s has committed for partition %d after it went to %s", m.member, p, owner.member)
		}
	}
}
