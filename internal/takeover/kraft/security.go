package kraft

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/quota"
)

// translateSecurity translates ACLs, credentials, tokens and quotas. The removal of something absent changes nothing.
func (t *translator) translateSecurity(r Record) error {
	switch r := r.(type) {
	case *AccessControlEntry:
		return t.addACL(r)
	case *RemoveAccessControlEntry:
		return t.removeACL(r.ID)
	case *UserSCRAMCredential:
		return t.emit(&metadata.SCRAMCredentialRecord{User: scram.User{
			Name: r.Name, Mechanism: scram.Mechanism(r.Mechanism),
			Credential: scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: r.Iterations},
		}})
	case *RemoveUserSCRAMCredential:
		mechanism := scram.Mechanism(r.Mechanism)
		if !slices.ContainsFunc(t.current().SCRAMUser(r.Name), func(u scram.User) bool { return u.Mechanism == mechanism }) {
			return nil
		}
		return t.emit(&metadata.RemoveSCRAMCredentialRecord{Name: r.Name, Mechanism: mechanism})
	case *DelegationToken:
		return t.addToken(r)
	case *RemoveDelegationToken:
		if t.current().DelegationToken(r.TokenID) == nil {
			return nil
		}
		return t.emit(&metadata.RemoveDelegationTokenRecord{ID: r.TokenID})
	case *ClientQuota:
		return t.setQuota(r)
	}
	return fmt.Errorf("the record does not belong here: %w", ErrMalformed)
}

func (r *AccessControlEntry) acl() metadata.ACL {
	return metadata.ACL{
		ResourceType: kmsg.ACLResourceType(r.ResourceType), ResourceName: r.ResourceName, PatternType: kmsg.ACLResourcePatternType(r.PatternType),
		Principal: r.Principal, Host: r.Host, Operation: kmsg.ACLOperation(r.Operation), Permission: kmsg.ACLPermissionType(r.PermissionType),
	}
}

// noteACL enters an id and reports whether it is the first one of its ACL.
func (s *State) noteACL(r *AccessControlEntry) (first bool) {
	s.acls[r.ID] = r
	s.aclCopies[r.acl()]++
	return s.aclCopies[r.acl()] == 1
}

func (t *translator) addACL(r *AccessControlEntry) error {
	if err := t.removeACL(r.ID); err != nil || !t.noteACL(r) {
		return err
	}
	return t.emit(&metadata.ACLRecord{ACL: r.acl()})
}

func (t *translator) removeACL(id model.UUID) error {
	if t.acls[id] == nil {
		return nil
	}
	acl := t.acls[id].acl()
	delete(t.acls, id)
	if t.aclCopies[acl]--; t.aclCopies[acl] > 0 {
		return nil
	}
	delete(t.aclCopies, acl)
	return t.emit(&metadata.RemoveACLRecord{ACL: acl})
}

func (t *translator) addToken(r *DelegationToken) error {
	var invalid error
	principal := func(text string) identity.Principal {
		p, err := identity.ParsePrincipal(text)
		invalid = errors.Join(invalid, err)
		return p
	}
	token := metadata.DelegationToken{
		ID: r.TokenID, Owner: principal(r.Owner), Requester: principal(r.Requester), Renewers: convert(r.Renewers, principal),
		IssueTime: r.IssueTime, ExpiryTime: r.ExpiryTime, MaxTime: r.MaxTime,
	}
	if invalid != nil {
		return fmt.Errorf("%w: %w", invalid, ErrMalformed)
	}
	return t.emit(&metadata.DelegationTokenRecord{Token: token})
}

func (t *translator) setQuota(r *ClientQuota) error {
	key, known := quota.ParseKey(r.Key)
	if !known {
		return fmt.Errorf("quota %q is %w", r.Key, ErrUnknown)
	}
	out := &metadata.ClientQuotaRecord{Key: key}
	if !r.Remove {
		out.Value = r.Value
	}
	for _, c := range r.Entity {
		slot := quota.Component(&out.Entity, c.Type)
		if slot == nil {
			return fmt.Errorf("entity type %q is %w", c.Type, ErrUnknown)
		}
		*slot = quota.Name(c.Name)
	}
	return t.emit(out)
}
