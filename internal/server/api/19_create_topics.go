package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

// CreateTopics (key 19) is forwarded to the controller. The response waits until this broker knows the new topics and has
// created its logs of them.
func createTopicsAPI() API {
	return API{
		Key: 19, EntryBytes: controllerEntryBytes, At: AtAll, Weight: topicChangeWeight, Min: 0, Max: 7,
		Since:      []string{"v1 validate only", "v4 -1 for the default number of partitions and replicas (KIP-464)", "v5 configs of the new topic (KIP-525)", "v7 topic ids (KIP-516)"},
		Deviations: []string{"Versions 0 and 1 are served although Apache Kafka 4 has dropped them."},
		serve:      answer((*Service).createTopicsRequest),
	}
}

func (s *Service) createTopicsRequest(ctx context.Context, r *Request, q *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
	allowed, refused := s.checkCreations(r, q.Topics)
	resp := kmsg.NewPtrCreateTopicsResponse()
	if len(allowed) > 0 {
		ask := *q
		ask.Topics = allowed
		began := time.Now()
		got, err := forward[*kmsg.CreateTopicsResponse](ctx, s, r, &ask)
		if err != nil {
			resp.Topics = refuseCreations(resp.Topics, allowed, err)
		} else {
			resp = got
			s.hideConfigs(r, resp)
			if !q.ValidateOnly && slices.ContainsFunc(got.Topics, wasCreated) {
				s.awaitLogs(ctx, began, q.TimeoutMillis)
			}
		}
	}
	resp.Topics = append(resp.Topics, refused...)
	return resp
}

// checkCreations returns the topics that may go to the controller, and the answers for the others.
func (s *Service) checkCreations(r *Request, topics []kmsg.CreateTopicsRequestTopic) (allowed []kmsg.CreateTopicsRequestTopic, refused []kmsg.CreateTopicsResponseTopic) {
	all := s.mayClusterQuietly(r, kmsg.ACLOperationCreate)
	var denied []kmsg.CreateTopicsRequestTopic
	for i, t := range topics {
		if !all && !s.mayTopic(r, kmsg.ACLOperationCreate, t.Topic) {
			denied = append(denied, t)
		} else if err := s.checkOwnKeys(t.Configs); err != nil {
			refused = refuseCreations(refused, topics[i:i+1], err)
		} else {
			allowed = append(allowed, t)
		}
	}
	return allowed, refuseCreations(refused, denied, kafkaError(kerr.TopicAuthorizationFailed, "Authorization failed."))
}

func wasCreated(t kmsg.CreateTopicsResponseTopic) bool { return t.ErrorCode == 0 }

// awaitLogs lets a client write to its new partitions without retries. They exist either way, so the wait ends before the
// request's timeout, unless that is very short.
func (s *Service) awaitLogs(ctx context.Context, began time.Time, timeoutMillis int32) {
	if s.Data != nil {
		limit := max(creationTimeout, time.Duration(timeoutMillis)*time.Millisecond*9/10)
		s.Data.AwaitLogs(ctx, limit-time.Since(began))
	}
}

func refuseCreations(to []kmsg.CreateTopicsResponseTopic, topics []kmsg.CreateTopicsRequestTopic, err error) []kmsg.CreateTopicsResponseTopic {
	for i := range topics {
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic, t.ErrorCode, t.ErrorMessage = topics[i].Topic, protocol.CodeOf(err), protocol.MessageOf(err)
		t.NumPartitions, t.ReplicationFactor, t.Configs = -1, -1, []kmsg.CreateTopicsResponseTopicConfig{}
		to = append(to, t)
	}
	return to
}

// hideConfigs removes the configs of new topics from the response if the caller may not describe them.
func (s *Service) hideConfigs(r *Request, resp *kmsg.CreateTopicsResponse) {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.ErrorCode == 0 && !s.mayQuietly(r, kmsg.ACLOperationDescribeConfigs, kmsg.ACLResourceTypeTopic, t.Topic) {
			t.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
			t.NumPartitions, t.ReplicationFactor, t.Configs = -1, -1, []kmsg.CreateTopicsResponseTopicConfig{}
		}
	}
}
