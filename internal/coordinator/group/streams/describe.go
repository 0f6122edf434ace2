package streams

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// descriptionNotStored answers the request for a topology's detailed description. Only a Java plugin could store one.
const descriptionNotStored = 1

// Describe returns a group's entry in a StreamsGroupDescribe response, and whether the group exists.
func (s *Groups) Describe(id string, withDescription bool) (kmsg.StreamsGroupDescribeResponseGroup, bool) {
	r, g := kmsg.NewStreamsGroupDescribeResponseGroup(), s.Table[id]
	if g == nil {
		return r, false
	}
	r.Group, r.State, r.Epoch, r.AssignmentEpoch, r.AssignorName = id, g.State().String(), g.Epoch, g.AssignmentEpoch(), new(assignorName)
	if withDescription {
		r.TopologyDescriptionStatus = descriptionNotStored
	}
	p := g.plan()
	r.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: p.Epoch}
	for _, sub := range p.Subtopologies {
		r.Topology.Subtopologies = append(r.Topology.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: sub.SubtopologyID, SourceTopics: sub.SourceTopics, RepartitionSinkTopics: sub.RepartitionSinkTopics,
			StateChangelogTopics: p.withCounts(sub.StateChangelogTopics), RepartitionSourceTopics: p.withCounts(sub.RepartitionSourceTopics),
		})
	}
	for _, m := range g.SortedMembers() {
		r.Members = append(r.Members, g.describeMember(m))
	}
	return r, true
}

func (p *plan) withCounts(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
	topics = slices.Clone(topics)
	for i := range topics {
		topics[i].NumPartitions = p.partitions[topics[i].Topic]
	}
	return topics
}

func (g *group) describeMember(m *member) kmsg.StreamsGroupDescribeResponseGroupMember {
	describe := func(a assignment) kmsg.StreamsAssignment {
		lists := taskIDs(a)
		return kmsg.StreamsAssignment{ActiveTasks: lists[active], StandbyTasks: lists[standby], WarmupTasks: lists[warmup]}
	}
	d := &m.Details
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.ID, MemberEpoch: m.Epoch, InstanceID: modern.OrNil(m.InstanceID), RackID: modern.OrNil(m.Rack),
		ClientID: m.ClientID, ClientHost: m.ClientHost, TopologyEpoch: d.topologyEpoch, ProcessID: d.process,
		TaskOffsets: g.progress[m.ID].offsets, TaskEndOffsets: g.progress[m.ID].endOffsets,
		Assignment: describe(m.Assigned), TargetAssignment: describe(m.Target),
	}
	if d.endpoint.set {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: d.endpoint.host, Port: d.endpoint.port}
	}
	for _, tag := range d.tags.list() {
		out.ClientTags = append(out.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag(tag))
	}
	return out
}
