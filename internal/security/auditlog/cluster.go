package auditlog

import (
	"crypto/sha256"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// This file describes the requests about permissions, credentials, quotas and nodes.

func (c *changes) addACL(acl *kmsg.CreateACLsRequestCreation, r result) {
	operation := acl.Operation.String()
	if kmsg.ACLOperationUnknown.String() == operation { // newer than kmsg's names
		operation = fmt.Sprint(int(acl.Operation))
	}
	c.add("acl", acl.ResourceType.String()+":"+acl.ResourcePatternType.String()+":"+acl.ResourceName, Details{
		"principal": acl.Principal, "host": acl.Host, "operation": operation, "permission": acl.PermissionType.String(),
	}, r)
}

func (c *changes) createACLs(q *kmsg.CreateACLsRequest, r *kmsg.CreateACLsResponse) {
	for i := range q.Creations {
		res := noResult
		if i < len(r.Results) {
			res = result{r.Results[i].ErrorCode, r.Results[i].ErrorMessage}
		}
		c.addACL(&q.Creations[i], res)
	}
}

// deleteACLs records each ACL that was deleted, and each filter that has failed.
func (c *changes) deleteACLs(q *kmsg.DeleteACLsRequest, r *kmsg.DeleteACLsResponse) {
	for i, f := range q.Filters {
		res := kmsg.DeleteACLsResponseResult{ErrorCode: noResult.code, ErrorMessage: noResult.message}
		if i < len(r.Results) {
			res = r.Results[i]
		}
		if res.ErrorCode != 0 {
			c.addACL(&kmsg.CreateACLsRequestCreation{
				ResourceType: f.ResourceType, ResourceName: orEmpty(f.ResourceName), ResourcePatternType: f.ResourcePatternType,
				Principal: orEmpty(f.Principal), Host: orEmpty(f.Host), Operation: f.Operation, PermissionType: f.PermissionType,
			}, result{res.ErrorCode, res.ErrorMessage})
		}
		for _, m := range res.MatchingACLs {
			c.addACL(&kmsg.CreateACLsRequestCreation{
				ResourceType: m.ResourceType, ResourceName: m.ResourceName, ResourcePatternType: m.ResourcePatternType,
				Principal: m.Principal, Host: m.Host, Operation: m.Operation, PermissionType: m.PermissionType,
			}, result{m.ErrorCode, m.ErrorMessage})
		}
	}
}

// quotaEntity returns a text such as client-id=<default>,user=alice.
func quotaEntity[E kmsg.AlterClientQuotasRequestEntryEntity | kmsg.AlterClientQuotasResponseEntryEntity](entity []E) string {
	var parts []string
	for _, e := range entity {
		part, name := kmsg.AlterClientQuotasRequestEntryEntity(e), "<default>"
		if part.Name != nil {
			name = *part.Name
		}
		parts = append(parts, part.Type+"="+name)
	}
	lists.Sort(parts)
	return strings.Join(parts, ",")
}

func (c *changes) alterQuotas(q *kmsg.AlterClientQuotasRequest, r *kmsg.AlterClientQuotasResponse) {
	if q.ValidateOnly {
		return
	}
	found := results[string]{}
	for _, e := range r.Entries {
		found.put(quotaEntity(e.Entity), e.ErrorCode, e.ErrorMessage)
	}
	for _, e := range q.Entries {
		entity, values := quotaEntity(e.Entity), Details{}
		for _, op := range e.Ops {
			values[op.Key] = strconv.FormatFloat(op.Value, 'f', -1, 64) // JSON has no number for NaN
			if op.Remove {
				values[op.Key] = nil
			}
		}
		c.add("quota", entity, values, found.take(entity))
	}
}

func (c *changes) alterCredentials(q *kmsg.AlterUserSCRAMCredentialsRequest, r *kmsg.AlterUserSCRAMCredentialsResponse) {
	found := results[string]{}
	for _, u := range r.Results {
		found.put(u.User, u.ErrorCode, u.ErrorMessage)
	}
	for _, u := range q.Deletions {
		c.add("user", u.Name, Details{"delete": scram.Mechanism(u.Mechanism).String()}, found.take(u.Name))
	}
	for _, u := range q.Upsertions {
		c.add("user", u.Name, Details{"set": scram.Mechanism(u.Mechanism).String(), "iterations": u.Iterations}, found.take(u.Name))
	}
}

// fingerprint names a delegation token by its HMAC, which is its password and all that a renewal or an expiry carries.
func fingerprint(hmac []byte) string {
	if len(hmac) == 0 {
		return ""
	}
	sum := sha256.Sum256(hmac)
	return fmt.Sprintf("sha256:%x", sum[:8])
}

func (c *changes) createToken(q *kmsg.CreateDelegationTokenRequest, r *kmsg.CreateDelegationTokenResponse) {
	renewers := []string{}
	for _, p := range q.Renewers {
		renewers = append(renewers, p.PrincipalType+":"+p.PrincipalName)
	}
	c.add("delegation_token", fingerprint(r.HMAC), Details{
		"id": r.TokenID, "owner": c.event.Caller.TokenOwner(q.OwnerPrincipalType, q.OwnerPrincipalName).String(),
		"renewers": renewers, "expires_ms": r.ExpiryTimestamp,
	}, result{code: r.ErrorCode})
}

func (c *changes) renewToken(q *kmsg.RenewDelegationTokenRequest, r *kmsg.RenewDelegationTokenResponse) {
	c.add("delegation_token", fingerprint(q.HMAC), Details{"expires_ms": r.ExpiryTimestamp}, result{code: r.ErrorCode})
}

func (c *changes) expireToken(q *kmsg.ExpireDelegationTokenRequest, r *kmsg.ExpireDelegationTokenResponse) {
	c.add("delegation_token", fingerprint(q.HMAC), Details{"expires_ms": r.ExpiryTimestamp}, result{code: r.ErrorCode})
}

func (c *changes) updateFeatures(q *kmsg.UpdateFeaturesRequest, r *kmsg.UpdateFeaturesResponse) {
	if q.ValidateOnly {
		return
	}
	found := map[string]result{} // version 2 has no results, because all updates succeed or fail together
	for _, f := range r.Results {
		found[f.Feature] = result{f.ErrorCode, f.ErrorMessage}
	}
	for _, f := range q.FeatureUpdates {
		c.add("feature", f.Feature, Details{"level": f.MaxVersionLevel}, result{r.ErrorCode, r.ErrorMessage}.or(found[f.Feature]))
	}
}

func (c *changes) registerBroker(q *kmsg.BrokerRegistrationRequest, r *kmsg.BrokerRegistrationResponse) {
	listeners := Details{}
	for _, l := range q.Listeners {
		listeners[l.Name] = net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
	}
	c.add("broker", fmt.Sprint(q.BrokerID), Details{"listeners": listeners, "epoch": r.BrokerEpoch}, result{code: r.ErrorCode})
}

func (c *changes) unregisterBroker(q *kmsg.UnregisterBrokerRequest, r *kmsg.UnregisterBrokerResponse) {
	c.add("broker", fmt.Sprint(q.BrokerID), nil, result{r.ErrorCode, r.ErrorMessage})
}

func (c *changes) unregisterController(q *kmsg.UnregisterControllerRequest, r *kmsg.UnregisterControllerResponse) {
	c.add("controller", fmt.Sprint(q.ControllerID), nil, result{r.ErrorCode, r.ErrorMessage})
}

func (c *changes) addVoter(q *kmsg.AddRaftVoterRequest, r *kmsg.AddRaftVoterResponse) {
	d := Details{"directory_id": model.UUID(q.VoterDirectoryID).String()}
	c.add("controller", fmt.Sprint(q.VoterID), d, result{r.ErrorCode, r.ErrorMessage})
}

func (c *changes) removeVoter(q *kmsg.RemoveRaftVoterRequest, r *kmsg.RemoveRaftVoterResponse) {
	d := Details{"directory_id": model.UUID(q.VoterDirectoryID).String()}
	c.add("controller", fmt.Sprint(q.VoterID), d, result{r.ErrorCode, r.ErrorMessage})
}
