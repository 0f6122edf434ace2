package auth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth/kerberos"
	"github.com/kbroker/kbroker/internal/security/auth/oauth"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

// The classes of the JAAS login modules.
const (
	plainModule    = securityPackage + "plain.PlainLoginModule"
	scramModule    = securityPackage + "scram.ScramLoginModule"
	oauthModule    = oauthPackage + "OAuthBearerLoginModule"
	kerberosModule = "com.sun.security.auth.module.Krb5LoginModule"
)

// mechanism builds the two halves of one SASL mechanism.
type mechanism struct {
	name, module string
	server       func(*Acceptor, settings, loginModule) (func() sasl.Exchange, error)
	client       func(settings, loginModule) (Login, error)
}

var mechanisms = []mechanism{
	{sasl.PlainName, plainModule, (*Acceptor).plainServer, plainClient},
	{scram.SHA256.String(), scramModule, (*Acceptor).scramServer, scramClient},
	{scram.SHA512.String(), scramModule, (*Acceptor).scramServer, scramClient},
	{oauth.Name, oauthModule, (*Acceptor).oauthServer, oauthClient},
	{kerberos.Name, kerberosModule, (*Acceptor).kerberosServer, kerberosClient},
}

// findMechanism returns the mechanism that a key names, in any case.
func findMechanism(key, name string) (mechanism, error) {
	var known []string
	for _, m := range mechanisms {
		if strings.EqualFold(m.name, name) {
			return m, nil
		}
		known = append(known, m.name)
	}
	return mechanism{}, fmt.Errorf("%s names %q: want one of %s", key, name, strings.Join(known, ", "))
}

// checkModule enforces auth.U1 for the class of a listener's login module.
func (m mechanism) checkModule(module loginModule) error {
	if module.Class == "" || slices.ContainsFunc(mechanisms, func(other mechanism) bool { return other.module == module.Class }) {
		return nil
	}
	return fmt.Errorf("%s: kbroker cannot run the login module %s; %s uses %s", module.origin, module.Class, m.name, m.module)
}
