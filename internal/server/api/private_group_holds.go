package api

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// Readers knows how far the groups of this broker have read compacted topics. See readers.Service.
type Readers interface {
	GroupHolds(ctx context.Context, req *private.GroupHoldsRequest) *private.GroupHoldsResponse
	Describe(ctx context.Context, req *private.DescribeReadersRequest) ([]private.Reader, error)
	Acknowledge(ctx context.Context, topic string, selected func(*private.Reader) bool) (int, error)
}

// GroupHolds (private) lets the leaders of compacted partitions ask coordinators which tombstones their groups need.
func groupHoldsAPI() API {
	return API{Key: private.KeyGroupHolds, At: AtBrokers, serve: answer((*Service).groupHolds)}
}

func (s *Service) groupHolds(ctx context.Context, r *Request, q *private.GroupHoldsRequest) *private.GroupHoldsResponse {
	if !s.mayCluster(r, kmsg.ACLOperationClusterAction) {
		return &private.GroupHoldsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	}
	return s.Readers.GroupHolds(ctx, q)
}

// ReleaseTombstones (private) records which tombstones may be removed. Only brokers send it.
func releaseTombstonesAPI() API {
	return API{Key: private.KeyReleaseTombstones, At: AtControllers, serve: answer((*Service).releaseTombstones)}
}

func (s *Service) releaseTombstones(ctx context.Context, r *Request, _ *private.ReleaseTombstonesRequest) *private.ReleaseTombstonesResponse {
	resp, err := forwardIfAllowed[*private.ReleaseTombstonesResponse](ctx, s, r, kmsg.ACLOperationClusterAction)
	if err != nil {
		return &private.ReleaseTombstonesResponse{ErrorCode: protocol.CodeOf(err)}
	}
	return resp
}

// checkOwnKey refuses to set a config that has a level under Apache Kafka's controllers, which would call a topic's unknown
// and store a broker's without effect. It also gives a bad pattern the same code for brokers as for topics.
func (s *Service) checkOwnKey(key string, value *string) (err error) {
	if strings.HasPrefix(key, "confluent.") {
		return nil // The controllers of Confluent Platform know these, so the controller decides.
	}
	if img := s.Cluster.Image(); !img.Policy().OwnRecords {
		err = img.CheckConfigLevel(key)
	} else if value != nil && (key == metadata.HeldGroupsKey || key == metadata.ResetClientsKey || key == metadata.IgnoredReadersKey) {
		_, err = s.Cluster.Config().StoredTopic(map[string]string{key: *value})
	}
	if err != nil {
		return kafkaError(kerr.InvalidConfig, "%s", *protocol.MessageOf(err))
	}
	return nil
}

func (s *Service) checkOwnKeys(configs []kmsg.CreateTopicsRequestTopicConfig) error {
	for _, c := range configs {
		if err := s.checkOwnKey(c.Name, c.Value); err != nil {
			return err
		}
	}
	return nil
}
