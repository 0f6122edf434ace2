package metadata

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha512"
	"iter"
	"slices"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// A Delta does not list these records: every login reads the newest image.
const (
	kindSCRAMCredential       recordKind = 20
	kindRemoveSCRAMCredential recordKind = 21
	kindDelegationToken       recordKind = 22
	kindRemoveDelegationToken recordKind = 23
)

// SCRAMCredentialRecord adds or replaces the credential of a user for one mechanism.
type SCRAMCredentialRecord struct{ User scram.User }

// SCRAMRecords returns the records that add these credentials.
func SCRAMRecords(users []scram.User) (records []Record) {
	for _, u := range users {
		records = append(records, &SCRAMCredentialRecord{User: u})
	}
	return records
}

// RemoveSCRAMCredentialRecord removes a credential, which must exist.
type RemoveSCRAMCredentialRecord struct {
	Name      string
	Mechanism scram.Mechanism
}

// DelegationTokenRecord adds or replaces a token.
type DelegationTokenRecord struct{ Token DelegationToken }

// RemoveDelegationTokenRecord removes a token, which must exist.
type RemoveDelegationTokenRecord struct{ ID string }

// DelegationToken is the public part of a delegation token (KIP-48). It is immutable (metadata.M1).
type DelegationToken struct {
	ID               string
	Owner, Requester identity.Principal
	Renewers         []identity.Principal
	// The times are milliseconds since 1970. A renewal moves ExpiryTime up to MaxTime at most.
	IssueTime, ExpiryTime, MaxTime int64
}

// HMAC returns the token's password under delegation.token.secret.key. It is never stored.
func (t *DelegationToken) HMAC(secret string) []byte {
	h := hmac.New(sha512.New, []byte(secret))
	h.Write([]byte(t.ID))
	return h.Sum(nil)
}

// RenewableBy reports whether p may renew or expire the token.
func (t *DelegationToken) RenewableBy(p identity.Principal) bool {
	return p == t.Owner || slices.Contains(t.Renewers, p)
}

// Involves reports whether p is the token's owner, its requester or one of its renewers.
func (t *DelegationToken) Involves(p identity.Principal) bool {
	return p == t.Requester || t.RenewableBy(p)
}

// SCRAMUser returns the credentials of a user, ordered by mechanism. The slice must not be modified (metadata.M1).
func (img *Image) SCRAMUser(name string) []scram.User {
	credentials, _ := mapGet(img.scramUsers, name)
	return credentials
}

// SCRAMUsers iterates over the users that have a credential, by name.
func (img *Image) SCRAMUsers() iter.Seq2[string, []scram.User] { return mapFrom(img.scramUsers, nil) }

// DelegationToken returns the token of an id, or nil. An expired token stays until the controller removes it.
func (img *Image) DelegationToken(id string) *DelegationToken {
	t, _ := mapGet(img.tokens, id)
	return t
}

// DelegationTokens iterates over all tokens by id.
func (img *Image) DelegationTokens() iter.Seq[*DelegationToken] {
	return seconds(mapFrom(img.tokens, nil))
}

// DelegationTokenCount returns the number of tokens.
func (img *Image) DelegationTokenCount() int { return mapLen(img.tokens) }

func (img *Image) yieldCredentials(yield func(Record) bool) bool {
	for _, credentials := range img.SCRAMUsers() {
		for _, u := range credentials {
			if !yield(&SCRAMCredentialRecord{User: u}) {
				return false
			}
		}
	}
	for t := range img.DelegationTokens() {
		if !yield(&DelegationTokenRecord{Token: *t}) {
			return false
		}
	}
	return true
}

// otherCredentials returns a copy of a user's credentials without that of one mechanism.
func (b *Builder) otherCredentials(name string, m scram.Mechanism) []scram.User {
	return slices.DeleteFunc(slices.Clone(b.next.SCRAMUser(name)), func(u scram.User) bool { return u.Mechanism == m })
}

// credentialRecord is one of the records of this file.
type credentialRecord interface{ applyCredential(*Builder) error }

func (r *SCRAMCredentialRecord) applyCredential(b *Builder) error {
	u := r.User
	if u.Name == "" || !u.Mechanism.Valid() {
		return mismatch("credential of user %q for SCRAM mechanism %d", u.Name, u.Mechanism)
	}
	credentials := append(b.otherCredentials(u.Name, u.Mechanism), u)
	lists.SortFunc(credentials, func(x, y scram.User) int { return cmp.Compare(x.Mechanism, y.Mechanism) })
	b.next.scramUsers = mapPut(b.next.scramUsers, b.token, u.Name, credentials)
	return nil
}

func (r *RemoveSCRAMCredentialRecord) applyCredential(b *Builder) error {
	switch rest := b.otherCredentials(r.Name, r.Mechanism); len(rest) {
	case len(b.next.SCRAMUser(r.Name)):
		return mismatch("user %q has no credential for %v to remove", r.Name, r.Mechanism)
	case 0:
		b.next.scramUsers = mapRemove(b.next.scramUsers, b.token, r.Name)
	default:
		b.next.scramUsers = mapPut(b.next.scramUsers, b.token, r.Name, rest)
	}
	return nil
}

func (r *DelegationTokenRecord) applyCredential(b *Builder) error { //nolint:unparam // the other credential records can fail
	b.next.tokens = mapPut(b.next.tokens, b.token, r.Token.ID, &r.Token)
	return nil
}

func (r *RemoveDelegationTokenRecord) applyCredential(b *Builder) error {
	if b.next.DelegationToken(r.ID) == nil {
		return mismatch("there is no delegation token %q to remove", r.ID)
	}
	b.next.tokens = mapRemove(b.next.tokens, b.token, r.ID)
	return nil
}

func (*SCRAMCredentialRecord) kind() recordKind       { return kindSCRAMCredential }
func (*RemoveSCRAMCredentialRecord) kind() recordKind { return kindRemoveSCRAMCredential }
func (*DelegationTokenRecord) kind() recordKind       { return kindDelegationToken }
func (*RemoveDelegationTokenRecord) kind() recordKind { return kindRemoveDelegationToken }

func (r *SCRAMCredentialRecord) code(c *coder) {
	c.str(&r.User.Name)
	c.scramMechanism(&r.User.Mechanism)
	credential := &r.User.Credential
	c.i32(&credential.Iterations)
	list(c, &credential.Salt, 1, c.u8)
	list(c, &credential.StoredKey, 1, c.u8)
	list(c, &credential.ServerKey, 1, c.u8)
}

func (r *RemoveSCRAMCredentialRecord) code(c *coder) {
	c.str(&r.Name)
	c.scramMechanism(&r.Mechanism)
}

func (r *DelegationTokenRecord) code(c *coder) {
	principal := func(p *identity.Principal) {
		c.str(&p.Type)
		c.str(&p.Name)
	}
	t := &r.Token
	c.str(&t.ID)
	principal(&t.Owner)
	principal(&t.Requester)
	list(c, &t.Renewers, 2, principal)
	c.i64(&t.IssueTime)
	c.i64(&t.ExpiryTime)
	c.i64(&t.MaxTime)
}

func (r *RemoveDelegationTokenRecord) code(c *coder) { c.str(&r.ID) }

func (c *coder) scramMechanism(m *scram.Mechanism) {
	number := uint8(*m)
	if c.u8(&number); c.reading {
		*m = scram.Mechanism(number)
	}
}
