package share

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Type is the group type that ListGroups shows.
const Type = "share"

type (
	unit   = model.PartitionID
	member = modern.Member[unit, modern.NameSet]
)

// Groups holds the share groups of one partition and implements kind.Groups. It is not safe for concurrent use.
type Groups struct {
	*modern.Groups[*group]
	// jobs holds the running job of each group (group/share.H15). It is not replicated.
	jobs map[string]*Job
}

// New returns an empty set of groups.
func New(env *kind.Env, stats *modern.Stats) Service {
	return &Groups{modern.NewGroups(env, stats, &schema.Types, newGroup), map[string]*Job{}}
}

// group is one share group. It implements kind.Group and modern.Protocol.
type group struct {
	*modern.Group[unit, modern.NameSet]
	// topicsHash summarizes the subscribed topics and their initialized partitions as of the group epoch.
	topicsHash int64
	// states is replaced, never modified.
	states topicStates

	// These indexes are derived from the members.
	names  modern.NameIndex
	topics map[string]int

	// checkedAt is the TopicsVersion at which all subscribed partitions were found initialized and hashed, or 0.
	checkedAt int64
	// retryAt delays the next initialization after one has failed.
	retryAt time.Time
	// retryEpoch is a group epoch for which the target is still right, or 0. None of these three fields is replicated.
	retryEpoch int32
}

func newGroup(host *modern.Host, id string) *group {
	g := &group{names: modern.NameIndex{}, topics: map[string]int{}}
	g.Group = modern.NewGroup(host, id, schema, g)
	return g
}

func (s *Groups) findOrNew(id string) *group {
	if g := s.Table[id]; g != nil {
		return g
	}
	return newGroup(s.Host, id)
}

func (g *group) settings() config.ShareGroups { return g.Env.Config().ShareGroup(g.Overrides()) }

// Index implements modern.Protocol.
func (g *group) Index(names modern.NameSet, by int) { g.names.Count(names, by, g.topics) }

// Remove implements modern.Protocol.
func (g *group) Remove(_ time.Time, members ...*member) { g.RemoveMembers(members...) }

// IsReady implements modern.Protocol.
func (*group) IsReady() bool { return true }

// Wants implements modern.Protocol.
func (g *group) Wants(m *member, u unit) bool {
	t := g.Env.Image().TopicByID(u.Topic)
	return t != nil && contains(g.names[m.Details].List, t.Name)
}

func contains[T cmp.Ordered](sorted []T, value T) bool {
	_, ok := slices.BinarySearch(sorted, value)
	return ok
}

// IsFree implements modern.Protocol.
func (*group) IsFree(*member, unit) bool { return true }

// OwnedSince implements modern.Protocol.
func (*group) OwnedSince(*member, model.UUID, int32, int32) bool { return false }

// IsClassic implements modern.Protocol.
func (*group) IsClassic(*member) bool { return false }

// SessionTimeout implements modern.Protocol.
func (g *group) SessionTimeout(*member) time.Duration { return g.settings().SessionTimeout }

// Subscribes implements kind.Group.
func (g *group) Subscribes(topic string) bool { return g.topics[topic] > 0 }

// IsIdle implements kind.Group. As in Kafka, a share group never expires.
func (*group) IsIdle() bool { return false }

// MayCommit implements kind.Group. A share group has no committed offsets.
func (*group) MayCommit(time.Time, *kind.Committer) error { return kerr.GroupIDNotFound }

// MayDeleteOffsets implements kind.Group.
func (*group) MayDeleteOffsets() error { return kerr.GroupIDNotFound }

// Describe returns a group's entry in a ShareGroupDescribe response, and whether the group exists.
func (s *Groups) Describe(id string) (kmsg.ShareGroupDescribeResponseGroup, bool) {
	r, g := kmsg.NewShareGroupDescribeResponseGroup(), s.Table[id]
	if g == nil {
		return r, false
	}
	r.GroupID, r.GroupState, r.GroupEpoch, r.AssignmentEpoch, r.Assignor = id, g.State().String(), g.Epoch, g.AssignmentEpoch(), "simple"
	for _, m := range g.SortedMembers() {
		dm := kmsg.ShareGroupDescribeResponseGroupMember{MemberID: m.ID, RackID: modern.OrNil(m.Rack), MemberEpoch: m.Epoch,
			ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopicNames: g.names[m.Details].List}
		for _, run := range modern.Runs(m.Assigned, splitUnit) {
			if t := g.Env.Image().TopicByID(run.Key); t != nil {
				dm.Assignment.TopicPartitions = append(dm.Assignment.TopicPartitions,
					kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: run.Partitions})
			}
		}
		r.Members = append(r.Members, dm)
	}
	return r, true
}
