package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
)

// shareSettings make locks and sessions end within a run. Records get enough attempts that faults do not use them up.
var shareSettings = []string{
	"group.share.min.record.lock.duration.ms=1000",
	"group.share.record.lock.duration.ms=3000",
	"group.share.delivery.count.limit=10",
	"group.share.min.session.timeout.ms=4000",
	"group.share.session.timeout.ms=4000",
	"group.share.min.heartbeat.interval.ms=500",
	"group.share.heartbeat.interval.ms=500",
	"group.share.initialize.retry.interval.ms=2000",
	"share.coordinator.state.topic.num.partitions=1",
	"share.coordinator.snapshot.update.records.per.snapshot=8",
	"share.coordinator.write.timeout.ms=2000",
}

// shareGroup is what the members of a share group (KIP-932) were told. Its slices are indexed by partition.
type shareGroup struct {
	id, topic string
	streams   []*stream
	producers []*client
	// processed holds the records that a member has accepted or rejected, whatever became of that request.
	processed map[sharedRecord]bool
	// confirmed numbers the records, from 1, in the order in which brokers have confirmed such an acknowledgement.
	confirmed map[sharedRecord]int
	joins     int
}

type sharedRecord struct {
	partition int32
	offset    int64
}

func newShareGroup(topic string) *shareGroup {
	return &shareGroup{id: "workers", topic: topic, processed: map[sharedRecord]bool{}, confirmed: map[sharedRecord]int{}}
}

func startShares(w *world) {
	const partitions = 2
	g := newShareGroup(w.newName())
	w.spawn(g.id, func(c *client) {
		c.createTopics(newTopic(g.topic, partitions, 3, plainTopic))
		c.configureGroup(g.id, "share.auto.offset.reset", "earliest")
		for i := range int32(partitions) {
			s := w.newStream(g.topic, i)
			produce := func(c *client) { (&producer{client: c, stream: s, leader: 1}).run() }
			g.streams, g.producers = append(g.streams, s), append(g.producers, w.spawn(fmt.Sprint("producer ", i), produce))
			w.spawn(fmt.Sprint("careless producer ", i), s.produceCarelessly)
		}
		for i := range 2 + w.rng.IntN(2) {
			w.spawn(fmt.Sprint("share consumer ", i), g.runMember)
		}
	})
}

func (c *client) configureGroup(group, key, value string) {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	_, err := ask(c, c.toController(), req, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
	c.must(err)
}

// unfinished returns an error until every record has been delivered to a member that has processed it.
func (g *shareGroup) unfinished() error {
	for i, s := range g.streams {
		for offset := range int64(len(s.known)) {
			if !g.processed[sharedRecord{int32(i), offset}] {
				return fmt.Errorf("offset %d of %s is not delivered", offset, s.tp)
			}
		}
		if !g.producers[i].done {
			return fmt.Errorf("%s has not finished", g.producers[i].name)
		}
	}
	return nil
}

type shareConsumer struct {
	*client
	group       *shareGroup
	id          string
	coordinator *route
	epoch       int32
	assigned    []int32
	// leaders holds the node of each partition, or 0. sessions holds the next epoch of the session with each node.
	leaders, sessions map[int32]int32
}

func (g *shareGroup) newMember(c *client) *shareConsumer {
	g.joins++
	return &shareConsumer{
		client: c, group: g, id: fmt.Sprint("member", g.joins), coordinator: c.toCoordinator(ofGroup, g.id),
		leaders: map[int32]int32{}, sessions: map[int32]int32{},
	}
}

// runMember replaces a member whenever it has ended. Some end without closing their connections, as when a machine loses power.
func (g *shareGroup) runMember(c *client) {
	for g.unfinished() != nil {
		m := g.newMember(c)
		for g.unfinished() != nil && (c.w.safe || !c.w.chance(40)) {
			m.heartbeat()
			for _, p := range m.assigned {
				m.work(p)
			}
			c.lastError = g.unfinished()
			c.pause(600 * time.Millisecond)
		}
		for _, n := range c.w.nodes {
			if c.w.chance(500) {
				m.disconnect(n.id)
			}
		}
	}
}

// heartbeat makes one attempt. The member keeps its assignment while the coordinator is away.
func (m *shareConsumer) heartbeat() {
	req := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: m.group.id, MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: []string{m.group.topic},
	}
	resp, err := send(m.client, m.coordinator, req, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
	if isAny(err, kerr.UnknownMemberID, kerr.FencedMemberEpoch) {
		m.epoch = 0
		return
	}
	if retriable(err) {
		return
	}
	m.must(err)
	m.epoch = resp.MemberEpoch
	if resp.Assignment != nil {
		m.assigned = nil
		for _, t := range resp.Assignment.TopicPartitions {
			m.assigned = append(m.assigned, t.Partitions...)
		}
	}
}

// delivery is a record that a member holds.
type delivery struct {
	sharedRecord
	attempt int16
}

// work fetches from the leader of a partition, and acknowledges what it gets. Sometimes its locks expire in between.
func (m *shareConsumer) work(partition int32) {
	if m.leaders[partition] == 0 {
		m.leaders[partition] = m.w.leaderFor(m.group.streams[partition].tp)
	}
	node := m.leaders[partition]
	held := m.fetch(node, partition)
	if !m.w.safe && m.w.chance(30) {
		m.pause(6 * time.Second)
	}
	for p := range int32(len(m.group.streams)) {
		own := slices.DeleteFunc(slices.Clone(held), func(d delivery) bool { return d.partition != p })
		if len(own) > 0 && m.sessions[node] > 0 {
			m.acknowledge(node, own)
		}
	}
}

func (m *shareConsumer) fetch(node, partition int32) (held []delivery) {
	g := m.group
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &g.id, MemberID: &m.id, ShareSessionEpoch: m.sessions[node], MaxWaitMillis: pick[int32](m.w, 0, 200),
		MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: pick[int32](m.w, 2, 500), BatchSize: 500, ShareAcquireMode: pick[int8](m.w, 0, 1),
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: m.w.image.Topic(g.topic).ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: partition}},
		}},
	}
	confirmed := len(g.confirmed)
	resp, err := send(m.client, &route{node: node}, req, func(r *kmsg.ShareFetchResponse) int16 { return r.ErrorCode })
	if !m.advanceSession(node, err) {
		m.leaders[partition] = 0
		return nil
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				m.leaders[p.Partition] = 0
			}
			held = append(held, m.receive(p, confirmed)...)
		}
	}
	return held
}

