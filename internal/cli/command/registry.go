package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/security/auth/clientconfig"
	"github.com/kbroker/kbroker/internal/security/auth/jaas"
)

// RegistryHelp describes how commands reach a schema registry.
const RegistryHelp = `The schema registry is the one that --registry names, or schema.registry.url in --command-config, or the profile, or else
the cluster's own. At the address of a broker, the command uses the cluster's TLS settings, and over HTTPS or on this
machine its user and password. Elsewhere it takes basic.auth.user.info, basic.auth.credentials.source=SASL_INHERIT,
bearer.auth.token and schema.registry.ssl.* from --command-config, or a user and a password from the URL.`

const registryPrefix = "schema.registry."

// RegistryFlag adds the flag that names a schema registry.
func (r *Remote) RegistryFlag(c *cobra.Command) {
	c.Flags().StringVar(&r.registry, "registry", "",
		"the `URL` of the schema registry, or several separated by commas; the default is the cluster's own")
}

// Registry returns a client of the schema registry. It connects to the cluster only to ask for the registry's address.
func (r *Remote) Registry(ctx context.Context) (*schemas.Client, error) {
	if err := r.prepare(); err != nil {
		return nil, err
	}
	properties, err := r.registryProperties()
	if err != nil {
		return nil, err
	}
	var o schemas.Options
	ofCluster := true
	if list := properties[registryPrefix+"url"]; list != "" {
		if o.URLs, err = schemas.ParseURLs(list); err != nil {
			return nil, Usagef("%v", err)
		}
		ofCluster = !slices.ContainsFunc(o.URLs, func(u *url.URL) bool { return !r.destination.hasHost(u.Hostname()) })
	} else if o.URLs, err = r.findRegistry(ctx); err != nil {
		return nil, err
	}
	if err := r.setRegistryAccess(&o, properties, ofCluster); err != nil {
		return nil, Usagef("the settings for the schema registry: %v", err)
	}
	return schemas.New(o)
}

// OtherRegistry returns a client of a second registry. It gets only the credentials in its URL and in its own file of properties,
// which may be empty.
func (r *Remote) OtherRegistry(urls, path string) (_ *schemas.Client, err error) {
	var properties map[string]string
	if path != "" {
		if properties, err = config.ReadClientProperties(path); err != nil {
			return nil, err
		}
	}
	var o schemas.Options
	if o.URLs, err = schemas.ParseURLs(urls); err != nil {
		return nil, err
	}
	if err := r.setRegistryAccess(&o, properties, false); err != nil {
		return nil, err
	}
	return schemas.New(o)
}

// AskRegistry runs fn with a client of the schema registry and the time limit of --timeout.
func (r *Remote) AskRegistry(ctx context.Context, fn func(context.Context, *schemas.Client) error) error {
	client, err := r.Registry(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return ExplainRegistry(fn(ctx, client))
}

// CompleteSubject enables shell completion of a subject as the first argument, and of files after it.
//
//go:noinline
func (r *Remote) CompleteSubject(c *cobra.Command) {
	c.ValidArgsFunction = func(c *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		ctx, cancel := context.WithTimeout(c.Context(), completeTimeout)
		defer cancel()
		_ = r.AskRegistry(ctx, func(ctx context.Context, registry *schemas.Client) (err error) {
			names, err = registry.Subjects(ctx, false)
			return err
		}) // a shell cannot show errors during completion
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// ExplainRegistry adds advice to an error of a schema registry's client.
func ExplainRegistry(err error) error {
	switch {
	case schemas.Status(err) == http.StatusUnauthorized:
		return fmt.Errorf("%w; to give credentials for the schema registry, see kbroker schema --help", err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w; --timeout gives more time", err)
	case errors.As(err, new(*url.Error)):
		return fmt.Errorf("%w; --registry names another address", err)
	}
	return err
}

func (r *Remote) findRegistry(ctx context.Context) (urls []*url.URL, err error) {
	err = r.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		urls, err = a.SchemaRegistryURLs(ctx)
		switch {
		case errors.Is(err, admin.ErrNoSchemaRegistry):
			return fmt.Errorf("%w; start them with --schema-registry, or name another registry with --registry URL", err)
		case err != nil:
			return fmt.Errorf("%w; name it with --registry URL", err)
		}
		return nil
	})
	return urls, err
}

// registryProperties returns the client's properties, with the registry that the command is to use.
func (r *Remote) registryProperties() (properties map[string]string, err error) {
	path, p := r.config, r.destination.profile
	properties = map[string]string{}
	if p != nil && path == "" {
		path, properties = p.CommandConfig, p.Properties()
	}
	if path != "" {
		if properties, err = config.ReadClientProperties(path); err != nil {
			return nil, Usagef("--command-config: %v", err)
		}
	}
	const urlKey = registryPrefix + "url"
	if p != nil && (r.config == "" || properties[urlKey] == "") {
		properties[urlKey] = cmp.Or(p.Registry, properties[urlKey])
	}
	if r.Given("registry") && r.registry == "" { // an unset shell variable must not select another registry
		return nil, Usagef("--registry is empty")
	}
	if r.registry != "" && r.registry != properties[urlKey] && r.config == "" && r.profile == "" {
		// The credentials of the current profile's registry do not go to another one.
		maps.DeleteFunc(properties, func(key, _ string) bool {
			return strings.HasPrefix(key, registryPrefix) || strings.HasPrefix(key, "basic.auth.") || strings.HasPrefix(key, "bearer.auth.")
		})
	}
	properties[urlKey] = cmp.Or(r.registry, properties[urlKey])
	return properties, nil
}

func (d *destination) hasHost(host string) bool {
	return slices.ContainsFunc(d.seeds, func(seed string) bool {
		seedHost, _, _ := net.SplitHostPort(seed) // a malformed address has no host
		return strings.EqualFold(seedHost, host) || admin.IsLoopback(seedHost) && admin.IsLoopback(host)
	})
}

// setRegistryAccess sets TLS and credentials. ofCluster tells that the registry runs on the hosts of the brokers.
func (r *Remote) setRegistryAccess(o *schemas.Options, properties map[string]string, ofCluster bool) (err error) {
	hasPrefix := func(prefix string) bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(properties)), func(key string) bool { return strings.HasPrefix(key, prefix) })
	}
	var dial clientconfig.DialFunc
	if hasPrefix(registryPrefix + "ssl.") {
		dial, err = clientconfig.TLSDialer(properties, registryPrefix)
	} else if ofCluster && hasPrefix("ssl.") {
		dial, err = clientconfig.TLSDialer(properties, "")
	}
	if o.Transport = r.RegistryTransport; o.Transport == nil {
		o.Transport = schemas.NewTransport(dial)
	}
	setting := func(key string) string { return cmp.Or(properties[registryPrefix+key], properties[key]) }
	o.User, o.Password, _ = strings.Cut(setting("basic.auth.user.info"), ":")
	o.Token = setting("bearer.auth.token")
	readable := slices.ContainsFunc(o.URLs, func(u *url.URL) bool { return u.Scheme == "http" && !admin.IsLoopback(u.Hostname()) })
	if strings.EqualFold(setting("basic.auth.credentials.source"), "SASL_INHERIT") || o.User == "" && ofCluster && !readable {
		module, _ := jaas.ParseValue(properties["sasl.jaas.config"]) // without a valid one there is no user
		o.User, o.Password = module.Options["username"], module.Options["password"]
	}
	return err
}
