package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/security/auditlog"
)

// audited returns a handler that records the request in the audit log before it replies. NewTable applies it, so it holds
// on every listener and inside an Envelope, and other APIs pay nothing.
func audited(serve serveFunc) serveFunc {
	return func(s *Service, ctx context.Context, r *Request, reply func(Reply)) {
		serve(s, ctx, r, func(out Reply) {
			if out.Message != nil || r.tooLarge != nil { // otherwise the request was malformed, and nothing has happened
				s.Audit.RecordRequest(r.Caller(), r.envelope != nil, r.Body, out.Message)
			}
			reply(out)
		})
	}
}

// auditCreation records topics that are created as a side effect of another request. It leaves out those that exist, because
// many clients ask for a new topic at once.
func (s *Service) auditCreation(who Caller, q *kmsg.CreateTopicsRequest, resp kmsg.Response) {
	if !s.Audit.Enabled(auditlog.Change) {
		return
	}
	if who.Principal == (identity.Principal{}) { // the broker acts in its own name
		who.Principal = identity.Principal{Type: "Broker", Name: fmt.Sprint(s.Cluster.Config().Node.ID)}
	}
	asked := *q
	if created, ok := resp.(*kmsg.CreateTopicsResponse); ok {
		exists := map[string]bool{}
		for _, t := range created.Topics {
			exists[t.Topic] = t.ErrorCode == kerr.TopicAlreadyExists.Code
		}
		asked.Topics = slices.DeleteFunc(slices.Clone(q.Topics), func(t kmsg.CreateTopicsRequestTopic) bool { return exists[t.Topic] })
	} else {
		resp = nil
	}
	s.Audit.RecordRequest(who, false, &asked, resp)
}
