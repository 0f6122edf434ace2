package authorizer

import (
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
)

// Filter selects ACLs for DescribeAcls and DeleteAcls. A nil string and the value ANY match everything. Other values must
// be equal: wildcards and implied operations are not expanded. The exception is the pattern type MATCH, which selects every
// pattern that applies to the resource name.
type Filter kmsg.DeleteACLsRequestFilter

// Validate returns an error that wraps kerr.InvalidRequest if the filter has a number that Kafka does not define.
func (f *Filter) Validate() error {
	switch {
	case !within(f.ResourceType, kmsg.ACLResourceTypeAny, kmsg.ACLResourceTypeUser),
		!within(f.ResourcePatternType, kmsg.ACLResourcePatternTypeAny, kmsg.ACLResourcePatternTypePrefixed):
		return invalid("Unknown patternFilter.")
	case !within(f.Operation, kmsg.ACLOperationAny, OperationTwoPhaseCommit),
		!within(f.PermissionType, kmsg.ACLPermissionTypeAny, kmsg.ACLPermissionTypeAllow):
		return invalid("Unknown entryFilter.")
	}
	return nil
}

// Find iterates over the ACLs that the filter selects. A filter with an exact resource name reads only the ACLs of that
// name, so that deleting many ACLs with one filter each does not take quadratic time.
func (f *Filter) Find(img *metadata.Image) iter.Seq[*metadata.ACL] {
	return f.FindCounting(img, new(int))
}

// FindCounting is Find, and adds to read the number of ACLs that it looks at.
func (f *Filter) FindCounting(img *metadata.Image, read *int) iter.Seq[*metadata.ACL] {
	exact := f.ResourceName != nil && f.ResourcePatternType != kmsg.ACLResourcePatternTypeMatch
	var name, principal string
	if exact {
		name = *f.ResourceName
		if f.Principal != nil {
			principal = *f.Principal
		}
	}
	return func(yield func(*metadata.ACL) bool) {
		for a := range img.ACLsFrom(name, principal) {
			*read++
			if exact && (a.ResourceName != name || !matchesText(f.Principal, a.Principal)) {
				return
			}
			if f.matches(a) && !yield(a) {
				return
			}
		}
	}
}

func (f *Filter) matches(a *metadata.ACL) bool {
	return matchesText(f.Principal, a.Principal) && matchesText(f.Host, a.Host) && f.matchesPattern(a) &&
		(f.ResourceType == kmsg.ACLResourceTypeAny || f.ResourceType == a.ResourceType) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == a.Operation) &&
		(f.PermissionType == kmsg.ACLPermissionTypeAny || f.PermissionType == a.Permission)
}

func (f *Filter) matchesPattern(a *metadata.ACL) bool {
	sameName := matchesText(f.ResourceName, a.ResourceName)
	if f.ResourcePatternType != kmsg.ACLResourcePatternTypeMatch {
		return sameName && (f.ResourcePatternType == kmsg.ACLResourcePatternTypeAny || f.ResourcePatternType == a.PatternType)
	}
	return sameName || isWildcard(a) || a.PatternType == kmsg.ACLResourcePatternTypePrefixed && strings.HasPrefix(*f.ResourceName, a.ResourceName)
}

func matchesText(want *string, have string) bool { return want == nil || *want == have }
