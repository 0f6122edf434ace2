package metadata

import (
	"cmp"
	"errors"
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
)

const (
	kindACL       recordKind = 18
	kindRemoveACL recordKind = 19
)

// aclResourceTypes is one more than the highest resource type.
const aclResourceTypes = kmsg.ACLResourceTypeUser + 1

// ACLWildcard matches everything when it is an ACL's host, its LITERAL resource name, or the name of a User principal.
const ACLWildcard = "*"

// ACL allows or denies one operation on a pattern of resources. The value is its own identity, so an image holds no
// duplicates. The enumerations have Kafka's numbers.
type ACL struct {
	ResourceType kmsg.ACLResourceType
	ResourceName string
	// PatternType is LITERAL or PREFIXED.
	PatternType kmsg.ACLResourcePatternType
	// Principal has the form type:name.
	Principal string
	// Host is ACLWildcard, an IP address or a CIDR range. Any other text matches no client.
	Host      string
	Operation kmsg.ACLOperation
	// Permission is ALLOW or DENY.
	Permission kmsg.ACLPermissionType
}

// compareACLs sorts by resource name and principal first, because filters most often name these two.
func compareACLs(a, b *ACL) int {
	if c := strings.Compare(a.ResourceName, b.ResourceName); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.Principal, b.Principal), cmp.Compare(a.ResourceType, b.ResourceType), cmp.Compare(a.PatternType, b.PatternType),
		strings.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}

// ACLRecord adds an ACL that the image does not have.
type ACLRecord struct{ ACL ACL }

// RemoveACLRecord removes an ACL that the image has.
type RemoveACLRecord struct{ ACL ACL }

func (*ACLRecord) kind() recordKind       { return kindACL }
func (*RemoveACLRecord) kind() recordKind { return kindRemoveACL }

func (r *ACLRecord) code(c *coder)       { c.acl(&r.ACL) }
func (r *RemoveACLRecord) code(c *coder) { c.acl(&r.ACL) }

func (c *coder) acl(a *ACL) {
	enum(c, &a.ResourceType)
	c.str(&a.ResourceName)
	enum(c, &a.PatternType)
	c.str(&a.Principal)
	c.str(&a.Host)
	enum(c, &a.Operation)
	enum(c, &a.Permission)
}

// enum codes one of Kafka's enumerations as a byte.
func enum[T ~int8](c *coder, v *T) {
	b := uint8(*v)
	if c.u8(&b); c.reading {
		*v = T(b)
	}
}

// ACLVersion is comparable. Images with equal versions have the same ACLs. It keeps no image alive.
type ACLVersion struct{ lastEdit *editToken }

// ACLVersion changes with every batch that changes ACLs.
func (img *Image) ACLVersion() ACLVersion { return ACLVersion{img.acls.owner} }

// ACLCount returns the number of ACLs.
func (img *Image) ACLCount() int { return mapLen(img.acls) }

// GroupACLCount returns the number of ACLs for principals of the form Group:NAME. It reads all ACLs.
func (img *Image) GroupACLCount() (count int) {
	for a := range img.ACLsFrom("", "") {
		if _, isGroup := identity.GroupName(a.Principal); isGroup {
			count++
		}
	}
	return count
}

// RequireGroupACLs returns nil if every node that may authorize a forwarded request heeds the client's groups.
func (img *Image) RequireGroupACLs() error {
	if img.underKRaft {
		return errors.New("the controllers run Apache Kafka, which ignores ACLs for groups: finish the takeover")
	}
	return nil
}

// HasACL reports whether the image has exactly this ACL.
func (img *Image) HasACL(a ACL) bool {
	_, ok := mapGet(img.acls, &a)
	return ok
}

// ACLsFrom iterates over the ACLs in the order of resource name and then principal, starting at the given pair.
// Two empty strings give all ACLs. The ACLs must not be modified (metadata.M1).
func (img *Image) ACLsFrom(resourceName, principal string) iter.Seq[*ACL] {
	start := &ACL{ResourceName: resourceName, Principal: principal}
	return seconds(mapFrom(img.acls, &start))
}

func (img *Image) yieldACLs(yield func(Record) bool) bool {
	for a := range img.ACLsFrom("", "") {
		if !yield(&ACLRecord{ACL: *a}) {
			return false
		}
	}
	return true
}

func (b *Builder) addACL(a *ACL) error {
	if a.ResourceType < kmsg.ACLResourceTypeTopic || a.ResourceType >= aclResourceTypes {
		return mismatch("ACL for resource type %d", a.ResourceType)
	}
	if b.next.HasACL(*a) {
		return mismatch("ACL %v exists already", *a)
	}
	b.next.acls = mapPut(b.next.acls, b.token, a, a)
	b.next.aclIndexes[a.ResourceType].update(a, +1)
	return nil
}

func (b *Builder) removeACL(a *ACL) error {
	if !b.next.HasACL(*a) {
		return mismatch("ACL %v is removed but does not exist", *a)
	}
	b.next.acls = mapRemove(b.next.acls, b.token, a)
	b.next.aclIndexes[a.ResourceType].update(a, -1)
	return nil
}
