package kafkatools

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/security/authorizer"
)

type aclResource struct {
	kind    kmsg.ACLResourceType
	name    string
	pattern kmsg.ACLResourcePatternType
}

func (r aclResource) String() string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", r.kind, r.name, r.pattern)
}

type aclEntry struct {
	principal, host string
	operation       kmsg.ACLOperation
	permission      kmsg.ACLPermissionType
}

// parseOperation ignores case and underscores. It returns the unknown operation for any other name.
func parseOperation(name string) kmsg.ACLOperation {
	for op := range authorizer.OperationTwoPhaseCommit + 1 {
		if strings.EqualFold(strings.ReplaceAll(name, "_", ""), strings.ReplaceAll(authorizer.OperationName(op), "_", "")) {
			return op
		}
	}
	return kmsg.ACLOperationUnknown
}

func (e aclEntry) String() string {
	return fmt.Sprintf("(principal=%s, host=%s, operation=%s, permissionType=%s)", e.principal, e.host,
		authorizer.OperationName(e.operation), e.permission)
}

func formatEntries(entries []aclEntry) lines {
	return "\t" + joinLines(sortedSet(mapped(entries, aclEntry.String)), "\n\t")
}

type aclSet map[aclResource][]aclEntry

func (a aclSet) resources() []aclResource {
	return lists.SortedFunc(maps.Keys(a), func(x, y aclResource) int {
		return cmp.Or(cmp.Compare(x.kind, y.kind), cmp.Compare(x.name, y.name), cmp.Compare(x.pattern, y.pattern))
	})
}

// aclResourceType lists the operations that a type of resource has, and those that --producer and --consumer stand for.
type aclResourceType struct {
	option                    string
	kind                      kmsg.ACLResourceType
	valid, producer, consumer string
}

var aclResourceTypes = []aclResourceType{
	{"topic", kmsg.ACLResourceTypeTopic, "ALL READ DESCRIBE_CONFIGS WRITE DESCRIBE ALTER ALTER_CONFIGS CREATE DELETE",
		"WRITE DESCRIBE CREATE", "READ DESCRIBE"},
	{"group", kmsg.ACLResourceTypeGroup, "ALL READ DESCRIBE_CONFIGS DESCRIBE ALTER_CONFIGS DELETE", "", "READ"},
	{"cluster", kmsg.ACLResourceTypeCluster,
		"ALL DESCRIBE_CONFIGS DESCRIBE ALTER ALTER_CONFIGS CREATE CLUSTER_ACTION IDEMPOTENT_WRITE", "IDEMPOTENT_WRITE", ""},
	{"transactional-id", kmsg.ACLResourceTypeTransactionalId, "ALL WRITE DESCRIBE TWO_PHASE_COMMIT", "WRITE DESCRIBE", ""},
	{"delegation-token", kmsg.ACLResourceTypeDelegationToken, "ALL DESCRIBE", "", ""},
	{"user-principal", kmsg.ACLResourceTypeUser, "ALL CREATE_TOKENS DESCRIBE_TOKENS", "", ""},
}

// trimmedOr returns an option's distinct values, or the fallback if it has none.
func (a *arguments) trimmedOr(name string, fallback ...string) []string {
	if !a.has(name) {
		return fallback
	}
	return sortedSet(mapped(a.values(name), strings.TrimSpace))
}

func checkACLOptions(s *session) error {
	for _, a := range s.given {
		if a.name != "user-principal" && strings.HasSuffix(a.name, "principal") && !strings.Contains(a.value, ":") {
			return illegalf("expected a string in format principalType:principalName but got %s", a.value)
		}
	}
	anonymous := len(s.among("allow-principal", "deny-principal")) == 0
	switch narrowing := s.among("operation", "allow-host", "deny-host", "producer", "consumer"); {
	case s.has("producer") && !s.has("topic"):
		return usagef("With --producer you must specify a --topic")
	case s.has("consumer") && (!s.has("topic") || !s.has("group") || !s.has("producer") &&
		len(s.among("cluster", "transactional-id")) > 0):
		return usagef("With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id " +
			"option should be specified.")
	case s.has("add") && anonymous:
		return usagef("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
	case s.has("remove") && anonymous && len(narrowing) > 0:
		return usagef("--%s needs --allow-principal or --deny-principal: without one, --remove deletes all ACLs of the resource.", narrowing[0])
	}
	return cmp.Or(
		s.exclude("list", "producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"),
		s.exclude("producer", "operation", "deny-principal", "deny-host"),
		s.exclude("consumer", "operation", "deny-principal", "deny-host"),
		s.onlyWith("list", "principal"), s.onlyWith("producer", "idempotent"),
	)
}

// parseACLs returns the resources of the command line. They have no entries if it names no principal.
func parseACLs(s *session) (aclSet, error) {
	if err := checkACLOptions(s); err != nil {
		return nil, err
	}
	pattern, err := kmsg.ParseACLResourcePatternType(cmp.Or(s.value("resource-pattern-type"), "literal"))
	if err != nil {
		return nil, cannotParse("resource-pattern-type", s.value("resource-pattern-type"))
	}
	if s.has("add") && pattern != kmsg.ACLResourcePatternTypeLiteral && pattern != kmsg.ACLResourcePatternTypePrefixed {
		return nil, usagef("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", pattern)
	}
	set := aclSet{}
	for _, t := range aclResourceTypes {
		resources := mapped(s.trimmedOr(t.option), func(name string) aclResource { return aclResource{t.kind, name, pattern} })
		if t.option == "cluster" {
			resources = nil
			if s.has("idempotent") || s.has("cluster") && !s.has("producer") {
				resources = []aclResource{{t.kind, "kafka-cluster", kmsg.ACLResourcePatternTypeLiteral}}
			}
		}
		operations, valid := t.operations(s), strings.Fields(t.valid)
		for _, r := range resources {
			if len(lists.Without(mapped(operations, authorizer.OperationName), valid)) > 0 {
				return nil, usagef("ResourceType %s only supports operations [%s]", t.kind, strings.Join(valid, ", "))
			}
			if len(operations) > 0 {
				set[r] = aclEntries(s, operations)
			}
		}
	}
	if len(set) == 0 && !s.has("list") {
		return nil, usagef("You must provide at least one resource: " +
			"--topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>")
	}
	return set, nil
}

func (t aclResourceType) operations(s *session) []kmsg.ACLOperation {
	var words []string
	if s.has("producer") {
		words = strings.Fields(t.producer)
	}
	if s.has("consumer") {
		words = append(words, strings.Fields(t.consumer)...)
	}
	if len(s.among("producer", "consumer")) == 0 {
		words = s.trimmedOr("operation", "All")
	}
	return sortedSet(mapped(words, parseOperation))
}

func aclEntries(s *session, operations []kmsg.ACLOperation) (entries []aclEntry) {
	for _, permission := range []kmsg.ACLPermissionType{kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny} {
		prefix := strings.ToLower(permission.String())
		for _, principal := range s.trimmedOr(prefix + "-principal") {
			for _, host := range s.trimmedOr(prefix+"-host", "*") {
				for _, op := range operations {
					entries = append(entries, aclEntry{principal, host, op, permission})
				}
			}
		}
	}
	return entries
}
