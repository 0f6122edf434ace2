package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/protocol"
)

// noTimestamp fills the times in the answer to a refused token request.
const noTimestamp = -1

// CreateDelegationToken (key 38) issues a token with which its holder logs in as the owner (KIP-48).
func createDelegationTokenAPI() API {
	return API{
		Key: 38, At: AtAll, Min: 1, Max: 3, Legacy: 1, Since: []string{"v3 tokens for other users (KIP-373)"},
		Deviations: []string{"The owner must be of type User.", "A cluster holds at most 100,000 tokens, each with at most 100 renewers."},
		serve:      answer((*Service).createDelegationToken),
	}
}

func (s *Service) createDelegationToken(ctx context.Context, r *Request, q *kmsg.CreateDelegationTokenRequest) *kmsg.CreateDelegationTokenResponse {
	requester, owner := r.Peer.Principal, r.Caller().TokenOwner(q.OwnerPrincipalType, q.OwnerPrincipalName)
	err := s.checkTokenRequest(r)
	if err == nil && r.Peer.Groups != nil {
		// The response has no field for a message.
		s.limitedLog.Warn("a login with groups cannot create a delegation token, which would escape the ACLs of those groups",
			zap.Stringer("principal", requester))
		err = kerr.DelegationTokenRequestNotAllowed
	}
	if err == nil && owner != requester && !s.may(r, kmsg.ACLOperationCreateTokens, kmsg.ACLResourceTypeUser, owner.String()) {
		err = kerr.DelegationTokenAuthorizationFailed
	}
	resp, err := forwardUnless[*kmsg.CreateDelegationTokenResponse](ctx, s, r, q, err)
	if err == nil {
		return resp
	}
	return &kmsg.CreateDelegationTokenResponse{
		ErrorCode: protocol.CodeOf(err), PrincipalType: owner.Type, PrincipalName: owner.Name,
		TokenRequesterPrincipalType: requester.Type, TokenRequesterPrincipalName: requester.Name,
		IssueTimestamp: noTimestamp, ExpiryTimestamp: noTimestamp, MaxTimestamp: noTimestamp,
	}
}

// checkTokenRequest guards all four token APIs. A token must not be able to create or prolong tokens: it would never end.
func (s *Service) checkTokenRequest(r *Request) error {
	switch {
	case r.Peer.ByToken || r.Peer.Principal.IsAnonymous():
		return kerr.DelegationTokenRequestNotAllowed
	case s.Cluster.Config().DelegationTokenSecret() == "":
		return kerr.DelegationTokenAuthDisabled
	}
	return nil
}
