package consumer

import (
	"maps"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Record types that this package applies itself. docs/internals/formats/group-records.md has all layouts.
const (
	groupRecord = 3
	// partitionMetadataRecord was written up to Kafka 4.0. Its value is ignored.
	partitionMetadataRecord = 4
	regexRecord             = 16
)

var schema = &modern.Schema[partition, details]{
	Name: Type,
	Types: modern.RecordTypes{Group: groupRecord, Metadata: 5, TargetEpoch: 6, Target: 7, Current: 8,
		Other: []int16{partitionMetadataRecord}, OtherNamed: []int16{regexRecord}},
	Metadata: metadataLayout,
	Units: func(c *flex.Codec, a *assignment, epochs bool) {
		modern.CodeRuns(c, a, epochs, (*flex.Codec).UUID, splitPartition, joinPartition)
	},
}

func splitPartition(p partition) (model.UUID, int32) { return p.Topic, p.Partition }

func joinPartition(topic model.UUID, index int32) partition {
	return partition{Topic: topic, Partition: index}
}

func metadataLayout(c *flex.Codec, m *modern.Metadata[details]) {
	d := &m.Details
	m.CodeIdentity(c)
	names := d.names.List()
	if flex.Array(c, &names, (*flex.Codec).String); c.Reading() {
		d.names = modern.NewNameSet(names)
		c.Nullable(&d.regex)
	} else {
		c.String(&d.regex) // Kafka writes an empty string, not null.
	}
	c.Int32(&m.RebalanceMs)
	c.Nullable(&d.assignor)
	// The tag's default is an empty struct, so null must be written too.
	c.End(flex.Tag{Present: true, Layout: d.classicLayout})
}

func (d *details) classicLayout(c *flex.Codec) {
	var present int8
	if d.classic != nil {
		present = 1
	}
	if c.Int8(&present); present <= 0 {
		return
	}
	if c.Reading() {
		d.classic = &classicDetails{}
	}
	c.Int32(&d.classic.sessionMs)
	flex.Array(c, &d.classic.protocols, func(c *flex.Codec, p *kind.Protocol) {
		c.String(&p.Name)
		c.Bytes(&p.Metadata)
		c.End()
	})
	c.End()
}

type groupValue struct {
	epoch      int32
	topicsHash int64
}

func (v *groupValue) layout(c *flex.Codec) {
	c.Int32(&v.epoch)
	c.End(flex.Tag{Present: v.topicsHash != 0, Layout: func(c *flex.Codec) { c.Int64(&v.topicsHash) }})
}

type regexValue struct {
	topics            []string
	imageOffset, atMs int64
}

func (v *regexValue) layout(c *flex.Codec) {
	flex.Array(c, &v.topics, (*flex.Codec).String)
	c.Int64(&v.imageOffset)
	c.Int64(&v.atMs)
	c.End()
}

// Apply implements modern.Protocol.
func (g *group) Apply(recordType int16, name string, value []byte) (err error) {
	switch recordType {
	case groupRecord:
		var v groupValue
		err = coordinator.DecodeValue(value, v.layout)
		modern.Set(g.Group, &g.Epoch, v.epoch)
		modern.Set(g.Group, &g.topicsHash, v.topicsHash)
	case regexRecord:
		var v regexValue
		err = coordinator.DecodeValue(value, v.layout)
		lists.Sort(v.topics)
		before, wasResolved := g.matches[name]
		g.setMatches(name, v.topics, value != nil)
		g.OnUndo(func() { g.setMatches(name, before, wasResolved) })
	}
	return err
}

func (g *group) setMatches(regex string, topics []string, resolved bool) {
	g.countTopics(g.matches[regex], -1)
	if delete(g.matches, regex); resolved {
		g.matches[regex] = topics
		g.countTopics(topics, 1)
	}
}

// OtherTombstones implements modern.Protocol.
func (g *group) OtherTombstones() (out []coordinator.Record) {
	for _, regex := range lists.SortedKeys(g.matches) {
		out = append(out, g.Tombstone(regexRecord, regex))
	}
	return append(out, g.Tombstone(partitionMetadataRecord, ""))
}

// BumpEpoch implements modern.Protocol. It first deletes the regular expressions that have lost their last subscriber.
func (g *group) BumpEpoch() {
	var unused []string
	for regex := range g.matches {
		if g.regexes[regex] == 0 {
			unused = append(unused, regex)
		}
	}
	lists.Sort(unused)
	for _, regex := range unused {
		g.Write(regexRecord, regex, nil)
	}
	g.Write(groupRecord, "", (&groupValue{g.Epoch + 1, g.hashTopics()}).layout)
}

func (g *group) hashTopics() int64 { return modern.HashTopics(g.Env.Image(), maps.Keys(g.topics)) }
