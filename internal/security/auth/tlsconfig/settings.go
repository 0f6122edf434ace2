package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Settings looks up one of Kafka's ssl.* keys, and reports whether it is set. Unset keys have Kafka's defaults.
type Settings func(key string) (value string, ok bool)

// text returns a value without surrounding blanks, which Kafka drops from passwords too.
func (s Settings) text(key string) string {
	v, _ := s(key)
	return strings.TrimSpace(v)
}

func (s Settings) list(key string) []string {
	return strings.Fields(strings.ReplaceAll(s.text(key), ",", " "))
}

// policy holds the settings that a reload does not change.
type policy struct {
	tls12, tls13 bool
	suites       []uint16 // of TLS 1.2; nil means Go's defaults
	clientAuth   tls.ClientAuthType
	verifyHost   bool
	rules        []mappingRule
	// strictRevocation is only for a warning. The checks themselves are those of revocations.
	strictRevocation bool

	allowDNChanges, allowSANChanges bool
	warnings                        []string
}

func parsePolicy(s Settings) (*policy, error) {
	p := &policy{
		allowDNChanges:   strings.EqualFold(s.text("ssl.allow.dn.changes"), "true"),
		allowSANChanges:  strings.EqualFold(s.text("ssl.allow.san.changes"), "true"),
		strictRevocation: strings.EqualFold(s.text("ssl.revocation.strict"), "true"),
	}
	if err := CheckClass(engineKey, s.text(engineKey)); err != nil {
		return nil, err
	}
	for _, parse := range []func(Settings) error{p.parseVersions, p.parseSuites, p.parseVerification} {
		if err := parse(s); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *policy) parseVersions(s Settings) error {
	names := s.list("ssl.enabled.protocols")
	p.tls12, p.tls13 = len(names) == 0, len(names) == 0
	for _, name := range names {
		switch strings.ToLower(name) {
		case "tlsv1.2":
			p.tls12 = true
		case "tlsv1.3":
			p.tls13 = true
		case "tlsv1.1", "tlsv1", "sslv3", "sslv2hello": // older files list them, and Java has them disabled too
		default:
			return fmt.Errorf("ssl.enabled.protocols: unknown protocol %q: use TLSv1.2 and TLSv1.3", name)
		}
	}
	if !p.tls12 && !p.tls13 {
		return errors.New("ssl.enabled.protocols names only obsolete versions: add TLSv1.2 or TLSv1.3")
	}
	return nil
}

// javaSuite matches the names of Java's suites. Go lacks some of them, such as those with DHE.
var javaSuite = regexp.MustCompile(`^(TLS|SSL)_(((EC)?DHE?_)?(RSA|DSS|ECDSA)_WITH_\w+_SHA(256|384)?|EMPTY_RENEGOTIATION_INFO_SCSV)$`)

// parseSuites reads ssl.cipher.suites. As in Java, a TLS version is off if the list has no suite for it.
func (p *policy) parseSuites(s Settings) error {
	const allTLS13Suites = 3
	names := s.list("ssl.cipher.suites")
	if len(names) == 0 {
		return nil
	}
	known, tls13Suites := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()), 0
	for _, name := range names {
		i := slices.IndexFunc(known, func(c *tls.CipherSuite) bool { return c.Name == name })
		switch {
		case i < 0 && !javaSuite.MatchString(name):
			return fmt.Errorf("ssl.cipher.suites: unknown suite %q: use standard names such as TLS_AES_256_GCM_SHA384", name)
		case i < 0 || strings.Contains(name, "_RC4_") || strings.Contains(name, "_3DES_"):
			p.warnings = append(p.warnings, "ssl.cipher.suites: "+name+" is not supported and is left out")
		case slices.Contains(known[i].SupportedVersions, tls.VersionTLS13):
			tls13Suites++
		default:
			p.suites = append(p.suites, known[i].ID)
		}
	}
	p.tls12, p.tls13 = p.tls12 && len(p.suites) > 0, p.tls13 && tls13Suites > 0
	if !p.tls12 && !p.tls13 {
		return errors.New("ssl.cipher.suites has no supported suite for the versions in ssl.enabled.protocols: remove the setting to get safe defaults")
	}
	if p.tls13 && tls13Suites < allTLS13Suites {
		p.warnings = append(p.warnings, "ssl.cipher.suites cannot narrow TLS 1.3: AES-128-GCM, AES-256-GCM and ChaCha20-Poly1305 are all accepted")
	}
	return nil
}

func (p *policy) parseVerification(s Settings) (err error) {
	switch mode := s.text("ssl.client.auth"); mode {
	case "", "none":
	case "requested":
		p.clientAuth = tls.RequestClientCert // Endpoint.verifier does the verification
	case "required":
		p.clientAuth = tls.RequireAnyClientCert
	default:
		return fmt.Errorf("ssl.client.auth is %q: use required, requested or none", mode)
	}
	algorithm, set := s("ssl.endpoint.identification.algorithm")
	switch strings.ToLower(strings.TrimSpace(algorithm)) {
	case "https", "ldaps":
		p.verifyHost = true
	case "", "none": // "none" is librdkafka's spelling
		p.verifyHost = !set
	default:
		return fmt.Errorf("ssl.endpoint.identification.algorithm is %q: use https, or an empty value to skip the host name check", algorithm)
	}
	p.rules, err = parseRules(cmp.Or(s.text("ssl.principal.mapping.rules"), "DEFAULT"))
	return err
}

// config returns what both sides of a connection have in common.
func (p *policy) config(st *stores) *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS12, CipherSuites: p.suites, Certificates: st.keys,
		DynamicRecordSizingDisabled: true, // small first records help browsers, but a Kafka peer needs the whole frame
	}
	if !p.tls12 {
		c.MinVersion = tls.VersionTLS13
	}
	if !p.tls13 {
		c.MaxVersion = tls.VersionTLS12
	}
	return c
}

const engineKey = "ssl.engine.factory.class"

// CheckClass returns an error if a broker setting, with or without the prefix of a listener, names TLS code that only Java can run.
func CheckClass(name, class string) error {
	if strings.HasSuffix(name, engineKey) && class != "" && class != "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory" {
		return fmt.Errorf("%s: kbroker cannot run the Java class %s: remove the setting and configure a key store", name, class)
	}
	return nil
}
