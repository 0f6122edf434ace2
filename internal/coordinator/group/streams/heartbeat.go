package streams

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// clientTagsStatusVersion is the first version whose clients know the status missingClientTags.
const clientTagsStatusVersion = 1

// Answer is the outcome of a heartbeat.
type Answer struct {
	Response *kmsg.StreamsGroupHeartbeatResponse
	// Create lists the internal topics that the caller must create for the member. It must not be modified.
	Create []kmsg.CreateTopicsRequestTopic
	// Measurement is nil unless the caller must find the sizes of the changelogs.
	Measurement *Measurement
}

// NewResponse returns an empty response. As in Kafka, its list of statuses is not null.
func NewResponse() *kmsg.StreamsGroupHeartbeatResponse {
	resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	resp.Status = []status{}
	return resp
}

// Heartbeat handles a StreamsGroupHeartbeat request. It creates a group that does not exist. replacesClassic is set if an
// empty classic group has the id now.
func (s *Groups) Heartbeat(now time.Time, h *Heartbeat, replacesClassic bool) (coordinator.Result, Answer, error) {
	g := s.Table[h.Group]
	if g == nil {
		g = newGroup(s.Host, h.Group)
		s.founded = g
	}
	a := Answer{Response: NewResponse()}
	a.Response.MemberID, a.Response.MemberEpoch = h.MemberID, h.Epoch
	r, err := g.Change(now, func() error {
		if replacesClassic {
			g.Append(kind.ClassicTombstone(g.ID))
		}
		if h.Epoch >= 0 {
			return g.heartbeat(now, h, &a)
		}
		err := g.Leave(now, &h.Heartbeat)
		if err == nil {
			g.noteShutdown(h)
		}
		return err
	})
	r.SkipLeaderCheck = err == nil && r.SkipCommitWait && a.Response.ActiveTasks == nil && len(a.Response.Status) == 0 // The answer has no news.
	return r, a, err
}

func (g *group) heartbeat(now time.Time, h *Heartbeat, a *Answer) error {
	settings, isNewGroup, resp := g.settings(), g.topology == nil, a.Response
	if err := g.admit(now, h, &settings); err != nil {
		return err
	}
	before := modern.Or(g.Members[h.MemberID], member{})
	meta := g.Updated(&h.Heartbeat)
	h.update(&meta.Details)
	m := g.SetMetadata(h.MemberID, meta)
	g.noteShutdown(h)
	g.noteProgress(h)
	switch inputs := g.currentInputs(); {
	case before.ID == "":
		g.Rebalance(m.Cause(kind.ReasonJoined))
	case before.Details.placement != meta.Details.placement:
		g.Rebalance(m.Cause("changed its process, tags or topology epoch"))
	case inputs.configs != g.inputs.configs:
		g.Rebalance(kind.Cause{Reason: "the group's configuration has changed"})
	case inputs != g.inputs:
		g.Rebalance(kind.Cause{Reason: "the topics of the topology have changed"})
	case g.warmupEnded(now, m, &settings):
		g.Rebalance(m.Cause("has warmed up a task"))
	}
	delayed, measurement := g.updateTarget(now, &settings)
	a.Measurement = measurement
	g.Reconcile(m, h.owned, false)

	resp.MemberEpoch, resp.HeartbeatIntervalMillis = m.Epoch, int32(settings.HeartbeatInterval.Milliseconds())
	resp.TaskOffsetIntervalMillis, resp.AcceptableRecoveryLag = int32(reportInterval(m, &settings).Milliseconds()), settings.AcceptableRecoveryLag
	resp.Status, a.Create = g.statuses(h, m, delayed, settings.RackTags), g.plan().create
	changed := g.IsChanging() && !m.Assigned.SameUnits(before.Assigned)
	if g.tellsTasks(now, h, m, changed || h.topology != nil, settings.AssignmentInterval) {
		lists := taskIDs(m.Assigned)
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = lists[active], lists[standby], lists[warmup]
	}
	if !isNewGroup && (changed && m.Details.endpoint.set || m.Details.endpoint != before.Details.endpoint) {
		g.endpointEpoch++
	}
	g.addEndpoints(h, m, resp)
	return nil
}

