package authorizer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// Validate returns nil if the ACL may be created. The error wraps kerr.InvalidRequest. Like Kafka, it accepts ACLs that can
// never match, such as an operation that the resource type lacks.
func Validate(a *metadata.ACL) error {
	switch {
	case a.ResourceType == kmsg.ACLResourceTypeCluster && a.ResourceName != ClusterName:
		return invalid("The only valid name for the CLUSTER resource is %s", ClusterName)
	case a.ResourceName == "":
		return invalid("Invalid empty resource name")
	case !within(a.ResourceType, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeUser):
		return invalid("Invalid resourceType %s", a.ResourceType)
	case !within(a.PatternType, kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed):
		return invalid("Invalid patternType %s", a.PatternType)
	case !within(a.Operation, kmsg.ACLOperationAll, OperationTwoPhaseCommit):
		return invalid("Invalid operation %s", a.Operation)
	case !within(a.Permission, kmsg.ACLPermissionTypeDeny, kmsg.ACLPermissionTypeAllow):
		return invalid("Invalid permissionType %s", a.Permission)
	case !strings.Contains(a.Principal, ":"):
		return invalid("Could not parse principal from `%.300s` (no colon is present separating the principal type from the principal name)", a.Principal)
	case a.Host == "":
		return invalid("Host pattern cannot be null or empty")
	case strings.Contains(a.Host, "/") && !metadata.ACLHostRange(a.Host).IsValid():
		return invalid("Invalid CIDR notation '%.300s': expected an IPv4 address with /0 to /32, or an IPv6 address with /0 to /128", a.Host)
	}
	return nil
}

func within[T ~int8](v, first, last T) bool { return first <= v && v <= last }

func invalid(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), kerr.InvalidRequest)
}

// RefuseCreations returns the response that fails every ACL of a request with the same error.
func RefuseCreations(req *kmsg.CreateACLsRequest, err error) *kmsg.CreateACLsResponse {
	result := kmsg.CreateACLsResponseResult{ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err)}
	return &kmsg.CreateACLsResponse{Version: req.Version, Results: slices.Repeat([]kmsg.CreateACLsResponseResult{result}, len(req.Creations))}
}
