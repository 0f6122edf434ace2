package streams

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/assignor"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Type is the group type that ListGroups shows.
const Type = "streams"

// role is the way in which a member runs a task. The order is that of the lists in records and messages.
type role uint8

const (
	active role = iota
	standby
	warmup
	roles
)

// replica is a task in a role. It is the unit that members get and revoke.
type replica struct {
	role role
	assignor.Task
}

// Compare implements modern.Unit.
func (r replica) Compare(o replica) int {
	return cmp.Or(cmp.Compare(r.role, o.role), strings.Compare(r.Subtopology, o.Subtopology), cmp.Compare(r.Partition, o.Partition))
}

// promoted returns the active replica of the task. A standby becomes active in place, so that it keeps its state.
func (r replica) promoted() replica { return replica{active, r.Task} }

func (r role) of(subtopology string, partition int32) replica {
	return replica{r, assignor.Task{Subtopology: subtopology, Partition: partition}}
}

// in returns the part of an assignment that has this role.
func (r role) in(a assignment) assignment {
	part, _ := a.Split(func(u replica) bool { return u.role == r })
	return part
}

func splitReplica(r replica) (string, int32) { return r.Subtopology, r.Partition }

// taskIDs returns the lists of a message, by role. None is nil.
func taskIDs(a assignment) (lists [roles][]kmsg.TaskIDs) {
	for r := range roles {
		lists[r] = []kmsg.TaskIDs{}
		for _, run := range modern.Runs(r.in(a), splitReplica) {
			lists[r] = append(lists[r], kmsg.TaskIDs{SubtopologyID: run.Key, Partitions: run.Partitions})
		}
	}
	return lists
}

type (
	assignment = modern.Assignment[replica]
	member     = modern.Member[replica, details]
)

// details are the metadata that only members of streams groups have.
type details struct {
	placement
	endpoint endpoint
}

// placement is the part of details whose change starts a group epoch.
type placement struct {
	topologyEpoch int32
	process       string
	tags          pairs
}

// endpoint is where a member serves interactive queries.
type endpoint struct {
	set  bool
	host string
	port uint16
}

// Groups holds the streams groups of one partition and implements kind.Groups. It is not safe for concurrent use.
type Groups struct {
	*modern.Groups[*group]
	// founded is the group whose first records are about to be replayed. The replay adopts it with its unreplicated state.
	founded *group
}

// New returns an empty set of groups.
func New(env *kind.Env, stats *modern.Stats) Service {
	s := &Groups{}
	s.Groups = modern.NewGroups(env, stats, &schema.Types, func(host *modern.Host, id string) *group {
		g := s.founded
		if s.founded = nil; g == nil || g.ID != id {
			g = newGroup(host, id)
		}
		return g
	})
	return s
}

// Loaded implements kind.Groups. Each endpoint epoch came with a record, so the log offset is a value that no member has seen
// with other endpoints.
func (s *Groups) Loaded(now time.Time) {
	s.Groups.Loaded(now)
	for _, g := range s.Table {
		g.endpointEpoch = int32(g.LogEnd() & math.MaxInt32)
	}
}

// group is one streams group. It implements kind.Group and modern.Protocol.
type group struct {
	*modern.Group[replica, details]
	// inputs is what the group epoch was started for.
	inputs epochInputs
	// topology is immutable. It is nil until the first member's records are applied.
	topology *topology

	// The remaining fields are not replicated.

	cachedPlan *plan
	// delayUntil ends the wait for more members before the first assignment.
	delayUntil time.Time
	// measuringUntil ends the wait for the sizes of the changelogs.
	measuringUntil time.Time
	// shutdownBy is the member that asked all others to stop. It holds until the group is empty.
	shutdownBy string
	// endpointEpoch changes with the endpoints and their tasks. A member that reports another value gets the whole list.
	endpointEpoch int32
	progress      map[string]progress // by member id
}

// progress is what a member last reported about its local state.
type progress struct {
	offsets, endOffsets []kmsg.TaskOffset
	// repeatBy is zero unless the member has reported other tasks than it was given. It is then told again by this time.
	repeatBy time.Time
}

func newGroup(host *modern.Host, id string) *group {
	g := &group{inputs: epochInputs{readyTopology: noTopology}, progress: map[string]progress{}}
	g.Group = modern.NewGroup(host, id, schema, g)
	return g
}

func (g *group) settings() config.StreamsGroups { return g.Env.Config().StreamsGroup(g.Overrides()) }

// plan returns the topology's plan for the current topics.
func (g *group) plan() *plan {
	if p := g.cachedPlan; p == nil || p.source != g.topology || p.topicsVersion != g.TopicsVersion {
		g.cachedPlan = newPlan(g.topology, g.Env.Image())
		g.cachedPlan.topicsVersion = g.TopicsVersion
	}
	return g.cachedPlan
}

// Subscribes implements kind.Group.
func (g *group) Subscribes(topic string) bool { return !g.IsEmpty() && g.plan().readers[topic] != nil }

// Index implements modern.Protocol. Streams groups need no index of their own.
func (*group) Index(details, int) {}

// Remove implements modern.Protocol.
func (g *group) Remove(_ time.Time, members ...*member) {
	for _, m := range members {
		if delete(g.progress, m.ID); m.Details.endpoint.set && len(g.Members) > len(members) {
			g.endpointEpoch++
		}
	}
	g.RemoveMembers(members...)
}

// IsReady implements modern.Protocol.
func (g *group) IsReady() bool {
	return g.topology != nil && g.inputs.readyTopology == g.topology.Epoch
}

// Wants implements modern.Protocol. Every member runs the whole topology.
func (*group) Wants(*member, replica) bool { return true }

// IsFree implements modern.Protocol (streams.N9). Two threads of a process would contend for the task's state directory.
func (g *group) IsFree(m *member, wanted replica) bool {
	for r := range roles {
		for _, holder := range g.Holders(replica{r, wanted.Task}) {
			if holder != m && (r == active && wanted.role == active || holder.Details.process == m.Details.process) {
				return false
			}
		}
	}
	return true
}

// OwnedSince implements modern.Protocol.
func (g *group) OwnedSince(m *member, topic model.UUID, partition, epoch int32) bool {
	t := g.Env.Image().TopicByID(topic)
	return t != nil && slices.ContainsFunc(g.plan().readers[t.Name], func(s *subtopology) bool {
		return m.HeldSince(active.of(s.SubtopologyID, partition), epoch)
	})
}

// IsClassic implements modern.Protocol. Streams groups have no classic members.
func (*group) IsClassic(*member) bool { return false }

// SessionTimeout implements modern.Protocol.
func (g *group) SessionTimeout(*member) time.Duration { return g.settings().SessionTimeout }
