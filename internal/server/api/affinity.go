package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Affinity is a set of flags that say what ties a client to this broker. A connection has the flags of all its requests. Requests of
// other brokers have none, because brokers learn of elections from the metadata.
type Affinity uint32

const (
	// NeedsLeader marks requests for replicated partitions and for coordinators, which an election can move.
	NeedsLeader Affinity = 1 << iota
	// NeedsFollowers marks writes to replicated partitions, and transactions.
	NeedsFollowers
	// ServedAlone marks requests for partitions with one replica, and the reads of share groups. The last running node still serves those.
	ServedAlone
	// Consumes marks fetches from replicated partitions. The last running node serves the records that it has, but gets no new ones.
	Consumes
)

// AffinityOf returns the affinity of a request. It does not allocate.
func AffinityOf(img *metadata.Image, req kmsg.Request) (a Affinity) {
	const write = NeedsLeader | NeedsFollowers
	switch q := req.(type) {
	case *kmsg.ProduceRequest:
		for i := range q.Topics {
			a |= topicAffinity(img, q.Topics[i].Topic, q.Topics[i].TopicID, write)
		}
	case *kmsg.FetchRequest:
		if isFromFollower(q) {
			return 0
		}
		for i := range q.Topics {
			a |= topicAffinity(img, q.Topics[i].Topic, q.Topics[i].TopicID, NeedsLeader|Consumes)
		}
	case *kmsg.ShareFetchRequest:
		for i := range q.Topics {
			a |= topicAffinity(img, "", q.Topics[i].TopicID, NeedsLeader|ServedAlone)
		}
	case *kmsg.AddPartitionsToTxnRequest:
		if len(q.Transactions) == 0 { // Only brokers send the other form.
			return write
		}
	case *kmsg.InitProducerIDRequest:
		if q.TransactionalID != nil {
			return write
		}
	case *kmsg.AddOffsetsToTxnRequest, *kmsg.TxnOffsetCommitRequest, *kmsg.EndTxnRequest:
		return write
	case *kmsg.FindCoordinatorRequest, *kmsg.OffsetCommitRequest, *kmsg.OffsetFetchRequest,
		*kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest, *kmsg.HeartbeatRequest,
		*kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ShareGroupHeartbeatRequest, *kmsg.StreamsGroupHeartbeatRequest:
		return NeedsLeader
	}
	return a
}

// SeeksReplaceableLeader reports whether a request writes only to partitions that another in-sync replica could take over, or looks
// for the coordinator of a transaction on such a partition.
func SeeksReplaceableLeader(img *metadata.Image, req kmsg.Request, mayHaveNewLeader func(*metadata.Partition) bool) bool {
	inDoubt := func(t *metadata.Topic, partition int32) bool {
		return t != nil && partition >= 0 && int(partition) < len(t.Partitions) && mayHaveNewLeader(t.Partitions[partition])
	}
	switch q := req.(type) {
	case *kmsg.ProduceRequest:
		for i := range q.Topics {
			t := topicByNameOrID(img, q.Topics[i].Topic, q.Topics[i].TopicID)
			for _, p := range q.Topics[i].Partitions {
				if !inDoubt(t, p.Partition) {
					return false
				}
			}
		}
		return len(q.Topics) > 0
	case *kmsg.FindCoordinatorRequest:
		t := img.Topic(model.TransactionStateTopic)
		if q.CoordinatorType != coordinatorOfTransaction || t == nil || len(t.Partitions) == 0 {
			return false
		}
		replaceable := func(id string) bool {
			return inDoubt(t, coordinator.PartitionFor(id, int32(len(t.Partitions))))
		}
		if q.Version < 4 {
			return replaceable(q.CoordinatorKey)
		}
		return slices.ContainsFunc(q.CoordinatorKeys, replaceable)
	}
	return false
}

// AsksForReplaceableLeader reports whether a request is for the metadata of named topics, one of which may have a new leader.
func AsksForReplaceableLeader(img *metadata.Image, req kmsg.Request, mayHaveNewLeader func(*metadata.Partition) bool) bool {
	q, ok := req.(*kmsg.MetadataRequest)
	return ok && slices.ContainsFunc(q.Topics, func(asked kmsg.MetadataRequestTopic) bool {
		t := img.TopicByID(asked.TopicID)
		if t == nil && asked.Topic != nil {
			t = img.Topic(*asked.Topic)
		}
		return t != nil && slices.ContainsFunc(t.Partitions, mayHaveNewLeader)
	})
}

func isFromFollower(q *kmsg.FetchRequest) bool {
	if q.Version >= 15 {
		return q.ReplicaState.ID >= 0
	}
	return q.ReplicaID >= 0
}

// topicAffinity takes the first partition for the whole topic, as Kafka's tools do for the replication factor.
func topicAffinity(img *metadata.Image, name string, id model.UUID, ifReplicated Affinity) Affinity {
	if t := topicByNameOrID(img, name, id); t != nil && len(t.Partitions) > 0 && len(t.Partitions[0].Replicas) == 1 {
		return ServedAlone
	}
	return ifReplicated
}

func topicByNameOrID(img *metadata.Image, name string, id model.UUID) *metadata.Topic {
	if id.IsZero() {
		return img.Topic(name)
	}
	return img.TopicByID(id)
}
