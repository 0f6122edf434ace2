package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol"
)

// AlterUserScramCredentials (key 51) sets and deletes SCRAM credentials (KIP-554). The controller decides.
func alterUserSCRAMCredentialsAPI() API {
	return API{
		Key: 51, EntryBytes: controllerEntryBytes, At: AtAll, Min: 0, Max: 0, Deviations: []string{"A name and a salt have at most 1024 bytes each."},
		serve: answer((*Service).alterUserSCRAMCredentials),
	}
}

func (s *Service) alterUserSCRAMCredentials(ctx context.Context, r *Request, q *kmsg.AlterUserSCRAMCredentialsRequest) *kmsg.AlterUserSCRAMCredentialsResponse {
	resp, err := forwardUnless[*kmsg.AlterUserSCRAMCredentialsResponse](ctx, s, r, q, s.checkSecurityChange(r, kmsg.ACLOperationAlter, "SCRAM credentials"))
	if err == nil {
		return resp
	}
	var users []string
	for i := range q.Deletions {
		users = append(users, q.Deletions[i].Name)
	}
	for i := range q.Upsertions {
		users = append(users, q.Upsertions[i].Name)
	}
	lists.Sort(users)
	resp = kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	code, message := protocol.CodeOf(err), protocol.MessageOf(err)
	for _, user := range slices.Compact(users) {
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code, ErrorMessage: message})
	}
	return resp
}
