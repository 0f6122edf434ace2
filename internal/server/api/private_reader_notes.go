package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// NoteReaders (private) stores what brokers know about the readers of compacted partitions.
func noteReadersAPI() API {
	return API{Key: private.KeyNoteReaders, At: AtControllers, serve: answer((*Service).noteReaders)}
}

func (s *Service) noteReaders(ctx context.Context, r *Request, _ *private.NoteReadersRequest) *private.NoteReadersResponse {
	resp, err := forwardIfAllowed[*private.NoteReadersResponse](ctx, s, r, kmsg.ACLOperationClusterAction)
	if err != nil {
		return &private.NoteReadersResponse{ErrorCode: protocol.CodeOf(err)}
	}
	return resp
}

// AcknowledgeMisses (private) ends reports of missed tombstones.
func acknowledgeMissesAPI() API {
	return API{Key: private.KeyAcknowledgeMisses, At: AtBrokers, serve: answer((*Service).acknowledgeMisses)}
}

// acknowledgeMisses needs the permission with which the topic could be made to ignore the readers.
func (s *Service) acknowledgeMisses(
	ctx context.Context, r *Request, q *private.AcknowledgeMissesRequest,
) (resp *private.AcknowledgeMissesResponse) {
	defer func() {
		details := auditlog.Details{"groups": q.Groups, "clients": q.Clients, "reports": resp.Acknowledged}
		s.Audit.RecordTopicChange(r.Caller(), private.Name(q.Key()), q.Topic, details, resp.ErrorCode, resp.ErrorMessage)
	}()
	if !s.mayTopic(r, kmsg.ACLOperationAlterConfigs, q.Topic) {
		return &private.AcknowledgeMissesResponse{ErrorCode: kerr.TopicAuthorizationFailed.Code}
	}
	groups, clients := lists.Sorted(q.Groups), lists.Sorted(q.Clients)
	n, err := s.Readers.Acknowledge(ctx, q.Topic, func(g *private.Reader) bool {
		names := groups
		if g.Client.IsClient() {
			names = clients
		}
		_, named := slices.BinarySearch(names, g.Who().Name)
		return (named || len(groups)+len(clients) == 0) && s.maySeeReader(r, g)
	})
	return &private.AcknowledgeMissesResponse{ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err), Acknowledged: int32(n)}
}
