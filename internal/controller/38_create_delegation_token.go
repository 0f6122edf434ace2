package controller

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Every authenticated user may create tokens, so these limits bound what one user can add to the memory of all nodes.
const (
	maxTokens         = 100_000
	maxTokenRenewers  = 100
	maxTokenNameBytes = 4 << 10 // of the owner and all renewers together
)

// createDelegationToken answers CreateDelegationToken (key 38).
func (v *view) createDelegationToken(req *kmsg.CreateDelegationTokenRequest) decision {
	resp := req.ResponseKind().(*kmsg.CreateDelegationTokenResponse)
	t := metadata.DelegationToken{Owner: v.who.TokenOwner(req.OwnerPrincipalType, req.OwnerPrincipalName), Requester: v.who.Principal}
	for _, r := range req.Renewers {
		t.Renewers = append(t.Renewers, identity.Principal{Type: r.PrincipalType, Name: r.PrincipalName})
	}
	resp.PrincipalType, resp.PrincipalName = t.Owner.Type, t.Owner.Name
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = t.Requester.Type, t.Requester.Name
	if err := v.checkNewToken(&t); err != nil {
		resp.ErrorCode, _ = answerOf(err) // the answer has no field for the reason
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = -1, -1, -1
		v.log.Info("refused to create a delegation token", zap.Stringer("by", t.Requester), zap.Error(err))
		return decision{response: resp}
	}
	maxLifetime, renewPeriod := v.cfg.DelegationTokenMillis()
	t.ID, t.IssueTime = v.newID().String(), v.now.UnixMilli()
	t.MaxTime = t.IssueTime + min(periodWithin(req.MaxLifetimeMillis, maxLifetime), math.MaxInt64-t.IssueTime)
	t.ExpiryTime = t.IssueTime + min(renewPeriod, t.MaxTime-t.IssueTime)
	resp.TokenID, resp.HMAC = t.ID, t.HMAC(v.cfg.DelegationTokenSecret())
	resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.IssueTime, t.ExpiryTime, t.MaxTime
	v.log.Info("creating a delegation token", zap.String("id", t.ID), zap.Stringer("owner", t.Owner), zap.Stringer("by", t.Requester))
	return decision{response: resp, records: []metadata.Record{&metadata.DelegationTokenRecord{Token: t}}, visible: true}
}

func (v *view) checkNewToken(t *metadata.DelegationToken) error {
	if err := v.checkTokensEnabled(); err != nil {
		return err
	}
	if v.img.MetadataVersionBelow(metadata.VersionDelegationTokens) && v.img.DelegationTokenCount() == 0 {
		return refuse(kerr.UnsupportedVersion, "delegation tokens need metadata.version 3.6-IV2 or later")
	}
	nameBytes := 0
	for _, p := range append([]identity.Principal{t.Owner}, t.Renewers...) {
		if p.Type != identity.UserType {
			return refuse(kerr.InvalidPrincipalType, "the owner and the renewers must be of type User")
		}
		nameBytes += len(p.Name)
	}
	switch {
	case len(t.Renewers) > maxTokenRenewers || nameBytes > maxTokenNameBytes:
		return refuse(kerr.PolicyViolation, "a token can have at most %d renewers and %d bytes of names", maxTokenRenewers, maxTokenNameBytes)
	case v.img.DelegationTokenCount() >= maxTokens:
		return refuse(kerr.PolicyViolation, "the cluster holds %d tokens, which is the limit: expire those that are unused", maxTokens)
	}
	return nil
}
