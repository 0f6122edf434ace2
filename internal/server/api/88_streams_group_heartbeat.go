package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
	"github.com/kbroker/kbroker/protocol"
)

// StreamsGroupHeartbeat (key 88) joins a streams group, keeps the membership alive, and returns the tasks (KIP-1071).
func streamsGroupHeartbeatAPI() API {
	return API{
		Key: 88, Min: 0, Max: 1,
		Since:      []string{"v1 acceptable recovery lag, status for missing client tags"},
		Deviations: []string{"The assignment is repeated to a member that reports other tasks, because it may have missed an answer."},
		serve:      answer((*Service).streamsGroupHeartbeat),
	}
}

func (s *Service) streamsGroupHeartbeat(ctx context.Context, r *Request, q *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	refuse := func(err *kerr.Error) *kmsg.StreamsGroupHeartbeatResponse {
		resp := streams.NewResponse()
		resp.ErrorCode = err.Code
		return resp
	}
	switch {
	case !s.mayGroup(r, kmsg.ACLOperationRead, q.Group):
		return refuse(kerr.GroupAuthorizationFailed)
	case !s.mayDescribeTopics(r, streams.Topics(q.Topology)):
		return refuse(kerr.TopicAuthorizationFailed)
	}
	a := s.Groups.StreamsGroupHeartbeat(ctx, r.Caller(), q)
	for i := range a.Response.Status {
		if status := &a.Response.Status[i]; status.StatusCode == streams.MissingInternalTopics {
			status.StatusDetail += s.createStreamsTopics(ctx, r, a.Create)
		}
	}
	return a.Response
}

// createStreamsTopics creates internal topics with the member's rights. It returns a text about the first
// failure, which the client logs.
func (s *Service) createStreamsTopics(ctx context.Context, r *Request, topics []kmsg.CreateTopicsRequestTopic) string {
	for _, t := range topics {
		if err := CheckAutomaticCreation(s.Cluster.Image(), t.Topic); err != nil {
			return "; " + *protocol.MessageOf(err)
		}
	}
	allowed, refused := s.checkCreations(r, topics)
	if len(refused) > 0 {
		asked := &kmsg.CreateTopicsRequest{Version: createTopicsAPI().Max, Topics: slices.DeleteFunc(slices.Clone(topics), isAmong(allowed))}
		s.auditCreation(r.Caller(), asked, &kmsg.CreateTopicsResponse{Topics: refused})
	}
	for i, err := range s.createTopics(ctx, r.Caller(), allowed) {
		if err != nil && !errors.Is(err, errCreationPending) {
			return explainCreation(allowed[i].Topic, err)
		}
	}
	if len(refused) > 0 {
		return explainCreation(refused[0].Topic, CreationError(&refused[0]))
	}
	return ""
}

func isAmong(topics []kmsg.CreateTopicsRequestTopic) func(kmsg.CreateTopicsRequestTopic) bool {
	names := make(map[string]bool, len(topics))
	for i := range topics {
		names[topics[i].Topic] = true
	}
	return func(t kmsg.CreateTopicsRequestTopic) bool { return names[t.Topic] }
}

func explainCreation(topic string, err error) string {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Sprintf("; Unauthorized to CREATE on topics %s.", topic)
	}
	return fmt.Sprintf("; %s cannot be created: %s: %s", topic, kerr.TypedErrorForCode(protocol.CodeOf(err)).Message, *protocol.MessageOf(err))
}
