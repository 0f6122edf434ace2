package consumer

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// This file reads and writes the subscriptions and assignments that classic consumers embed in JoinGroup and SyncGroup.

// newestEmbeddedVersion is the newest version of both. Later versions only append fields.
const newestEmbeddedVersion = 3

// classicSubscription is a classic member's subscription.
type classicSubscription struct {
	names modern.NameSet
	rack  *string
	// owned is never nil. A member with an eager assignor owns nothing when it joins.
	owned []partition
}

func (g *group) readSubscription(b []byte) (classicSubscription, bool) {
	var in kmsg.ConsumerMemberMetadata
	if in.ReadFrom(b) != nil || in.Version < 0 {
		return classicSubscription{}, false
	}
	out := classicSubscription{modern.NewNameSet(in.Topics), in.Rack, []partition{}}
	for _, t := range in.OwnedPartitions {
		out.owned = g.appendByName(out.owned, t.Topic, t.Partitions)
	}
	return out, true
}

// cooperativeSticky is the assignor for which librdkafka copies each member's subscription user data into its assignment.
// The members do not read that copy.
const cooperativeSticky = "cooperative-sticky"

// readAssignment refuses an assignment with user data that members may need, because only their own assignor can produce it.
func (g *group) readAssignment(b []byte, protocol string) (assigned []partition, ok bool) {
	var in kmsg.ConsumerMemberAssignment
	if len(b) > 0 && (in.ReadFrom(b) != nil || len(in.UserData) > 0 && protocol != cooperativeSticky) {
		return nil, false
	}
	for _, t := range in.Topics {
		assigned = g.appendByName(assigned, t.Topic, t.Partitions)
	}
	return assigned, true
}

func (g *group) appendByName(list []partition, topic string, indexes []int32) []partition {
	if t := g.Env.Image().Topic(topic); t != nil {
		return appendPartitions(list, t.ID, indexes)
	}
	return list
}

// encodeAssignment returns a classic member's assignment in the version of its subscription.
func (g *group) encodeAssignment(m *member) []byte {
	var out kmsg.ConsumerMemberAssignment
	if protocols := m.Details.classic.protocols; len(protocols) > 0 {
		out.Version = min((&kbin.Reader{Src: protocols[0].Metadata}).Int16(), newestEmbeddedVersion)
	}
	for _, t := range g.withNames(m.Assigned).TopicPartitions {
		out.Topics = append(out.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return out.AppendTo(nil)
}
