package leadercheck

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	// fetchVersion is the first version whose errors name the current leader (KIP-951).
	fetchVersion = 16
	// alterPartitionVersion is the version that brokers use for real ISR changes.
	alterPartitionVersion = 3
)

// claim states that this broker leads a partition in a leader epoch.
type claim struct {
	model.PartitionID
	epoch int32
}

// verdicts holds true for a confirmed claim and false for a refuted one. A partition is missing if the witness could not tell.
type verdicts map[model.PartitionID]bool

// claimsOf returns one claim per partition, sorted, with the latest epoch among its checks.
func claimsOf(checks []*check) []claim {
	claims := make([]claim, len(checks))
	for i, k := range checks {
		claims[i] = claim{k.partition, k.epoch}
	}
	slices.SortFunc(claims, func(a, b claim) int { return cmp.Or(a.Compare(b.PartitionID), cmp.Compare(b.epoch, a.epoch)) })
	return slices.CompactFunc(claims, func(a, b claim) bool { return a.PartitionID == b.PartitionID })
}

func claimedEpoch(claims []claim, p model.PartitionID) int32 {
	if i, found := slices.BinarySearchFunc(claims, p, claim.Compare); found {
		return claims[i].epoch
	}
	return model.NoEpoch
}

// probeReplica sends a follower's Fetch in the claimed epoch. The other broker does not lead in that epoch, so it reads nothing. Its
// error shows whether it knows an earlier epoch, the same one or a later one.
func (c *Checker) probeReplica(ctx context.Context, peer Peer, claims []claim) verdicts {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionEpoch = fetchVersion, -1
	req.ReplicaState.ID, req.ReplicaState.Epoch = c.o.NodeID, c.o.BrokerEpoch()
	for i, cl := range claims {
		if i == 0 || claims[i-1].Topic != cl.Topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{TopicID: cl.Topic})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch = cl.Partition, cl.epoch
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	answer, err := peer.Do(ctx, req)
	resp, ok := answer.(*kmsg.FetchResponse)
	if err != nil || !ok {
		return nil
	}
	out := verdicts{}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			switch id, known := (model.PartitionID{Topic: t.TopicID, Partition: p.Partition}), p.CurrentLeader.LeaderEpoch; {
			case p.ErrorCode == kerr.UnknownLeaderEpoch.Code:
				out[id] = true
			case p.ErrorCode == kerr.FencedLeaderEpoch.Code:
				out[id] = false
			case p.ErrorCode == kerr.NotLeaderForPartition.Code && known >= 0:
				// The code alone proves nothing: a broker that no longer hosts the replica returns it in every epoch.
				out[id] = known <= claimedEpoch(claims, id)
			}
		}
	}
	return out
}

// probeController sends an AlterPartition with a partition epoch that is always stale, so it changes nothing. The controller checks the
// leader and its epoch first. INVALID_UPDATE_VERSION therefore confirms both.
func (c *Checker) probeController(ctx context.Context, claims []claim) verdicts {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = alterPartitionVersion, c.o.NodeID, c.o.BrokerEpoch()
	for i, cl := range claims {
		if i == 0 || claims[i-1].Topic != cl.Topic {
			req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: cl.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.AlterPartitionRequestTopicPartition{Partition: cl.Partition, LeaderEpoch: cl.epoch, PartitionEpoch: -1})
	}
	answer, err := c.o.Controller(ctx, req)
	resp, ok := answer.(*kmsg.AlterPartitionResponse)
	if err != nil || !ok {
		return nil
	}
	out := verdicts{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			switch id := (model.PartitionID{Topic: t.TopidID, Partition: p.Partition}); p.ErrorCode {
			case kerr.InvalidUpdateVersion.Code:
				out[id] = true
			case kerr.FencedLeaderEpoch.Code, kerr.UnknownTopicID.Code:
				out[id] = false
			}
		}
	}
	return out
}

// Confirms reports whether a request is the question of a check, and an error code is the answer that a leader hopes for.
func Confirms(request kmsg.Request, code int16) bool {
	switch r := request.(type) {
	case *kmsg.FetchRequest: // A follower that replicates waits for records, or has a session.
		isProbe := r.Version == fetchVersion && r.ReplicaState.ID >= 0 && r.MaxWaitMillis == 0 && r.SessionEpoch == -1
		return isProbe && (code == kerr.NotLeaderForPartition.Code || code == kerr.UnknownLeaderEpoch.Code)
	case *kmsg.AlterPartitionRequest:
		isProbe := len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 && r.Topics[0].Partitions[0].PartitionEpoch == -1
		return isProbe && code == kerr.InvalidUpdateVersion.Code
	}
	return false
}
