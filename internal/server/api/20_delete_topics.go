package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// DeleteTopics (key 20) is forwarded to the controller.
func deleteTopicsAPI() API {
	return API{
		Key: 20, EntryBytes: controllerEntryBytes, At: AtAll, Weight: topicChangeWeight, Min: 0, Max: 6,
		Since:      []string{"v5 error messages (KIP-599)", "v6 topics by id (KIP-516)"},
		Deviations: []string{"Version 0 is served although Apache Kafka 4 has dropped it."},
		serve:      answer((*Service).deleteTopics),
	}
}

func (s *Service) deleteTopics(ctx context.Context, r *Request, q *kmsg.DeleteTopicsRequest) *kmsg.DeleteTopicsResponse {
	ask := *q
	var denied []kmsg.DeleteTopicsResponseTopic
	if !s.mayClusterQuietly(r, kmsg.ACLOperationDelete) {
		refused := func(t kmsg.DeleteTopicsRequestTopic) bool {
			name, err := s.authorizeDeletion(r, t)
			if err != nil {
				denied = append(denied, refuseDeletion(name, t.TopicID, err))
			}
			return err != nil
		}
		ask.Topics = slices.DeleteFunc(ask.Topics, refused)
		ask.TopicNames = slices.DeleteFunc(ask.TopicNames, func(name string) bool { return refused(kmsg.DeleteTopicsRequestTopic{Topic: &name}) })
	}
	resp := kmsg.NewPtrDeleteTopicsResponse()
	if len(ask.TopicNames)+len(ask.Topics) > 0 {
		got, err := forward[*kmsg.DeleteTopicsResponse](ctx, s, r, &ask)
		if err == nil {
			resp = got
		} else {
			resp.Topics = refuseDeletions(&ask, err)
		}
	}
	resp.Topics = append(resp.Topics, denied...)
	return resp
}

// authorizeDeletion returns an error unless a topic may go to the controller, and the name that the refusal may reveal.
// An unknown id stops here: the controller's image may be newer and have it.
func (s *Service) authorizeDeletion(r *Request, t kmsg.DeleteTopicsRequestTopic) (name *string, err error) {
	img, byID := s.Cluster.Image(), t.TopicID != [16]byte{}
	switch {
	case byID == (t.Topic != nil):
		return nil, nil // the controller refuses an entry with both name and id, or with neither
	case byID:
		return s.authorizeDeletionByID(r, img.TopicByID(t.TopicID))
	case !s.mayTopic(r, kmsg.ACLOperationDescribe, *t.Topic):
		return t.Topic, kerr.TopicAuthorizationFailed
	case s.mayTopic(r, kmsg.ACLOperationDelete, *t.Topic):
		return nil, nil
	case img.Topic(*t.Topic) == nil:
		return t.Topic, kerr.UnknownTopicOrPartition
	}
	return t.Topic, kerr.TopicAuthorizationFailed
}

func (s *Service) authorizeDeletionByID(r *Request, t *metadata.Topic) (name *string, err error) {
	switch {
	case t == nil:
		return nil, kerr.UnknownTopicID
	case s.mayTopic(r, kmsg.ACLOperationDelete, t.Name):
		return nil, nil
	case s.maySeeTopic(r, t.Name):
		name = &t.Name
	}
	return name, kerr.TopicAuthorizationFailed
}

func refuseDeletions(q *kmsg.DeleteTopicsRequest, err error) []kmsg.DeleteTopicsResponseTopic {
	var out []kmsg.DeleteTopicsResponseTopic
	for _, name := range q.TopicNames {
		out = append(out, refuseDeletion(&name, [16]byte{}, err))
	}
	for _, t := range q.Topics {
		out = append(out, refuseDeletion(t.Topic, t.TopicID, err))
	}
	return out
}

func refuseDeletion(name *string, id [16]byte, err error) kmsg.DeleteTopicsResponseTopic {
	t := kmsg.NewDeleteTopicsResponseTopic()
	t.Topic, t.TopicID, t.ErrorCode, t.ErrorMessage = name, id, protocol.CodeOf(err), protocol.MessageOf(err)
	return t
}
