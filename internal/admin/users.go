package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// Credential describes one SCRAM password of a user. It holds nothing secret.
type Credential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

// Credentials returns the credentials of the named users, or of all users without names.
func (c *Client) Credentials(ctx context.Context, names ...string) ([]Credential, error) {
	users, err := c.Kadm.DescribeUserSCRAMs(ctx, slices.Compact(slices.Sorted(slices.Values(names)))...)
	credentials := []Credential{}
	for _, u := range users.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			return nil, fmt.Errorf("user %s does not exist; kbroker user list shows what there is", u.User)
		}
		if u.Err != nil {
			return nil, Refused("user "+u.User, u.Err, u.ErrMessage)
		}
		for _, info := range u.CredInfos {
			credentials = append(credentials, Credential{u.User, scram.Mechanism(info.Mechanism).String(), info.Iterations})
		}
	}
	return credentials, err
}

// SetPassword creates or replaces credentials, and returns those that it has set before the first error. The password itself
// does not leave this process.
func (c *Client) SetPassword(ctx context.Context, credentials []Credential, password string) ([]Credential, error) {
	return alterCredentials(credentials, func(u Credential, m scram.Mechanism) (kadm.AlteredUserSCRAMs, error) {
		switch {
		case password == "":
			return nil, errors.New("the password is empty")
		case u.Iterations < scram.MinIterations || u.Iterations > scram.MaxIterations:
			return nil, fmt.Errorf("%d iterations: want %d to %d", u.Iterations, scram.MinIterations, scram.MaxIterations)
		}
		salt := scram.NewSalt()
		salted, err := m.SaltPassword(password, salt, u.Iterations)
		if err != nil {
			return nil, err
		}
		return c.Kadm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
			{User: u.User, Mechanism: kadm.ScramMechanism(m), Iterations: u.Iterations, Salt: salt, SaltedPassword: salted},
		})
	})
}

// DeleteCredentials returns the credentials that it has deleted before the first error. ACLs and tokens of the users stay.
func (c *Client) DeleteCredentials(ctx context.Context, credentials []Credential) ([]Credential, error) {
	return alterCredentials(credentials, func(u Credential, m scram.Mechanism) (kadm.AlteredUserSCRAMs, error) {
		return c.Kadm.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: u.User, Mechanism: kadm.ScramMechanism(m)}}, nil)
	})
}

// alterCredentials sends one request for each credential, because a request may name a user only once.
func alterCredentials(
	credentials []Credential, alter func(Credential, scram.Mechanism) (kadm.AlteredUserSCRAMs, error),
) ([]Credential, error) {
	done := []Credential{}
	for _, u := range credentials {
		m, ok := scram.ParseMechanism(u.Mechanism)
		if !ok {
			return done, fmt.Errorf("mechanism %q: want SCRAM-SHA-256 or SCRAM-SHA-512", u.Mechanism)
		}
		results, err := alter(u, m)
		result := results[u.User]
		if err := cmp.Or(Refused("user "+u.User, result.Err, result.ErrMessage), err); err != nil {
			return done, err
		}
		done = append(done, u)
	}
	return done, nil
}
