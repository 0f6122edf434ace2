package controller

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// The controller asks for log ends in its responses to heartbeats, and the broker answers in its next heartbeat, which it sends
// at once. The answers belong to the broker's session. So they end with the process that gave them, and a new controller asks
// again.

// logEndState is the part of a session that holds a broker's answers.
type logEndState struct {
	// logEnds holds the answers about partitions without a leader.
	logEnds map[model.PartitionID]*private.LogEnd
	// queriedAt is since when queries have gone without any answer. It is zero if none is open.
	queriedAt time.Time
}

// unsettledPartition is a partition that has no leader, or whose leader has to report its log end.
type unsettledPartition struct {
	topic *metadata.Topic
	index int32
}

func (u unsettledPartition) key() model.PartitionID {
	return model.PartitionID{Topic: u.topic.ID, Partition: u.index}
}
func (u unsettledPartition) state() *metadata.Partition { return u.topic.Partitions[u.index] }

// unsettled returns the unsettled partitions. It scans each image once, so an idle cluster's heartbeats cost nothing.
func (v *view) unsettled() []unsettledPartition {
	e := &v.sessions.elections
	if e.scanned == v.img {
		return e.unsettled
	}
	var found []unsettledPartition
	for t := range v.img.AllTopics() {
		for i, p := range t.Partitions {
			if p.Leader == model.NoLeader || p.NeedsLogEnd(p.Leader) {
				found = append(found, unsettledPartition{t, int32(i)})
			}
		}
	}
	e.surveyDue = e.surveyDue || len(found)+len(e.unsettled) > 0
	e.scanned, e.unsettled = v.img, found
	return found
}

// logEndStateOf returns the answers of a broker's current registration, or nil.
func (v *view) logEndStateOf(id int32) *logEndState {
	b, s := v.img.Broker(id), v.sessions.byID[id]
	if b == nil || s == nil || s.epoch != b.Epoch {
		return nil
	}
	return &s.logEndState
}

// ignoresQueries reports whether a broker has answered nothing for as long as a session lasts.
func (v *view) ignoresQueries(id int32) bool {
	s := v.logEndStateOf(id)
	return s != nil && !s.queriedAt.IsZero() && v.now.Sub(s.queriedAt) >= v.sessions.timeout
}

// reportedLogEnd returns a broker's answer about a partition without a leader, or nil. A log cannot change within such a leader
// epoch.
func (v *view) reportedLogEnd(id int32, key model.PartitionID, p *metadata.Partition) *private.LogEnd {
	s := v.logEndStateOf(id)
	if s == nil || p == nil {
		return nil
	}
	end := s.logEnds[key]
	if end == nil || end.Incarnation != p.Incarnation(id) || end.LeaderEpoch != p.LeaderEpoch { // mutant: stale-log-end
		return nil
	}
	return end
}

// exchangeLogEnds completes the decision about a heartbeat. It acts on the answers in the request and adds the next queries.
func (v *view) exchangeLogEnds(req *kmsg.BrokerHeartbeatRequest, d decision) (decision, error) {
	id, resp := req.BrokerID, d.response.(*kmsg.BrokerHeartbeatResponse)
	s := v.logEndStateOf(id)
	if resp.ErrorCode != 0 || s == nil {
		return d, nil
	}
	after, err := v.withAny(d.records)
	if err != nil {
		return d, refuse(kerr.UnknownServerError, "The heartbeat of broker %d does not fit the metadata: %v", id, err)
	}
	records := after.takeLogEnds(id, s, private.LogEnds(req))
	if len(records) == 0 && after.ignoresQueries(id) {
		records = after.electWithout(id)
		v.sessions.elections.surveyDue = true // No record tells that a report is overdue.
	}
	if after, err = after.withAny(records); err != nil {
		return d, refuse(kerr.UnknownServerError, "The log ends of broker %d do not fit the metadata: %v", id, err)
	}
	d.records = append(d.records, records...)
	private.SetLogEndQueries(resp, after.queryLogEnds(id, s))
	return d, nil
}

// withAny is with, but keeps the image if there are no records.
func (v *view) withAny(records []metadata.Record) (*view, error) {
	if len(records) == 0 {
		return v, nil
	}
	return v.with(records...)
}

// takeLogEnds returns the changes that a broker's answers make possible. It ignores answers about an earlier state.
func (v *view) takeLogEnds(id int32, s *logEndState, ends []private.LogEnd) (records []metadata.Record) {
	seen := map[model.PartitionID]bool{}
	for i := range ends {
		end := &ends[i]
		key := model.PartitionID{Topic: end.Topic, Partition: end.Partition}
		t, p := partitionOf(v.img, key)
		if p == nil || seen[key] || !p.NeedsLogEnd(id) || end.LeaderEpoch != p.LeaderEpoch {
			continue
		}
		seen[key], s.queriedAt = true, time.Time{}
		c := v.newPartitionChange(t, key.Partition)
		switch {
		case p.Leader == model.NoLeader:
			if s.logEnds == nil {
				s.logEnds = map[model.PartitionID]*private.LogEnd{}
			}
			s.logEnds[key], v.sessions.elections.surveyDue = end, true
		case end.PartitionEpoch == p.PartitionEpoch:
			c.leaderEnd = end
		}
		if r := c.record(); r != nil {
			records = append(records, r)
		}
	}
	return records
}

// partitionOf returns a partition and its topic. The partition is nil if it does not exist.
func partitionOf(img *metadata.Image, key model.PartitionID) (*metadata.Topic, *metadata.Partition) {
	t := img.TopicByID(key.Topic)
	if t == nil {
		return nil, nil
	}
	return t, t.Partition(key.Partition)
}

// electWithout holds the elections that have only waited for a live broker which does not answer.
func (v *view) electWithout(id int32) (records []metadata.Record) {
	for _, u := range v.unsettled() {
		if p := u.state(); p.Leader != model.NoLeader || !p.HasReplica(id) {
			continue
		}
		if r := v.newPartitionChange(u.topic, u.index).record(); r != nil {
			records = append(records, r)
		}
	}
	return records
}

// queryLogEnds returns the next queries for a broker. Once there are none, it drops the answers that are no longer needed.
func (v *view) queryLogEnds(id int32, s *logEndState) (queries []private.LogEndQuery) {
	unsettled, answered := v.unsettled(), 0
	for _, u := range unsettled {
		switch p := u.state(); {
		case !p.NeedsLogEnd(id):
		case p.Leader == model.NoLeader && v.reportedLogEnd(id, u.key(), p) != nil:
			answered++
		case v.replicaOnline(p, id) && len(queries) < private.MaxLogEnds:
			queries = append(queries, private.LogEndQuery{Topic: u.topic.ID, Partition: u.index, PartitionEpoch: p.PartitionEpoch})
		}
	}
	if len(queries) > 0 {
		if s.queriedAt.IsZero() {
			s.queriedAt = v.now
		}
		return queries
	}
	s.queriedAt = time.Time{}
	if answered == 0 {
		s.logEnds = nil
	} else if len(s.logEnds) > answered {
		maps.DeleteFunc(s.logEnds, func(key model.PartitionID, _ *private.LogEnd) bool {
			_, p := partitionOf(v.img, key)
			return v.reportedLogEnd(id, key, p) == nil
		})
	}
	return nil
}
