package consumer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// The member types of ConsumerGroupDescribe.
const (
	classicMemberType  = 0
	consumerMemberType = 1
)

// Describe returns a group's entry in a ConsumerGroupDescribe response, and whether the group exists. A member's assignment
// includes the partitions that it is still revoking.
func (s *Groups) Describe(id string) (kmsg.ConsumerGroupDescribeResponseGroup, bool) {
	r, g := kmsg.NewConsumerGroupDescribeResponseGroup(), s.Table[id]
	if g == nil {
		return r, false
	}
	r.Group, r.State, r.Epoch, r.AssignmentEpoch, r.AssignorName = id, g.State().String(), g.Epoch, g.AssignmentEpoch(), g.assignorName()
	for _, m := range g.SortedMembers() {
		dm := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.ID, InstanceID: modern.OrNil(m.InstanceID), RackID: modern.OrNil(m.Rack), MemberEpoch: m.Epoch,
			ClientID: m.ClientID, ClientHost: m.ClientHost, MemberType: consumerMemberType,
			SubscribedTopics: g.names[m.Details.names].List, SubscribedTopicRegex: new(m.Details.regex),
			Assignment: g.withNames(m.Assigned.Union(m.Revoking)), TargetAssignment: g.withNames(m.Target),
		}
		if g.IsClassic(m) {
			dm.MemberType = classicMemberType
		}
		r.Members = append(r.Members, dm)
	}
	return r, true
}

// withNames adds the topic names to an assignment. Deleted topics are left out.
func (g *group) withNames(a assignment) (out kmsg.Assignment) {
	for _, run := range modern.Runs(a, splitPartition) {
		if t := g.Env.Image().TopicByID(run.Key); t != nil {
			out.TopicPartitions = append(out.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: run.Partitions})
		}
	}
	return out
}
