package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/authorizer"
)

// ACL is an access control entry, with Kafka's names for its enumerations.
type ACL authorizer.NamedACL

// ACLFilter selects ACLs. A field that is nil or ANY matches everything.
type ACLFilter = kmsg.DeleteACLsRequestFilter

// NewACL is an ACL to create.
type NewACL = kmsg.CreateACLsRequestCreation

// AllACLs returns the filter that matches every ACL.
func AllACLs() ACLFilter {
	return ACLFilter{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

// Parse converts the names of an ACL. It refuses ANY and MATCH, so the result stands for exactly one ACL.
func (a *ACL) Parse() (NewACL, error) {
	resource, _ := kmsg.ParseACLResourceType(a.ResourceType) // a failure gives UNKNOWN, which is refused below
	pattern, _ := kmsg.ParseACLResourcePatternType(a.PatternType)
	permission, _ := kmsg.ParseACLPermissionType(a.Permission)
	operation, err := ParseOperation(a.Operation)
	switch {
	case err != nil:
		return NewACL{}, fmt.Errorf("operation %w", err)
	case resource <= kmsg.ACLResourceTypeAny:
		return NewACL{}, fmt.Errorf("resource type %q: want TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN or USER",
			a.ResourceType)
	case pattern < kmsg.ACLResourcePatternTypeLiteral:
		return NewACL{}, fmt.Errorf("pattern type %q: want LITERAL or PREFIXED", a.PatternType)
	case permission <= kmsg.ACLPermissionTypeAny:
		return NewACL{}, fmt.Errorf("permission %q: want ALLOW or DENY", a.Permission)
	}
	return NewACL{
		ResourceType: resource, ResourceName: a.ResourceName, ResourcePatternType: pattern,
		Principal: a.Principal, Host: a.Host, Operation: operation, PermissionType: permission,
	}, nil
}

// FilterOf returns the filter that matches one ACL and no other.
func FilterOf(a NewACL) ACLFilter {
	return ACLFilter{
		ResourceType: a.ResourceType, ResourceName: &a.ResourceName, ResourcePatternType: a.ResourcePatternType,
		Principal: &a.Principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
	}
}

// ParseOperation accepts DescribeConfigs, DESCRIBE_CONFIGS and describe-configs alike. An error begins with the quoted text.
func ParseOperation(text string) (kmsg.ACLOperation, error) {
	letters := strings.NewReplacer("-", "", "_", "", " ", "").Replace
	var known []kmsg.ACLOperation
	for op := kmsg.ACLOperationAll; op <= authorizer.OperationTwoPhaseCommit; op++ {
		if strings.EqualFold(letters(text), letters(authorizer.OperationName(op))) {
			return op, nil
		}
		known = append(known, op)
	}
	return 0, fmt.Errorf("%q: want one of %s", text, operationList(known...))
}

func operationList(ops ...kmsg.ACLOperation) string {
	names := make([]string, len(ops))
	for i, op := range ops {
		names[i] = strings.ToLower(strings.ReplaceAll(authorizer.OperationName(op), "_", "-"))
	}
	return strings.Join(names, ", ")
}

// ACLOperations returns the names of the operations that each type of resource has, besides ALL.
func ACLOperations() map[string][]string {
	byType := map[string][]string{}
	for t := kmsg.ACLResourceTypeTopic; t <= kmsg.ACLResourceTypeUser; t++ {
		for _, op := range authorizer.Operations(t) {
			byType[t.String()] = append(byType[t.String()], authorizer.OperationName(op))
		}
	}
	return byType
}

// ErrTopicWildcard marks an ACL whose topic name has an asterisk that Kafka would not treat as a wildcard.
var ErrTopicWildcard = errors.New("use a literal * for all topics, or a prefixed pattern without *")

// CheckOperation refuses an operation that a type of resource does not have.
func CheckOperation(t kmsg.ACLResourceType, op kmsg.ACLOperation) error {
	valid := authorizer.Operations(t)
	if op != kmsg.ACLOperationAll && !slices.Contains(valid, op) {
		return fmt.Errorf("a resource of type %s has no operation %s; it has %s", t, operationList(op), operationList(valid...))
	}
	return nil
}

// CheckNewACL refuses an ACL that the cluster would store although it never matches.
func CheckNewACL(a NewACL) error {
	if err := CheckOperation(a.ResourceType, a.Operation); err != nil {
		return err
	}
	isWildcard := a.ResourceName == metadata.ACLWildcard && a.ResourcePatternType == kmsg.ACLResourcePatternTypeLiteral
	badName := model.CheckTopicName(a.ResourceName)
	if a.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed && (a.ResourceName == "." || a.ResourceName == "..") {
		badName = nil // A name may begin with dots.
	}
	switch {
	case a.ResourceType == kmsg.ACLResourceTypeTopic && strings.Contains(a.ResourceName, "*") && !isWildcard:
		return fmt.Errorf("%q matches no topic: %w", a.ResourceName, ErrTopicWildcard)
	case a.ResourceType == kmsg.ACLResourceTypeTopic && !isWildcard && badName != nil:
		return fmt.Errorf("%q matches no topic: %w", a.ResourceName, badName)
	case a.Host == metadata.ACLWildcard || metadata.ACLHostRange(a.Host).IsValid():
		return nil
	}
	if addr, err := netip.ParseAddr(a.Host); err == nil {
		return fmt.Errorf("host %s matches no client in this spelling: write %s", a.Host, metadata.ACLHost(addr))
	}
	return fmt.Errorf("host %q matches no client: want an IP address or a range such as 10.0.0.0/8", a.Host)
}

// ACLs returns the ACLs that match any of the filters.
func (c *Client) ACLs(ctx context.Context, filters []ACLFilter) ([]ACL, error) {
	var found []ACL
	for _, f := range filters {
		resp, err := (&kmsg.DescribeACLsRequest{
			ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
		}).RequestWith(ctx, c.Target())
		if err == nil {
			err = aclError(resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
		for _, res := range resp.Resources {
			for _, a := range res.ACLs {
				found = append(found, ACL{a.Principal, a.Host, a.PermissionType.String(), authorizer.OperationName(a.Operation),
					res.ResourceType.String(), res.ResourcePatternType.String(), res.ResourceName})
			}
		}
	}
	return sortedACLs(found), nil
}

// CreateACLs returns the ACLs that it has created, and the first error among the others.
func (c *Client) CreateACLs(ctx context.Context, acls []NewACL) ([]ACL, error) {
	resp, err := (&kmsg.CreateACLsRequest{Creations: acls}).RequestWith(ctx, c.Target())
	if err != nil {
		return nil, err
	}
	if len(resp.Results) != len(acls) {
		return nil, fmt.Errorf("the cluster returned %d results for %d ACLs", len(resp.Results), len(acls))
	}
	var created []ACL
	for i, a := range acls {
		if result := resp.Results[i]; result.ErrorCode != 0 {
			err = cmp.Or(err, aclError(result.ErrorCode, result.ErrorMessage))
			continue
		}
		created = append(created, ACL{a.Principal, a.Host, a.PermissionType.String(), authorizer.OperationName(a.Operation),
			a.ResourceType.String(), a.ResourcePatternType.String(), a.ResourceName})
	}
	return sortedACLs(created), err
}

// DeleteACLs returns the ACLs that it has deleted, and the first error among the others.
func (c *Client) DeleteACLs(ctx context.Context, filters []ACLFilter) ([]ACL, error) {
	resp, err := (&kmsg.DeleteACLsRequest{Filters: filters}).RequestWith(ctx, c.Target())
	if err != nil {
		return nil, err
	}
	var deleted []ACL
	for _, result := range resp.Results {
		err = cmp.Or(err, aclError(result.ErrorCode, result.ErrorMessage))
		for _, a := range result.MatchingACLs {
			if a.ErrorCode != 0 {
				err = cmp.Or(err, aclError(a.ErrorCode, a.ErrorMessage))
				continue
			}
			deleted = append(deleted, ACL{a.Principal, a.Host, a.PermissionType.String(), authorizer.OperationName(a.Operation),
				a.ResourceType.String(), a.ResourcePatternType.String(), a.ResourceName})
		}
	}
	return sortedACLs(deleted), err
}

// sortedACLs orders ACLs by principal and resource, and drops those that several filters have found.
func sortedACLs(acls []ACL) []ACL {
	key := func(a *ACL) [7]string {
		return [...]string{a.Principal, a.ResourceType, a.ResourceName, a.PatternType, a.Permission, a.Operation, a.Host}
	}
	lists.SortFunc(acls, func(a, b ACL) int {
		x, y := key(&a), key(&b)
		return slices.Compare(x[:], y[:])
	})
	return append([]ACL{}, slices.Compact(acls)...)
}

// aclError explains an error code of the ACL APIs. It returns nil for 0.
func aclError(code int16, message *string) error {
	refusal := &Refusal{What: "ACLs", Message: OrEmpty(message), Err: kerr.ErrorForCode(code)}
	switch code {
	case 0:
		return nil
	case kerr.SecurityDisabled.Code:
		refusal.Advice = "the cluster has no access control (SECURITY_DISABLED); set super.users and authorizer.class.name=" +
			config.StandardAuthorizer + " on every node"
	case kerr.ClusterAuthorizationFailed.Code:
		refusal.Advice = "listing ACLs needs DESCRIBE on the cluster, and changing them needs ALTER (CLUSTER_AUTHORIZATION_FAILED)"
	}
	return refusal
}

// ClusterOperations returns the names of the operations that the user may perform on the cluster.
func (c *Client) ClusterOperations(ctx context.Context) ([]string, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, c.Target())
	if err != nil {
		return nil, err
	}
	names := []string{}
	for _, op := range authorizer.Operations(kmsg.ACLResourceTypeCluster) {
		if resp.ClusterAuthorizedOperations&(1<<op) != 0 {
			names = append(names, authorizer.OperationName(op))
		}
	}
	return names, RefusedCode("cluster", resp.ErrorCode, resp.ErrorMessage)
}
