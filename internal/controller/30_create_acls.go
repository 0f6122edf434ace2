package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/protocol"
)

// maxACLsPerRequest bounds the ACLs that one request creates or deletes. Kafka has the same limit.
const maxACLsPerRequest = 10_000

// createACLs answers CreateAcls (key 30). Creating an ACL that exists succeeds and changes nothing.
func (v *view) createACLs(req *kmsg.CreateACLsRequest) decision {
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	var records []metadata.Record
	created := map[metadata.ACL]bool{}
	for _, c := range req.Creations {
		acl := metadata.ACL{
			ResourceType: c.ResourceType, ResourceName: c.ResourceName, PatternType: c.ResourcePatternType,
			Principal: c.Principal, Host: c.Host, Operation: c.Operation, Permission: c.PermissionType,
		}
		result := kmsg.CreateACLsResponseResult{ErrorMessage: new(string)}
		switch err := authorizer.Validate(&acl); {
		case err != nil:
			result.ErrorCode, result.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
		case created[acl] || v.img.HasACL(acl):
		case len(records) == maxACLsPerRequest:
			return decision{response: authorizer.RefuseCreations(req, refuse(kerr.PolicyViolation, "One request may create at most %d ACLs.", maxACLsPerRequest))}
		default:
			created[acl] = true
			records = append(records, &metadata.ACLRecord{ACL: acl})
		}
		resp.Results = append(resp.Results, result)
	}
	return v.changeACLs("ACLs are created", resp, records)
}

// changeACLs returns the decision to write ACL records, and logs which principal asked for them.
func (v *view) changeACLs(message string, resp kmsg.Response, records []metadata.Record) decision {
	if len(records) > 0 {
		v.log.Info(message, zap.Int("count", len(records)), zap.Stringer("principal", v.who.Principal), zap.String("host", v.who.Host))
	}
	return decision{response: resp, records: records, visible: true}
}
