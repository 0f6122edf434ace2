package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/share"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/protocol"
)

// FindCoordinator (key 10) returns the coordinator of a group or a transactional id. It creates the coordinator's internal
// topic if that is missing.
func findCoordinatorAPI() API {
	return API{
		Key: 10, Min: 0, Max: 6,
		Since: []string{"v1 coordinators of transactions", "v4 many keys at once (KIP-699)", "v5 retriable transaction errors (KIP-890)", "v6 share groups (KIP-932)"},
		Deviations: []string{
			"The response waits up to half a second while the internal topic is created. Apache Kafka returns COORDINATOR_NOT_AVAILABLE at once, and the client retries.",
			"A cluster that is configured as one node creates it with one replica and adds replicas as brokers join ([internal topics](../internals/internal-topics.md)).",
		},
		serve: answer((*Service).findCoordinator),
	}
}

// The key types of FindCoordinator.
const (
	coordinatorOfGroup       = 0
	coordinatorOfTransaction = 1
	coordinatorOfShareState  = 2
)

func (s *Service) findCoordinator(ctx context.Context, r *Request, q *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	resp.NodeID, resp.Port = model.NoLeader, -1
	var created []error // All keys need the same topic, so the request makes one attempt.
	create := func(topic string) error {
		if created == nil {
			// The broker creates the topic in its own name, because the client needs no right to create it.
			created = s.createTopics(ctx, Caller{Broker: -1}, []kmsg.CreateTopicsRequestTopic{NewTopic(s.Cluster.Config(), topic)})
		}
		return created[0]
	}
	if r.Version < 4 {
		c := s.coordinator(r, q.CoordinatorType, q.CoordinatorKey, create)
		resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
		if c.ErrorCode == 0 {
			resp.ErrorMessage = text("NONE") // Apache Kafka sends this text on success
		}
		return resp
	}
	for _, key := range q.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, s.coordinator(r, q.CoordinatorType, key, create))
	}
	return resp
}

func (s *Service) coordinator(r *Request, kind int8, key string, create func(topic string) error) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port, c.ErrorMessage = key, model.NoLeader, -1, text("")
	e, err := s.findCoordinatorOf(r, kind, key, create)
	if err != nil {
		c.ErrorCode, c.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
		return c
	}
	c.NodeID, c.Host, c.Port = e.id, e.host, e.port
	return c
}

func (s *Service) findCoordinatorOf(r *Request, kind int8, key string, create func(topic string) error) (endpoint, error) {
	var topic string
	var partitionFor func(string) int32
	switch kind {
	case coordinatorOfGroup:
		if !s.mayGroup(r, kmsg.ACLOperationDescribe, key) {
			return endpoint{}, kerr.GroupAuthorizationFailed
		}
		topic, partitionFor = model.GroupMetadataTopic, s.Groups.PartitionFor
	case coordinatorOfTransaction:
		if !s.may(r, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTransactionalId, key) {
			return endpoint{}, kerr.TransactionalIDAuthorizationFailed
		}
		topic, partitionFor = model.TransactionStateTopic, s.Transactions.PartitionFor
	case coordinatorOfShareState:
		parsed, err := sharestate.ParseKey(key)
		switch {
		case r.Version < 6:
			return endpoint{}, kafkaError(kerr.InvalidRequest, "share coordinators need version 6")
		case !s.mayCluster(r, kmsg.ACLOperationClusterAction):
			return endpoint{}, kerr.ClusterAuthorizationFailed
		case err != nil:
			return endpoint{}, err
		case !s.servesShareGroups():
			return endpoint{}, kafkaError(kerr.CoordinatorNotAvailable, "%s", *protocol.MessageOf(errNoShareGroups))
		}
		topic, partitionFor = model.ShareGroupStateTopic, func(string) int32 { return share.PartitionFor(s.Cluster.Image(), parsed) }
	default:
		return endpoint{}, fmt.Errorf("there are no coordinators of type %d: %w", kind, kerr.InvalidRequest)
	}
	if s.Cluster.Image().Topic(topic) == nil {
		if err := create(topic); err != nil && !errors.Is(err, errCreationPending) {
			return endpoint{}, kafkaError(kerr.CoordinatorNotAvailable, "%s cannot be created: %v", topic, err)
		}
	}
	img := s.Cluster.Image()
	tp := model.TopicPartition{Topic: topic, Partition: partitionFor(key)}
	p := img.Partition(tp)
	if p == nil {
		return endpoint{}, fmt.Errorf("%s is not there yet: %w", tp, kerr.CoordinatorNotAvailable)
	}
	e, ok := endpointOf(img, p.Leader, r.Peer.Listener)
	if !ok {
		s.limitedLog.Warn("a client finds no coordinator: the partition has no leader that is reachable by its listener",
			zap.Stringer("partition", tp), zap.Int32("leader", p.Leader), zap.String("listener", r.Peer.Listener))
		return endpoint{}, fmt.Errorf("%s has no leader that is reachable by listener %s: %w", tp, r.Peer.Listener, kerr.CoordinatorNotAvailable)
	}
	return e, nil
}
