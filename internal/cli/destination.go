package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/cli/profile"
	"github.com/kbroker/kbroker/internal/security/auth/clientconfig"
)

// Environment is what the process's environment contributes to the choice of a cluster. The zero value has no profiles.
type Environment struct {
	Bootstrap   string // addresses that override those of a profile, unless --profile names it
	Profile     string // replaces the file's current profile
	ProfileFile string // empty if profiles are off
}

// ProcessEnvironment reads KBROKER_BOOTSTRAP, KBROKER_PROFILE and KBROKER_PROFILES. The last names the file, or is "off".
func ProcessEnvironment() Environment {
	e := Environment{Bootstrap: os.Getenv("KBROKER_BOOTSTRAP"), Profile: os.Getenv("KBROKER_PROFILE"), ProfileFile: os.Getenv("KBROKER_PROFILES")}
	switch e.ProfileFile {
	case "off":
		e.Profile, e.ProfileFile = "", ""
	case "":
		if dir, err := os.UserConfigDir(); err == nil {
			e.ProfileFile = filepath.Join(dir, "kbroker", "profiles.yaml")
		}
	}
	return e
}

func (e Environment) loadProfiles() (*profile.Set, error) {
	if e.ProfileFile == "" {
		return &profile.Set{}, nil
	}
	return profile.Load(e.ProfileFile)
}

func (e Environment) updateProfiles(change func(*profile.Set) error) error {
	if e.ProfileFile == "" {
		return usagef("there is no file for profiles; name one with KBROKER_PROFILES")
	}
	return profile.Update(e.ProfileFile, change)
}

// selectProfile returns the named profile, or else the current one. It returns nil if none is current.
func (e Environment) selectProfile(name string) (*profile.Profile, error) {
	s, err := e.loadProfiles()
	if err != nil {
		return nil, err
	}
	if name = cmp.Or(name, e.Profile, s.Current); name != "" && s.Find(name) == nil {
		return nil, unknownProfile(name)
	}
	return s.Find(name), nil
}

func unknownProfile(name string) error {
	return usagef("there is no profile %q; kbroker profile list shows them", name)
}

// destination is a cluster's address with the options to log in there.
type destination struct {
	seeds  []string
	access []kgo.Opt
	origin string // where the address comes from; empty for the flag and the default
}

// resolveDestination takes the address from --bootstrap, --profile, the environment, the current profile or the default, in
// this order. --bootstrap gets a profile's credentials only together with --profile, because it may belong to another cluster.
func (r *remote) resolveDestination() (d *destination, err error) {
	if r.given("profile") && r.profile == "" { // an unset shell variable must not select the current profile
		return nil, usagef("--%sprofile is empty", r.flagPrefix)
	}
	byFlag := r.given("bootstrap")
	var p *profile.Profile
	if r.profile != "" || !byFlag && r.Env.Bootstrap == "" {
		if p, err = r.Env.selectProfile(r.profile); err != nil {
			return nil, err
		}
	}
	d = &destination{seeds: splitSeeds(r.bootstrap)}
	switch {
	case byFlag:
	case r.Env.Bootstrap != "" && r.profile == "":
		d.seeds, d.origin = splitSeeds(r.Env.Bootstrap), "KBROKER_BOOTSTRAP"
	case p != nil:
		d.seeds, d.origin = splitSeeds(p.Bootstrap), "profile "+p.Name+" (see kbroker profile --help)"
	}
	switch {
	case len(d.seeds) == 0:
		err = usagef("%s is empty", cmp.Or(d.origin, "--"+r.flagPrefix+"bootstrap"))
	case r.config != "":
		d.access, err = readClientConfig(r.config)
	case p != nil:
		d.access, err = profileAccess(p)
	}
	if err != nil {
		return nil, err
	}
	return d, nil
}

// given reports whether a connection flag is on the command line.
func (r *remote) given(flag string) bool { return r.flags != nil && r.flags.Changed(r.flagPrefix+flag) }

func profileAccess(p *profile.Profile) (opts []kgo.Opt, err error) {
	switch {
	case p.CommandConfig == "":
		opts, err = clientconfig.Options(p.Properties(), nil)
	case p.User != "" || p.TLS || p.CA != "":
		err = usagef("--command-config replaces --user, --tls and --tls-ca; an empty value removes a setting")
	default:
		opts, err = readClientConfig(p.CommandConfig)
	}
	if err != nil {
		return nil, usagef("profile %s: %v", p.Name, err)
	}
	return opts, nil
}

// unreachable explains a failed connection and names the origin of an address that the user has not typed.
func (d *destination) unreachable(err error) error {
	if err = unreachable(d.seeds, err); d.origin != "" {
		return fmt.Errorf("%w; the address comes from %s", err, d.origin)
	}
	return err
}
