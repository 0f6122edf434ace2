package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// releaseTombstones answers ReleaseTombstones (private). It records which tombstones the replicas may remove.
func (v *view) releaseTombstones(req *private.ReleaseTombstonesRequest) decision {
	resp := &private.ReleaseTombstonesResponse{}
	if _, err := v.checkBroker(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode, _ = answerOf(err)
		return decision{response: resp}
	}
	var records []metadata.Record
	seen := map[model.PartitionID]bool{}
	for i := range req.Partitions {
		p := &req.Partitions[i]
		id := model.PartitionID{Topic: p.TopicID, Partition: p.Partition}
		next, err := v.nextRemoval(id, req.BrokerID, p)
		if seen[id] {
			err = kerr.InvalidRequest
		}
		seen[id] = true
		if current := v.img.Removal(id); err == nil && (current == nil || !current.Equal(&next)) {
			records = append(records, &metadata.RemovalRecord{ID: id, Removal: next})
		}
		resp.ErrorCodes = append(resp.ErrorCodes, protocol.CodeOf(err))
	}
	return decision{response: resp, records: records}
}

// nextRemoval checks one release. The recorded times stay unless the offset rises or the leader is new, so a repeated
// request changes nothing.
func (v *view) nextRemoval(id model.PartitionID, broker int32, p *private.TombstoneRelease) (next metadata.Removal, err error) {
	t := v.img.TopicByID(id.Topic)
	switch {
	case t == nil || t.Partition(id.Partition) == nil:
		return next, kerr.UnknownTopicID
	case t.Partition(id.Partition).Leader != broker:
		return next, kerr.NotLeaderForPartition
	case min(p.Below, p.RemoveBelow, p.ErasedBelow) < 0 || len(p.Upcoming) > metadata.MaxUpcoming:
		return next, kerr.InvalidRequest
	}
	if current := v.img.Removal(id); current != nil {
		next = *current
	}
	err = coord.GroupRules{}.Admit(coord.Release{Below: p.Below, LeaderEpoch: p.LeaderEpoch, Basis: p.Basis},
		coord.Release{Below: next.Below, LeaderEpoch: next.LeaderEpoch, Basis: v.img.ReleaseBasis(t.Name, broker)},
		t.Partition(id.Partition).LeaderEpoch)
	if p.Below > next.Below || p.LeaderEpoch != next.LeaderEpoch {
		if p.ReleasedMs != next.ReleasedMs {
			next.PreviousMs = next.ReleasedMs
		}
		next.ReleasedMs, next.ExposedMs = p.ReleasedMs, p.ExposedMs
	}
	next.Below, next.LeaderEpoch, next.Upcoming = p.Below, p.LeaderEpoch, slices.Clone(p.Upcoming)
	if v.img.KeepsRemovalRequests() {
		next.RemoveBelow, next.ErasedBelow = p.RemoveBelow, p.ErasedBelow
	}
	return next, err
}
