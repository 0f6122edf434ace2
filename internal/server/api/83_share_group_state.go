package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// shareStateAPI describes one of the keys 83 to 87, with which brokers reach a share coordinator (KIP-932).
func shareStateAPI(op kmsg.Key) API {
	a := API{Key: op.Int16(), EntryBytes: 1024, serve: answer((*Service).shareState)}
	if op == sharestate.Write || op == sharestate.Summarize {
		a.Max, a.Since = 1, []string{"v1 count of finished records (KIP-1226)"}
	}
	if op == sharestate.Write {
		a.Deviations = []string{"Both epochs must be those of the last ReadShareGroupState. A write never lowers the start offset or revives a finished record."}
	}
	return a
}

func (s *Service) shareState(ctx context.Context, r *Request, q kmsg.Request) kmsg.Response {
	group, entries := sharestate.Unpack(q)
	switch {
	case !s.mayCluster(r, kmsg.ACLOperationClusterAction):
		entries = sharestate.Refuse(entries, kerr.ClusterAuthorizationFailed)
	case group == "":
		entries = nil // as in Kafka
	default: // The feature is not checked, so that groups can still be deleted after it was lowered.
		entries = s.ShareStates.Do(ctx, kmsg.Key(q.Key()), group, entries)
	}
	resp := q.ResponseKind()
	sharestate.Pack(resp, group, entries)
	return resp
}
