package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// aclAPI returns the registration of one of the three ACL APIs, which share their versions.
func aclAPI(key int16, serve serveFunc, deviations ...string) API {
	return API{
		Key: key, EntryBytes: controllerEntryBytes, At: AtAll, Min: 0, Max: 3,
		Since:      []string{"v1 prefixed patterns (KIP-290)", "v3 user resources (KIP-373)"},
		Deviations: append([]string{"Version 0 is served although Apache Kafka 4 has dropped it."}, deviations...),
		serve: func(s *Service, ctx context.Context, r *Request, reply func(Reply)) {
			if hasUnknownEnum(r.Body) {
				reply(Reply{Close: true}) // Apache Kafka treats the request as malformed
				return
			}
			serve(s, ctx, r, reply)
		},
	}
}

// hasUnknownEnum reports whether an ACL request uses the value UNKNOWN, which is 0 in all four enumerations.
func hasUnknownEnum(req kmsg.Request) bool {
	unknown := func(t kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) bool {
		return t == 0 || pattern == 0 || op == 0 || permission == 0
	}
	switch q := req.(type) {
	case *kmsg.DescribeACLsRequest:
		return unknown(q.ResourceType, q.ResourcePatternType, q.Operation, q.PermissionType)
	case *kmsg.CreateACLsRequest:
		return slices.ContainsFunc(q.Creations, func(c kmsg.CreateACLsRequestCreation) bool {
			return unknown(c.ResourceType, c.ResourcePatternType, c.Operation, c.PermissionType)
		})
	case *kmsg.DeleteACLsRequest:
		return slices.ContainsFunc(q.Filters, func(f kmsg.DeleteACLsRequestFilter) bool {
			return unknown(f.ResourceType, f.ResourcePatternType, f.Operation, f.PermissionType)
		})
	}
	return false
}

// forwardACLChange forwards CreateAcls or DeleteAcls, if the cluster has access control and the caller may alter it.
func forwardACLChange[R kmsg.Response](ctx context.Context, s *Service, r *Request) (resp R, err error) {
	if !s.Authorizer.Enabled() {
		return resp, kafkaError(kerr.SecurityDisabled, "No Authorizer is configured.")
	}
	return forwardUnless[R](ctx, s, r, r.Body, s.requireCluster(r, kmsg.ACLOperationAlter))
}
