package consumer

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Type is the group type that ListGroups shows.
const Type = "consumer"

type (
	partition  = model.PartitionID
	assignment = modern.Assignment[partition]
	member     = modern.Member[partition, details]
)

// details are the metadata that only members of consumer groups have.
type details struct {
	subscription
	// assignor is the member's vote. It is empty for none.
	assignor string
	// classic is nil unless the member uses the classic protocol. It is immutable.
	classic *classicDetails
}

type classicDetails struct {
	sessionMs int32
	protocols kind.Protocols
}

// subscription is comparable, so that members with equal subscriptions are handled together.
type subscription struct {
	names modern.NameSet
	regex string
}

// Groups holds the consumer groups of one partition and implements kind.Groups. It is not safe for concurrent use.
type Groups struct{ *modern.Groups[*group] }

// New returns an empty set of groups.
func New(env *kind.Env, stats *modern.Stats) Service {
	return &Groups{modern.NewGroups(env, stats, &schema.Types, newGroup)}
}

// group is one consumer group. It implements kind.Group and modern.Protocol.
type group struct {
	*modern.Group[partition, details]
	// topicsHash summarizes the subscribed topics as of the group epoch.
	topicsHash int64
	// matches holds the sorted topics of each regular expression that has been resolved.
	matches map[string][]string

	// These indexes are derived from the members and from matches.
	names                     modern.NameIndex
	topics                    map[string]int // how many name sets and regular expressions include a topic
	regexes, votes, protocols map[string]int // how many members use a regular expression, an assignor, a classic protocol
	classicMembers            int

	// hashedAt is the TopicsVersion at which topicsHash was last found current. It is not replicated, and neither is refresh.
	hashedAt int64
	refresh  regexRefresh
	// oversized holds the regular expressions whose matches the log has refused. It is not replicated either.
	oversized map[string]oversizedMatches
}

func newGroup(host *modern.Host, id string) *group {
	g := &group{matches: map[string][]string{}, names: modern.NameIndex{}, topics: map[string]int{},
		regexes: map[string]int{}, votes: map[string]int{}, protocols: map[string]int{}}
	g.Group = modern.NewGroup(host, id, schema, g)
	return g
}

func (g *group) settings() config.ConsumerGroups { return g.Env.Config().ConsumerGroup(g.Overrides()) }

// Index implements modern.Protocol.
func (g *group) Index(d details, by int) {
	g.names.Count(d.names, by, g.topics)
	if d.regex != "" {
		modern.Count(g.regexes, d.regex, by)
	}
	if d.assignor != "" {
		modern.Count(g.votes, d.assignor, by)
	}
	if d.classic != nil {
		g.classicMembers += by
		for _, p := range d.classic.protocols {
			modern.Count(g.protocols, p.Name, by)
		}
	}
}

func (g *group) countTopics(topics []string, by int) {
	for _, t := range topics {
		modern.Count(g.topics, t, by)
	}
}

// Subscribes implements kind.Group. A regular expression may match any topic until it is resolved.
func (g *group) Subscribes(topic string) bool { return g.topics[topic] > 0 || g.hasUnresolved() }

// IsReady implements modern.Protocol.
func (*group) IsReady() bool { return true }

// Wants implements modern.Protocol.
func (g *group) Wants(m *member, p partition) bool {
	t := g.Env.Image().TopicByID(p.Topic)
	if t == nil {
		return false
	}
	_, byName := slices.BinarySearch(g.names[m.Details.names].List, t.Name)
	_, byRegex := slices.BinarySearch(g.matches[m.Details.regex], t.Name)
	return byName || byRegex
}

// IsFree implements modern.Protocol.
func (g *group) IsFree(m *member, p partition) bool {
	return !slices.ContainsFunc(g.Holders(p), func(holder *member) bool { return holder != m }) // mutant: early-handover
}

// OwnedSince implements modern.Protocol.
func (*group) OwnedSince(m *member, topic model.UUID, index, epoch int32) bool {
	return m.HeldSince(joinPartition(topic, index), epoch)
}

// IsClassic implements modern.Protocol.
func (*group) IsClassic(m *member) bool { return m.Details.classic != nil }

// SessionTimeout implements modern.Protocol. A classic member chooses its own.
func (g *group) SessionTimeout(m *member) time.Duration {
	if g.IsClassic(m) {
		return kind.Millis(m.Details.classic.sessionMs)
	}
	return g.settings().SessionTimeout
}
