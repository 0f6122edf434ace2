package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// startGroups runs a group of the classic protocol whose members come and go, a monitor of its offset, and short-lived groups
// without members.
func startGroups(w *world) {
	tp := model.TopicPartition{Topic: w.newName()}
	w.spawn("offset monitor", func(c *client) {
		c.createTopics(newTopic(tp.Topic, 1, 3, plainTopic))
		w.spawn("batch jobs", func(c *client) { runBatchJobs(c, tp) })
		g := &group{offset: newCommittedOffset("group", tp), assignments: map[int32]string{}}
		var members []*client
		for i := range 2 + w.rng.IntN(2) {
			members = append(members, w.spawn(fmt.Sprint("member ", i), g.runMember))
		}
		from := c.toCoordinator(ofGroup, g.offset.group)
		for ; !w.safe; c.pause(time.Second) {
			g.offset.verify(c, from)
		}
		c.await(members...)
		g.offset.verify(c, from)
	})
}

// runBatchJobs commits under ever new group ids and deletes old groups, which puts tombstones into the offsets topic.
func runBatchJobs(c *client, tp model.TopicPartition) {
	var jobs []*committedOffset
	coordinator := func(o *committedOffset) *route { return c.toCoordinator(ofGroup, o.group) }
	for ; !c.w.safe; c.pause(2 * time.Second) {
		job := newCommittedOffset(fmt.Sprint("job", len(jobs)), tp)
		jobs = append(jobs, job)
		c.must(c.retry(func() error { return job.commit(c, coordinator(job), "", -1) }))
		if old := pick(c.w, jobs...); c.w.chance(600) {
			_ = old.deleteGroup(c, coordinator(old)) // the history allows for either outcome of a failure
		} else {
			old.verify(c, coordinator(old))
		}
	}
	for _, job := range jobs {
		job.verify(c, coordinator(job))
	}
}

// group is what the members of a group were told.
type group struct {
	offset *committedOffset
	// assignments holds what each generation was assigned. All members of a generation must get the same one.
	assignments map[int32]string
	// generation is the highest one that has received an assignment. Older ones must not commit any more.
	generation int32
	proposals  int
}

type member struct {
	*client
	group       *group
	coordinator *route
	id          string
	generation  int32
}

// runMember ends once the member has committed an offset after the last fault.
func (g *group) runMember(c *client) {
	m := &member{client: c, group: g, coordinator: c.toCoordinator(ofGroup, g.offset.group)}
	for {
		err := m.join()
		if err == nil {
			err = m.consume()
		}
		switch {
		case err == nil:
			m.leave()
			return
		case errors.Is(err, errQuit):
			m.leave()
		case errors.Is(err, kerr.UnknownMemberID):
			m.id = ""
		case !retriable(err) && !isAny(err, kerr.MemberIDRequired, kerr.RebalanceInProgress, kerr.IllegalGeneration):
			c.must(err)
		}
		c.pause(300 * time.Millisecond)
	}
}

func (m *member) join() error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.group.offset.tp.Topic}}
	resp, err := send(m.client, m.coordinator, &kmsg.JoinGroupRequest{
		Version: 5, Group: m.group.offset.group, MemberID: m.id, SessionTimeoutMillis: 2500, RebalanceTimeoutMillis: 2000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if resp != nil && errors.Is(err, kerr.MemberIDRequired) {
		m.id = resp.MemberID
	}
	if err != nil {
		return err
	}
	m.id, m.generation = resp.MemberID, resp.Generation
	return m.sync(resp.Members)
}

// sync sends an assignment that differs from all others, if this member leads, and checks the one that comes back.
func (m *member) sync(members []kmsg.JoinGroupResponseMember) error {
	g := m.group
	g.proposals++
	req := &kmsg.SyncGroupRequest{Version: 3, Group: g.offset.group, MemberID: m.id, Generation: m.generation}
	for _, other := range members {
		req.GroupAssignment = append(req.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID, MemberAssignment: fmt.Append(nil, "plan ", g.proposals)})
	}
	resp, err := send(m.client, m.coordinator, req, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	got := string(resp.MemberAssignment)
	m.note("has %q in generation %d", got, m.generation)
	if other, ok := g.assignments[m.generation]; ok && other != got {
		m.w.fail("generation %d has two assignments: %q and %q", m.generation, other, got)
	}
	g.assignments[m.generation], g.generation = got, max(g.generation, m.generation)
	return nil
}

// consume commits and sends heartbeats until the member has to rejoin. Sometimes it stalls for longer than its session.
func (m *member) consume() error {
	if m.generation > 1 && m.w.chance(300) {
		_ = m.commit(m.generation - 1) // an asynchronous commit that was retried too late
	}
	m.group.offset.verify(m.client, m.coordinator)
	for {
		if err := m.retry(func() error { return m.commit(m.generation) }); err != nil || m.w.safe {
			return err
		}
		req := &kmsg.HeartbeatRequest{Version: 3, Group: m.group.offset.group, MemberID: m.id, Generation: m.generation}
		if _, err := ask(m.client, m.coordinator, req, func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode }); err != nil {
			return err
		}
		switch m.pause(time.Second); {
		case m.w.chance(40):
			return errQuit
		case m.w.chance(60):
			m.pause(6 * time.Second)
		}
	}
}

func (m *member) commit(generation int32) error {
	current := m.group.generation
	err := m.group.offset.commit(m.client, m.coordinator, m.id, generation)
	if err == nil && generation < current {
		m.w.fail("%s has committed in generation %d after generation %d began", m.name, generation, current)
	}
	return err
}

// leave makes one attempt. If it fails, the session expires.
func (m *member) leave() {
	req := &kmsg.LeaveGroupRequest{Version: 2, Group: m.group.offset.group, MemberID: m.id}
	_, _ = send(m.client, m.coordinator, req, func(r *kmsg.LeaveGroupResponse) int16 { return r.ErrorCode })
	m.id = ""
}
