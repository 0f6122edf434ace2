package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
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
	refusal := cmp.Or(s.requireCluster(r, kmsg.ACLOperationAlter), s.checkLockout(r, q))
	resp, err := forwardUnless[*kmsg.AlterUserSCRAMCredentialsResponse](ctx, s, r, q, refusal)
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

// checkLockout keeps the only super user with a password from deleting it, since nobody might be left to set it again. That holds for
// each of its mechanisms, because a listener may offer only one, and tools delete them one by one.
func (s *Service) checkLockout(r *Request, q *kmsg.AlterUserSCRAMCredentialsRequest) error {
	caller := r.Caller().Principal
	if !slices.ContainsFunc(q.Deletions, func(d kmsg.AlterUserSCRAMCredentialsRequestDeletion) bool { return identity.User(d.Name) == caller }) {
		return nil
	}
	settings, img := s.Cluster.Config().Authorization, s.Cluster.Image()
	withPassword := slices.DeleteFunc(config.SplitSuperUsers(settings.SuperUsers), func(principal string) bool {
		name, isUser := strings.CutPrefix(principal, "User:")
		return !isUser || len(img.SCRAMUser(name)) == 0
	})
	if settings.Class == "" || !slices.Equal(slices.Compact(withPassword), []string{caller.String()}) {
		return nil
	}
	return kafkaError(kerr.PolicyViolation, "%s is the only super user with a SCRAM password, so it cannot delete its own. "+
		"Let another user do that, or change the password instead", caller)
}
