package share

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Record types that this package applies itself. docs/internals/formats/share-records.md has all layouts.
const (
	groupRecord  = 11
	statesRecord = 15
)

var schema = &modern.Schema[unit, modern.NameSet]{
	Name: Type, Shared: true,
	Types: modern.RecordTypes{Metadata: 10, Group: groupRecord, TargetEpoch: 12, Target: 13, Current: 14, Other: []int16{statesRecord}},
	Metadata: func(c *flex.Codec, m *modern.Metadata[modern.NameSet]) {
		c.Nullable(&m.Rack)
		c.String(&m.ClientID)
		c.String(&m.ClientHost)
		names := m.Details.List()
		flex.Array(c, &names, (*flex.Codec).String)
		m.Details = modern.NewNameSet(names)
		c.End()
	},
	Units: func(c *flex.Codec, a *modern.Assignment[unit], _ bool) {
		modern.CodeRuns(c, a, false, (*flex.Codec).UUID, splitUnit, func(topic model.UUID, index int32) unit { return unit{Topic: topic, Partition: index} })
	},
}

func splitUnit(u unit) (model.UUID, int32) { return u.Topic, u.Partition }

type groupValue struct {
	epoch      int32
	topicsHash int64
}

func (v *groupValue) layout(c *flex.Codec) {
	c.Int32(&v.epoch)
	c.Int64(&v.topicsHash)
	c.End()
}

// topicState tells which partitions of a topic have state at the share coordinator. Its lists are sorted.
type topicState struct {
	name                      string
	initializing, initialized []int32
	deleting                  bool
}

type topicStates map[model.UUID]topicState

// ids returns the topics in the order of their names.
func (s topicStates) ids() []model.UUID {
	return lists.SortedFunc(maps.Keys(s), func(a, b model.UUID) int {
		return cmp.Or(strings.Compare(s[a].name, s[b].name), bytes.Compare(a[:], b[:]))
	})
}

// layout codes three lists of topics: initializing, initialized and deleting.
func (s topicStates) layout(c *flex.Codec) {
	list := func(has func(topicState) bool, rest func(*topicState)) {
		ids := slices.DeleteFunc(s.ids(), func(id model.UUID) bool { return !has(s[id]) })
		flex.Array(c, &ids, func(c *flex.Codec, id *model.UUID) {
			c.UUID(id)
			t := s[*id]
			c.String(&t.name)
			rest(&t)
			c.End()
			s[*id] = t
		})
	}
	partitions := func(indexes *[]int32) {
		*indexes = slices.Compact(lists.Sorted(*indexes))
		flex.Array(c, indexes, (*flex.Codec).Int32)
		lists.Sort(*indexes)
	}
	list(func(t topicState) bool { return len(t.initializing) > 0 }, func(t *topicState) { partitions(&t.initializing) })
	list(func(t topicState) bool { return len(t.initialized) > 0 }, func(t *topicState) { partitions(&t.initialized) })
	list(func(t topicState) bool { return t.deleting }, func(t *topicState) { t.deleting = true })
	c.End()
}

// liveStates returns a copy of the states without deleted topics. The share coordinator drops those by itself.
func (g *group) liveStates() topicStates {
	live := topicStates{}
	for id, t := range g.states {
		if topic := g.Env.Image().TopicByID(id); topic != nil {
			live[id] = topicState{topic.Name, slices.Clone(t.initializing), slices.Clone(t.initialized), t.deleting}
		}
	}
	return live
}

// Apply implements modern.Protocol.
func (g *group) Apply(recordType int16, _ string, value []byte) error {
	if g.checkedAt = 0; recordType == statesRecord {
		states := topicStates{}
		modern.Set(g.Group, &g.states, states)
		return coordinator.DecodeValue(value, states.layout)
	}
	var v groupValue
	err := coordinator.DecodeValue(value, v.layout)
	modern.Set(g.Group, &g.Epoch, v.epoch)
	modern.Set(g.Group, &g.topicsHash, v.topicsHash)
	return err
}

// OtherTombstones implements modern.Protocol.
func (g *group) OtherTombstones() []coordinator.Record {
	return []coordinator.Record{g.Tombstone(statesRecord, "")}
}

// BumpEpoch implements modern.Protocol.
func (g *group) BumpEpoch() {
	g.retryEpoch = 0
	g.Write(groupRecord, "", (&groupValue{g.Epoch + 1, g.hashTopics()}).layout)
}

func (g *group) hashTopics() int64 {
	hash := modern.HashTopics(g.Env.Image(), maps.Keys(g.topics))
	for _, t := range g.assignable(slices.Collect(maps.Keys(g.topics))) {
		hash += int64(t.Partitions)
	}
	return hash
}
