package controller

import (
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The kinds of elections on the wire.
const (
	preferredElection int8 = 0
	uncleanElection   int8 = 1
)

// Kafka's errors for partitions that an election leaves unchanged.
var (
	errNoElectionNeeded = refuse(kerr.ElectionNotNeeded, "Leader election not needed for topic partition.")
	errPreferredAbsent  = refuse(kerr.PreferredLeaderNotAvailable, "The preferred leader was not available.")
	errNobodyEligible   = refuse(kerr.EligibleLeadersNotAvailable, "Eligible topic partition leaders are not available.")
)

// errLogEndsPending makes the sender repeat a request for an unclean election. The wait ends within a broker's session.
var errLogEndsPending = fmt.Errorf("the running replicas have not all told where their logs end: %w", kerr.NotController)

// electLeaders answers ElectLeaders (key 43). A preferred election picks the first replica of the assignment. An unclean one
// gives a leaderless partition to the live replica with the most complete log. The answer to a request for all partitions omits
// those that need no election.
func (v *view) electLeaders(req *kmsg.ElectLeadersRequest) (decision, error) {
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	kind := req.ElectionType
	if req.Version == 0 {
		kind = preferredElection
	}
	if kind != preferredElection && kind != uncleanElection {
		return decision{response: refuseElections(req, resp, refuse(kerr.InvalidRequest, "Unknown election type %d", kind))}, nil
	}
	var records []metadata.Record
	var pending error
	elect := func(out *kmsg.ElectLeadersResponseTopic, index int32, all bool) {
		r, err := v.electLeader(out.Topic, index, kind)
		if errors.Is(err, errLogEndsPending) {
			pending = err
		}
		if all && errors.Is(err, errNoElectionNeeded) {
			return
		}
		p := kmsg.NewElectLeadersResponseTopicPartition()
		p.Partition = index
		p.ErrorCode, p.ErrorMessage = answerOf(err)
		out.Partitions = append(out.Partitions, p)
		if r != nil {
			records = append(records, r)
		}
	}
	if req.Topics == nil {
		for t := range v.img.AllTopics() {
			out := kmsg.ElectLeadersResponseTopic{Topic: t.Name}
			for i := range t.Partitions {
				elect(&out, int32(i), true)
			}
			resp.Topics = append(resp.Topics, out)
		}
		return decision{response: resp, records: records, visible: true}, pending
	}
	for i := range req.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: req.Topics[i].Topic}
		for _, index := range req.Topics[i].Partitions {
			elect(&out, index, false)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return decision{response: resp, records: records, visible: true}, pending
}

// refuseElections gives everything that a request mentions the same error.
func refuseElections(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, err error) *kmsg.ElectLeadersResponse {
	resp.ErrorCode, _ = answerOf(err)
	for i := range req.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: req.Topics[i].Topic}
		for _, index := range req.Topics[i].Partitions {
			p := kmsg.NewElectLeadersResponseTopicPartition()
			p.Partition = index
			p.ErrorCode, p.ErrorMessage = answerOf(err)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// electLeader decides about one partition.
func (v *view) electLeader(topic string, index int32, kind int8) (metadata.Record, error) {
	t := v.img.Topic(topic)
	if t == nil {
		return nil, refuse(kerr.UnknownTopicOrPartition, "No such topic as %s", topic)
	}
	p := t.Partition(index)
	if p == nil {
		return nil, refuse(kerr.UnknownTopicOrPartition, "No such partition as %s-%d", topic, index)
	}
	c := v.newPartitionChange(t, index)
	switch kind {
	case preferredElection:
		if p.Leader == p.Replicas[0] {
			return nil, errNoElectionNeeded
		}
		if p.Leader >= 0 && v.impaired(p, p.Replicas[0]) {
			return nil, errPreferredAbsent
		}
		c.election = electPreferred
	default:
		if p.Leader >= 0 {
			return nil, errNoElectionNeeded
		}
		c.election, c.requested = electUnclean, true
	}
	if r := c.record(); r != nil && r.Leader >= 0 {
		return r, nil
	}
	if kind == preferredElection {
		return nil, errPreferredAbsent
	}
	if c.awaitsReports {
		return nil, errLogEndsPending
	}
	return nil, errNobodyEligible
}
