package streams

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Record types that this package applies itself. docs/internals/formats/group-records.md has all layouts.
const (
	groupRecord    = 17
	topologyRecord = 23
)

var schema = &modern.Schema[replica, details]{
	Name:              Type,
	Types:             modern.RecordTypes{Group: groupRecord, Metadata: 19, TargetEpoch: 20, Target: 21, Current: 22, Other: []int16{topologyRecord}},
	StableCode:        1,
	Promote:           replica.promoted,
	KeptUntilPromoted: isWarmup, // A revoked warm-up would lose its in-memory stores.

	Metadata: metadataLayout,
	Units: func(c *flex.Codec, a *assignment, epochs bool) {
		var all assignment
		for r := range roles {
			part := r.in(*a)
			modern.CodeRuns(c, &part, epochs && r == active, (*flex.Codec).String, splitReplica, r.of)
			all = append(all, part...)
		}
		*a = all
	},
}

// pair is a key with a value.
type pair = kmsg.TopicInfoConfig

func pairLayout(c *flex.Codec, p *pair) {
	c.String(&p.Key)
	c.String(&p.Value)
	c.End()
}

// pairs is a list of pairs, sorted and encoded so that it is comparable.
type pairs string

func sortPairs(list []pair) {
	lists.SortStableFunc(list, func(a, b pair) int { return strings.Compare(a.Key, b.Key) })
}

func newPairs(list []pair) pairs {
	sortPairs(list)
	var b []byte
	for _, p := range list {
		b = flex.AppendString(flex.AppendString(b, p.Key), p.Value)
	}
	return pairs(b)
}

func (p pairs) list() (list []pair) {
	for r := (kbin.Reader{Src: []byte(p)}); len(r.Src) > 0; {
		list = append(list, pair{Key: r.CompactString(), Value: r.CompactString()})
	}
	return list
}

// get returns the value of a key, or the empty string.
func (p pairs) get(key string) string {
	for _, entry := range p.list() {
		if entry.Key == key {
			return entry.Value
		}
	}
	return ""
}

func pairsLayout(c *flex.Codec, p *pairs) {
	list := p.list()
	flex.Array(c, &list, pairLayout)
	*p = newPairs(list)
}

func metadataLayout(c *flex.Codec, m *modern.Metadata[details]) {
	d := &m.Details
	m.CodeIdentity(c)
	c.Int32(&m.RebalanceMs)
	c.Int32(&d.topologyEpoch)
	c.String(&d.process)
	present := int8(-1)
	if d.endpoint.set {
		present = 1
	}
	if c.Int8(&present); present >= 0 {
		d.endpoint.set = true
		c.String(&d.endpoint.host)
		c.Uint16(&d.endpoint.port)
		c.End()
	}
	pairsLayout(c, &d.tags)
	c.End()
}

const noTopology = -1

// epochInputs is what an assignment depends on beside the members.
type epochInputs struct {
	topicsHash int64
	// readyTopology is the topology's epoch if all its topics were in order, and otherwise noTopology.
	readyTopology int32
	configs       pairs
}

type groupValue struct {
	epoch int32
	epochInputs
}

func (v *groupValue) layout(c *flex.Codec) {
	c.Int32(&v.epoch)
	c.Int64(&v.topicsHash)
	c.End(flex.Tag{Present: v.readyTopology != noTopology, Layout: func(c *flex.Codec) { c.Int32(&v.readyTopology) }},
		flex.Tag{Present: true, Layout: func(c *flex.Codec) { pairsLayout(c, &v.configs) }})
}

func (t *topology) layout(c *flex.Codec) {
	c.Int32(&t.Epoch)
	flex.Array(c, &t.Subtopologies, func(c *flex.Codec, s *subtopology) {
		c.String(&s.SubtopologyID)
		flex.Array(c, &s.SourceTopics, (*flex.Codec).String)
		flex.Array(c, &s.SourceTopicRegex, (*flex.Codec).String)
		flex.Array(c, &s.StateChangelogTopics, topicLayout)
		flex.Array(c, &s.RepartitionSinkTopics, (*flex.Codec).String)
		flex.Array(c, &s.RepartitionSourceTopics, topicLayout)
		flex.Array(c, &s.CopartitionGroups, func(c *flex.Codec, g *copartitionGroup) {
			flex.Array(c, &g.SourceTopics, (*flex.Codec).Int16)
			flex.Array(c, &g.SourceTopicRegex, (*flex.Codec).Int16)
			flex.Array(c, &g.RepartitionSourceTopics, (*flex.Codec).Int16)
			c.End()
		})
		c.End()
	})
	c.End()
}

func topicLayout(c *flex.Codec, t *kmsg.TopicInfo) {
	c.String(&t.Topic)
	c.Int32(&t.NumPartitions)
	c.Int16(&t.ReplicationFactor)
	flex.Array(c, &t.Configs, pairLayout)
	c.End()
}

// Apply implements modern.Protocol.
func (g *group) Apply(recordType int16, _ string, value []byte) (err error) {
	if recordType == groupRecord {
		v := groupValue{epochInputs: epochInputs{readyTopology: noTopology}}
		err = coordinator.DecodeValue(value, v.layout)
		modern.Set(g.Group, &g.Epoch, v.epoch)
		modern.Set(g.Group, &g.inputs, v.epochInputs)
		return err
	}
	var t *topology
	if value != nil {
		t = &topology{}
		err = coordinator.DecodeValue(value, t.layout)
		t.sort()
	}
	modern.Set(g.Group, &g.topology, t)
	return err
}

// OtherTombstones implements modern.Protocol.
func (g *group) OtherTombstones() []coordinator.Record {
	return []coordinator.Record{g.Tombstone(topologyRecord, "")}
}

// BumpEpoch implements modern.Protocol.
func (g *group) BumpEpoch() {
	g.Write(groupRecord, "", (&groupValue{g.Epoch + 1, g.currentInputs()}).layout)
}

func (g *group) currentInputs() epochInputs {
	p, settings := g.plan(), g.settings()
	configs := []pair{{Key: "num.standby.replicas", Value: strconv.Itoa(int(settings.Standbys))}}
	if len(settings.RackTags) > 0 {
		configs = append(configs, pair{Key: "rack.aware.assignment.tags", Value: strings.Join(settings.RackTags, ",")})
	}
	in := epochInputs{p.topicsHash, noTopology, newPairs(configs)}
	if p.problem == nil {
		in.readyTopology = p.Epoch
	}
	return in
}
