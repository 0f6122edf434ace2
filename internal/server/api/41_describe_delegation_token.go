package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// DescribeDelegationToken (key 41) lists the tokens that the requester may see, with their HMACs.
func describeDelegationTokenAPI() API {
	return API{Key: 41, At: AtAll, Min: 1, Max: 3, Legacy: 1, Since: []string{"v3 requester (KIP-373)"}, serve: answer((*Service).describeDelegationToken)}
}

func (s *Service) describeDelegationToken(_ context.Context, r *Request, q *kmsg.DescribeDelegationTokenRequest) *kmsg.DescribeDelegationTokenResponse {
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	if resp.ErrorCode = protocol.CodeOf(s.checkTokenRequest(r)); resp.ErrorCode != 0 {
		return resp
	}
	named := map[identity.Principal]bool{}
	for _, o := range q.Owners {
		named[identity.Principal{Type: o.PrincipalType, Name: o.PrincipalName}] = true
	}
	// As in Kafka, the filter matches requesters and renewers as well as owners.
	wanted := func(p identity.Principal) bool { return q.Owners == nil || named[p] }
	secret := s.Cluster.Config().DelegationTokenSecret()
	for t := range s.Cluster.Image().DelegationTokens() {
		if (wanted(t.Owner) || wanted(t.Requester) || slices.ContainsFunc(t.Renewers, wanted)) && s.maySeeToken(r, t) {
			resp.TokenDetails = append(resp.TokenDetails, tokenDetail(t, secret))
		}
	}
	return resp
}

func (s *Service) maySeeToken(r *Request, t *metadata.DelegationToken) bool {
	return t.Involves(r.Peer.Principal) ||
		s.mayQuietly(r, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeDelegationToken, t.ID) ||
		s.mayQuietly(r, kmsg.ACLOperationDescribeTokens, kmsg.ACLResourceTypeUser, t.Owner.String())
}

func tokenDetail(t *metadata.DelegationToken, secret string) kmsg.DescribeDelegationTokenResponseTokenDetail {
	d := kmsg.DescribeDelegationTokenResponseTokenDetail{
		TokenID: t.ID, HMAC: t.HMAC(secret), PrincipalType: t.Owner.Type, PrincipalName: t.Owner.Name,
		TokenRequesterPrincipalType: t.Requester.Type, TokenRequesterPrincipalName: t.Requester.Name,
		IssueTimestamp: t.IssueTime, ExpiryTimestamp: t.ExpiryTime, MaxTimestamp: t.MaxTime,
	}
	for _, p := range t.Renewers {
		d.Renewers = append(d.Renewers, kmsg.DescribeDelegationTokenResponseTokenDetailRenewer{PrincipalType: p.Type, PrincipalName: p.Name})
	}
	return d
}