// tellsTasks decides whether an answer lists the member's tasks. A member that reports other tasks than it was given may have
// missed an answer, and nothing else would tell it again. While a new target is about to replace those tasks, that waits for
// up to the given time.
func (g *group) tellsTasks(now time.Time, h *Heartbeat, m *member, isNews bool, wait time.Duration) bool {
	p := g.progress[m.ID]
	repeatBy := p.repeatBy
	switch {
	case h.owned == nil:
	case m.Assigned.SameUnits(modern.NewAssignment(h.owned, 0)):
		repeatBy = time.Time{}
	case repeatBy.IsZero():
		repeatBy = now.Add(wait)
	}
	tells := isNews || !repeatBy.IsZero() && (!g.needsTarget() || !now.Before(repeatBy))
	if tells {
		repeatBy = time.Time{}
	}
	if !repeatBy.Equal(p.repeatBy) {
		p.repeatBy = repeatBy
		g.progress[m.ID] = p
	}
	return tells
}

// admit checks the member, its topology and its tasks. The first member's topology becomes the group's (streams.N11).
func (g *group) admit(now time.Time, h *Heartbeat, settings *config.StreamsGroups) error {
	if g.IsEmpty() {
		g.delayUntil, g.shutdownBy = now.Add(settings.InitialRebalanceDelay), ""
	}
	if err := g.Admit(now, &h.Heartbeat, h.owned); err != nil {
		return err
	}
	switch t := h.topology; {
	case t == nil:
		return g.checkTasks(g.Members[h.MemberID], h.owned)
	case g.topology == nil:
		g.Write(topologyRecord, "", t.layout)
	case t.Epoch >= g.topology.Epoch && !t.equal(g.topology):
		return coordinator.Refuse(kerr.InvalidRequest, "Topology updates are not supported yet.")
	}
	return g.CheckSize(&h.Heartbeat, settings.MaxSize)
}

// checkTasks refuses tasks that do not exist. A task that the member was given passes, although its topic may have shrunk.
func (g *group) checkTasks(m *member, owned []replica) error {
	p := g.plan()
	for _, r := range owned {
		switch count, exists := p.tasks[r.Subtopology]; {
		case p.problem != nil || m.HeldSince(r, math.MaxInt32) || m.HeldSince(r.promoted(), math.MaxInt32):
		case !exists:
			return coordinator.Refuse(kerr.InvalidRequest, "Subtopology %.300s does not exist in the topology.", r.Subtopology)
		case r.Partition < 0 || r.Partition >= count:
			return coordinator.Refuse(kerr.InvalidRequest, "Task %d for subtopology %.300s is invalid. Number of tasks for this subtopology: %d", r.Partition, r.Subtopology, count)
		}
	}
	return nil
}

func (g *group) noteShutdown(h *Heartbeat) {
	if h.req.ShutdownApplication {
		g.shutdownBy = cmp.Or(g.shutdownBy, h.MemberID)
	}
}

func (g *group) noteProgress(h *Heartbeat) {
	if h.Epoch == modern.JoinEpoch {
		delete(g.progress, h.MemberID)
	}
	p := g.progress[h.MemberID]
	keep := func(field *[]kmsg.TaskOffset, reported []kmsg.TaskOffset) {
		if reported != nil {
			*field = slices.Clone(reported[:min(len(reported), maxTasks)])
			g.progress[h.MemberID] = p
		}
	}
	keep(&p.offsets, h.req.TaskOffsets)
	keep(&p.endOffsets, h.req.TaskEndOffsets)
	if len(g.progress) > 2*len(g.Members) { // Replaced members and failed joins leave entries behind.
		maps.DeleteFunc(g.progress, func(id string, _ progress) bool { return g.Members[id] == nil })
	}
}

// statuses lists what keeps a member from working as it should.
func (g *group) statuses(h *Heartbeat, m *member, delayed *status, rackTags []string) []status {
	out, p := []status{}, g.plan()
	add := func(s *status) {
		if s != nil {
			out = append(out, *s)
		}
	}
	if own := m.Details.topologyEpoch; own < p.Epoch {
		add(newStatus(staleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.", own, p.Epoch))
	}
	add(delayed)
	add(p.problem)
	if g.shutdownBy != "" {
		add(newStatus(shutdownApplication, "Streams group member %s encountered a fatal error and requested a shutdown for the entire application.", g.shutdownBy))
	}
	missing := slices.DeleteFunc(slices.Clone(rackTags), func(key string) bool { return m.Details.tags.get(key) != "" })
	if len(missing) > 0 && h.req.Version >= clientTagsStatusVersion {
		add(newStatus(missingClientTags, "Missing required client tags for rack-aware standby assignment: [%s]. "+
			"Configure them via 'client.tag.<tagKey>' in your Streams config.", summarize(missing)))
	}
	return out
}
