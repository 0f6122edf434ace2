package controller

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// maxCredentialChanges bounds the changes of one request, and with them the size of its batch.
const maxCredentialChanges = 10_000

// alterUserSCRAMCredentials answers AlterUserScramCredentials (key 51) with one result for each user.
func (v *view) alterUserSCRAMCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest) decision {
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	var users []string
	changes := map[string][]func() (metadata.Record, error){}
	add := func(user string, change func() (metadata.Record, error)) {
		if changes[user] == nil {
			users = append(users, user)
		}
		changes[user] = append(changes[user], change)
	}
	for i, d := range req.Deletions {
		add(d.Name, func() (metadata.Record, error) { return v.deleteCredential(&req.Deletions[i]) })
	}
	for i, u := range req.Upsertions {
		add(u.Name, func() (metadata.Record, error) { return v.upsertCredential(&req.Upsertions[i]) })
	}
	var records []metadata.Record
	for _, user := range users {
		var record metadata.Record
		var err error
		switch {
		case len(users) > maxCredentialChanges:
			err = refuse(kerr.PolicyViolation, "One request can alter at most %d users", maxCredentialChanges)
		default:
			record, err = changes[user][0]()
		}
		if err == nil && len(changes[user]) > 1 { // Kafka reports an invalid first change before the repetition
			err = refuse(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
		}
		if err == nil {
			v.logCredentialChange(record)
			records = append(records, record)
		}
		result := kmsg.AlterUserSCRAMCredentialsResponseResult{User: user}
		result.ErrorCode, result.ErrorMessage = answerOf(err)
		resp.Results = append(resp.Results, result)
	}
	return decision{response: resp, records: append(records, v.revokeTokensOfDeleted(records)...), visible: true}
}

// revokeTokensOfDeleted removes the delegation tokens of the users who lose their last credential. That includes those that they have
// requested for others, because they know the passwords of these.
func (v *view) revokeTokensOfDeleted(changes []metadata.Record) (records []metadata.Record) {
	deleted := map[identity.Principal]bool{}
	for _, change := range changes {
		if r, ok := change.(*metadata.RemoveSCRAMCredentialRecord); ok && len(v.img.SCRAMUser(r.Name)) == 1 {
			deleted[identity.User(r.Name)] = true
		}
	}
	for t := range v.img.DelegationTokens() {
		if deleted[t.Owner] || deleted[t.Requester] {
			v.log.Info("revoking a delegation token of a deleted user", zap.String("token", t.ID), zap.Stringer("owner", t.Owner))
			records = append(records, &metadata.RemoveDelegationTokenRecord{ID: t.ID})
		}
	}
	return records
}

func (v *view) logCredentialChange(record metadata.Record) {
	by := zap.Stringer("by", v.who.Principal)
	switch r := record.(type) {
	case *metadata.RemoveSCRAMCredentialRecord:
		v.log.Info("deleting a SCRAM credential", zap.String("user", r.Name), zap.Stringer("mechanism", r.Mechanism), by)
	case *metadata.SCRAMCredentialRecord:
		v.log.Info("setting a SCRAM credential", zap.String("user", r.User.Name), zap.Stringer("mechanism", r.User.Mechanism), by)
	}
}

// hasCredentials reports whether the cluster uses SCRAM. One that does so below metadata.VersionSCRAM must still be able to
// change and revoke passwords.
func (v *view) hasCredentials() bool {
	for range v.img.SCRAMUsers() {
		return true
	}
	return false
}

func (v *view) checkCredential(user string, m scram.Mechanism) error {
	switch {
	case v.img.MetadataVersionBelow(metadata.VersionSCRAM) && !v.hasCredentials():
		return refuse(kerr.UnsupportedVersion, "The current metadata.version does not support SCRAM")
	case user == "":
		return refuse(kerr.UnacceptableCredential, "Username must not be empty")
	case !m.Valid():
		return refuse(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

func (v *view) deleteCredential(d *kmsg.AlterUserSCRAMCredentialsRequestDeletion) (metadata.Record, error) {
	m := scram.Mechanism(d.Mechanism)
	if err := v.checkCredential(d.Name, m); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(v.img.SCRAMUser(d.Name), func(u scram.User) bool { return u.Mechanism == m }) {
		return nil, refuse(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	}
	return &metadata.RemoveSCRAMCredentialRecord{Name: d.Name, Mechanism: m}, nil
}

func (v *view) upsertCredential(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (metadata.Record, error) {
	m := scram.Mechanism(u.Mechanism)
	switch err := v.checkCredential(u.Name, m); {
	case err != nil:
		return nil, err
	case u.Iterations < scram.MinIterations:
		return nil, refuse(kerr.UnacceptableCredential, "Too few iterations")
	case u.Iterations > scram.MaxIterations:
		return nil, refuse(kerr.UnacceptableCredential, "Too many iterations")
	case len(u.Name) > scram.MaxNameBytes:
		return nil, refuse(kerr.UnacceptableCredential, "Username must not be longer than %d bytes", scram.MaxNameBytes)
	case len(u.Salt) == 0 || len(u.Salt) > scram.MaxSaltBytes || len(u.SaltedPassword) == 0:
		return nil, refuse(kerr.UnacceptableCredential, "A credential needs a salted password and a salt of 1 to %d bytes", scram.MaxSaltBytes)
	}
	// The salt is copied because it points into the request, which holds the salted password too.
	credential := m.FromSaltedPassword(u.SaltedPassword, bytes.Clone(u.Salt), u.Iterations)
	return &metadata.SCRAMCredentialRecord{User: scram.User{Name: u.Name, Mechanism: m, Credential: credential}}, nil
}
