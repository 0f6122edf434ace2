package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// withClusterRights adds what the user may do to the cluster, by which a page decides which buttons to offer.
func (c *call) withClusterRights(ctx context.Context, answer object) object {
	rights, err := c.client.ClusterOperations(ctx)
	c.optional("your permissions", err)
	answer["rights"] = append([]string{}, rights...)
	return answer
}

// acls answers "enabled": false for a cluster without an authorizer, which is a state to explain and no failure.
func (c *call) acls(ctx context.Context) (object, error) {
	acls, err := c.client.ACLs(ctx, []admin.ACLFilter{admin.AllACLs()})
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return object{"enabled": false, "acls": []admin.ACL{}, "rights": []string{}}, nil
	case err != nil:
		return nil, err
	}
	return c.withClusterRights(ctx, object{"enabled": true, "acls": acls, "operations": admin.ACLOperations()}), nil
}

// maxACLsPerChange bounds a change, and with it the line in the audit log.
const maxACLsPerChange = 100

func (c *call) decodeACLs() ([]admin.NewACL, error) {
	var body struct{ ACLs []admin.ACL }
	if err := decode(c.request, &body); err != nil {
		return nil, err
	}
	if len(body.ACLs) == 0 || len(body.ACLs) > maxACLsPerChange {
		return nil, fmt.Errorf("the request has %d ACLs: want 1 to %d", len(body.ACLs), maxACLsPerChange)
	}
	c.details = object{"acls": body.ACLs}
	parsed := make([]admin.NewACL, len(body.ACLs))
	for i := range body.ACLs {
		var err error
		if parsed[i], err = body.ACLs[i].Parse(); err != nil {
			return nil, err
		}
	}
	return parsed, nil
}

func (c *call) createACLs(ctx context.Context) (object, error) {
	acls, err := c.decodeACLs()
	for _, a := range acls {
		err = cmp.Or(err, admin.CheckNewACL(a))
	}
	if err != nil {
		return nil, err
	}
	created, err := c.client.CreateACLs(ctx, acls)
	return object{"created": created, "notices": c.client.ACLNotices(ctx, acls)}, err
}

// deleteACLs takes whole ACLs rather than a filter, so that it deletes exactly what the user has seen.
func (c *call) deleteACLs(ctx context.Context) (object, error) {
	acls, err := c.decodeACLs()
	if err != nil {
		return nil, err
	}
	filters := make([]admin.ACLFilter, len(acls))
	for i, a := range acls {
		filters[i] = admin.FilterOf(a)
	}
	deleted, err := c.client.DeleteACLs(ctx, filters)
	return object{"deleted": deleted}, err
}

func (c *call) users(ctx context.Context) (object, error) {
	credentials, err := c.client.Credentials(ctx)
	if err != nil {
		return nil, err
	}
	return c.withClusterRights(ctx, object{"credentials": credentials}), nil
}

// setPassword also replaces the password of every mechanism that the user has already, so that no old password stays valid.
func (c *call) setPassword(ctx context.Context) (object, error) {
	var body struct {
		Password   string
		Mechanisms []string
		// Create refuses a user who exists.
		Create bool
	}
	if err := decode(c.request, &body); err != nil {
		return nil, err
	}
	credentials, err := c.credentialsOfUser(ctx)
	if err != nil {
		return nil, err
	}
	isNew := len(credentials) == 0
	if body.Create && !isNew {
		return nil, failf(http.StatusConflict, "the user %s exists already", c.name)
	}
	for _, name := range body.Mechanisms {
		m, ok := scram.ParseMechanism(name)
		if !ok {
			return nil, fmt.Errorf("mechanism %q: want SCRAM-SHA-256 or SCRAM-SHA-512", name)
		}
		if !slices.ContainsFunc(credentials, func(u admin.Credential) bool { return u.Mechanism == m.String() }) {
			credentials = append(credentials, admin.Credential{User: c.name, Mechanism: m.String(), Iterations: scram.MinIterations})
		}
	}
	if len(credentials) == 0 {
		return nil, errors.New("a new user needs a mechanism: SCRAM-SHA-256, SCRAM-SHA-512 or both")
	}
	c.details = object{"credentials": credentials}
	set, err := c.client.SetPassword(ctx, credentials, body.Password)
	notices := []string{}
	if err == nil && isNew {
		notices = c.inheritedACLs(ctx)
	}
	return object{"set": set, "notices": notices}, err
}

// inheritedACLs tells of the ACLs that a new user has from the start. They may have been meant for a deleted user of that name.
func (c *call) inheritedACLs(ctx context.Context) []string {
	filter := admin.AllACLs()
	filter.Principal = new("User:" + c.name)
	acls, err := c.client.ACLs(ctx, []admin.ACLFilter{filter})
	switch {
	case err != nil && !errors.Is(err, kerr.SecurityDisabled):
		return []string{"the ACLs that this name may have already cannot be read: " + explain(err)}
	case len(acls) == 1:
		return []string{fmt.Sprintf("1 ACL for %s existed already, and applies to the new user", *filter.Principal)}
	case len(acls) > 1:
		return []string{fmt.Sprintf("%d ACLs for %s existed already, and apply to the new user", len(acls), *filter.Principal)}
	}
	return []string{}
}

func (c *call) deleteUser(ctx context.Context) (object, error) {
	var body confirmation
	err := decode(c.request, &body)
	if err := cmp.Or(err, body.check(c.name)); err != nil {
		return nil, err
	}
	credentials, err := c.credentialsOfUser(ctx)
	if err == nil && len(credentials) == 0 {
		err = failf(http.StatusNotFound, "user %s does not exist", c.name)
	}
	if err != nil {
		return nil, err
	}
	deleted, err := c.client.DeleteCredentials(ctx, credentials)
	return object{"deleted": deleted}, err
}

// credentialsOfUser returns none for a user who does not exist.
func (c *call) credentialsOfUser(ctx context.Context) ([]admin.Credential, error) {
	if c.name == "" {
		return nil, errNoName
	}
	all, err := c.client.Credentials(ctx)
	return slices.DeleteFunc(all, func(u admin.Credential) bool { return u.User != c.name }), err
}

func (c *call) quotas(ctx context.Context) (object, error) {
	quotas, err := c.client.Quotas(ctx, nil, false)
	if err != nil {
		return nil, err
	}
	return c.withClusterRights(ctx, object{"quotas": quotas}), nil
}

func (c *call) alterQuotas(ctx context.Context) (object, error) {
	var body struct {
		Entity admin.QuotaEntity
		Set    map[string]float64
		Remove []string
	}
	if err := decode(c.request, &body); err != nil {
		return nil, err
	}
	c.details = object{"entity": body.Entity, "set": body.Set, "remove": body.Remove}
	notices := []string{}
	if user := body.Entity["user"]; user != nil && len(body.Set) > 0 {
		if name, isPrincipal := strings.CutPrefix(*user, "User:"); isPrincipal {
			notices = append(notices, fmt.Sprintf("a quota names its user without a type, so this one applies to nobody: write %s", name))
		}
	}
	return object{"notices": notices}, c.client.AlterQuotas(ctx, body.Entity, body.Set, body.Remove)
}