// receive checks the acquired records of a partition. That many acknowledgements were confirmed before the request was sent.
func (m *shareConsumer) receive(p kmsg.ShareFetchResponseTopicPartition, confirmed int) (held []delivery) {
	s := m.group.streams[p.Partition]
	var got span
	m.must(got.add(p.Records, nil))
	for _, a := range p.AcquiredRecords {
		m.note("%s acquires offsets %d to %d of %s, attempt %d", m.id, a.FirstOffset, a.LastOffset, s.tp, a.DeliveryCount)
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			i := slices.IndexFunc(got.records, func(r consumed) bool { return r.offset == offset })
			if i < 0 {
				m.must(fmt.Errorf("%s: offset %d is acquired without its record", s.tp, offset))
			}
			s.promise(got.records[i], "delivered")
			r := sharedRecord{p.Partition, offset}
			if n := m.group.confirmed[r]; n > 0 && n <= confirmed {
				m.w.fail("%s: %v is delivered again after its acknowledgement was confirmed", s.tp, got.records[i])
			}
			held = append(held, delivery{r, a.DeliveryCount})
		}
	}
	return held
}

// acknowledge accepts, rejects or releases each of some records of one partition. A few it leaves to the expiry of their locks.
func (m *shareConsumer) acknowledge(node int32, held []delivery) {
	g := m.group
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: held[0].partition}
	var finished []sharedRecord
	for _, d := range held {
		kind := pick(m.w, inflight.Accept, inflight.Accept, inflight.Reject)
		switch mayFail := !m.w.safe && d.attempt < 3; {
		case mayFail && m.w.chance(30):
			continue
		case mayFail && m.w.chance(200):
			kind = inflight.Release
		default:
			g.processed[d.sharedRecord] = true
			finished = append(finished, d.sharedRecord)
		}
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: d.offset, LastOffset: d.offset, AcknowledgeTypes: []int8{kind},
		})
	}
	req := &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: &g.id, MemberID: &m.id, ShareSessionEpoch: m.sessions[node],
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: m.w.image.Topic(g.topic).ID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p},
		}},
	}
	resp, err := send(m.client, &route{node: node}, req, func(r *kmsg.ShareAcknowledgeResponse) int16 { return r.ErrorCode })
	if !m.advanceSession(node, err) || len(finished) == 0 {
		return
	}
	err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	m.note("%s finishes %v at node %d: %v", m.id, finished, node, err)
	for _, r := range finished {
		if err == nil && g.confirmed[r] == 0 {
			g.confirmed[r] = len(g.confirmed) + 1
		}
	}
}

// advanceSession takes the outcome of a request, and reports whether the session goes on.
func (m *shareConsumer) advanceSession(node int32, err error) bool {
	switch {
	case err == nil:
		m.sessions[node]++
		return true
	case !retriable(err) && !isAny(err, kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch):
		m.must(err)
	case m.w.chance(500):
		m.disconnect(node)
	}
	m.sessions[node] = 0
	return false
}

// shareConnection stands for the connection of a member to a process. Its end releases the member's records.
type shareConnection struct {
	ctx   context.Context
	close context.CancelFunc
}

func (l *life) connectionOf(member string) context.Context {
	if l.data.connections == nil {
		l.data.connections = map[string]shareConnection{}
	}
	if _, ok := l.data.connections[member]; !ok {
		ctx, cancel := context.WithCancel(l.ctx)
		l.data.connections[member] = shareConnection{ctx, cancel}
	}
	return l.data.connections[member].ctx
}

// disconnect closes the member's connection to a node, which notices that after the requests that are on their way.
func (m *shareConsumer) disconnect(node int32) {
	l := m.w.node(node).life
	if l == nil {
		return
	}
	m.w.net.inOrder(outside, node, func() {
		m.w.deliver(l, func() {
			if c, ok := l.data.connections[m.id]; ok {
				c.close()
				delete(l.data.connections, m.id)
			}
		})
	})
}
