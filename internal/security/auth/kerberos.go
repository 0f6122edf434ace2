package auth

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/security/auth/kerberos"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

const (
	systemKerberosConfig = "/etc/krb5.conf"
	wantKeytab           = kerberosModule + ` required useKeyTab=true keyTab="FILE" principal="NAME@REALM";`
)

// kerberosConfig reads krb5.conf. The system's file may be missing, because a listener needs no KDC.
func kerberosConfig() (*kerberos.Config, error) {
	path := cmp.Or(javaProperties()["java.security.krb5.conf"], os.Getenv("KRB5_CONFIG"), systemKerberosConfig)
	if _, err := os.Stat(path); path == systemKerberosConfig && errors.Is(err, fs.ErrNotExist) {
		path = os.DevNull
	}
	c, err := kerberos.LoadConfig(path, readText)
	if err != nil {
		return nil, fmt.Errorf("the Kerberos configuration %s: %w", path, err)
	}
	return c, nil
}

// filePath removes the type from the name of a keytab or a ticket cache.
func filePath(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "FILE:"), "file:")
}

func (a *Acceptor) kerberosServer(s settings, module loginModule) (func() sasl.Exchange, error) {
	const rulesKey = "sasl.kerberos.principal.to.local.rules"
	if module.Options["keyTab"] == "" || module.Options["principal"] == "" {
		return nil, fmt.Errorf("%s includes GSSAPI, and %s has no keyTab and principal: enable other mechanisms, or give %s", s.name(enabledKey), module.origin, wantKeytab)
	}
	conf, err := kerberosConfig()
	if err != nil {
		return nil, err
	}
	keytab, err := kerberos.OpenKeytab(filePath(module.Options["keyTab"]), module.Options["principal"], conf.LibDefaults.DefaultRealm)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", module.origin, err)
	}
	rules, err := kerberos.ParseRules(s.text(rulesKey), cmp.Or(conf.LibDefaults.DefaultRealm, keytab.Realm()))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.name(rulesKey), err)
	}
	return kerberos.Server(keytab, rules, &a.replays), nil
}

func kerberosClient(s settings, module loginModule) (Login, error) {
	const serviceKey = "sasl.kerberos.service.name"
	path, service := filePath(module.Options["keyTab"]), cmp.Or(module.Options["serviceName"], s.text(serviceKey))
	switch {
	case path == "" && !module.Enabled("useTicketCache"):
		return nil, fmt.Errorf("the SASL mechanism is GSSAPI, and %s has neither keyTab nor useTicketCache=true: choose another mechanism, or give %s", module.origin, wantKeytab)
	case service == "":
		return nil, errors.New(serviceKey + " is not set: want the first part of the brokers' principal, such as kafka")
	}
	conf, err := kerberosConfig()
	if err != nil {
		return nil, err
	}
	if path == "" || module.Enabled("useTicketCache") && !module.Enabled("useKeyTab") {
		cache := cmp.Or(module.Options["ticketCache"], os.Getenv("KRB5CCNAME"), "/tmp/krb5cc_"+strconv.Itoa(os.Getuid()))
		return kerberos.CacheLogin(conf, service, filePath(cache)), nil
	}
	keytab, err := kerberos.OpenKeytab(path, module.Options["principal"], conf.LibDefaults.DefaultRealm)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", module.origin, err)
	}
	return kerberos.KeytabLogin(conf, service, keytab), nil
}
