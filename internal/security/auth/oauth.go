package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	kgooauth "github.com/twmb/franz-go/pkg/sasl/oauth"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/security/auth/oauth"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
)

const (
	securedValidator   = "OAuthBearerValidatorCallbackHandler"
	unsecuredValidator = "OAuthBearerUnsecuredValidatorCallbackHandler"
	securedLogin       = "OAuthBearerLoginCallbackHandler"
	unsecuredLogin     = "OAuthBearerUnsecuredLoginCallbackHandler"

	oauthPrefix = "sasl.oauthbearer."
	keySetKey   = oauthPrefix + "jwks.endpoint.url"
	groupsKey   = oauthPrefix + "groups.claim.name"
	tokenURLKey = oauthPrefix + "token.endpoint.url"

	// providerTimeout is the default of sasl.login.connect.timeout.ms and of sasl.login.read.timeout.ms.
	providerTimeout = 5 * time.Second
	// minFetchPause keeps a pause of 0 in the configuration from flooding the provider.
	minFetchPause = 10 * time.Millisecond
)

// oauthServer verifies signatures as soon as a key set is configured. Kafka also wants the handler class for that, and
// silently accepts forged tokens without it.
func (a *Acceptor) oauthServer(s settings, module loginModule) (func() sasl.Exchange, error) {
	if class := s.class(serverHandlerKey); class == unsecuredValidator || class == "" && s.text(keySetKey) == "" {
		return a.unsecuredServer(s, module)
	}
	keys, err := a.keySet(s, module)
	if err != nil {
		return nil, err
	}
	for _, claim := range []string{"audience", "issuer"} {
		if s.text(oauthPrefix+"expected."+claim) == "" && !strings.EqualFold(s.text(oauthPrefix+"allow.unverified."+claim), "true") {
			return nil, fmt.Errorf("OAUTHBEARER would accept tokens of any %[2]s, including those that were made for others: "+
				"set %[1]sexpected.%[2]s, or %[1]sallow.unverified.%[2]s=true if that is intended", oauthPrefix, claim)
		}
	}
	return a.tokenServer(s, &oauth.Validator{
		Keys: keys, Issuer: s.text(oauthPrefix + "expected.issuer"), Audiences: s.list(oauthPrefix + "expected.audience"),
		SubjectClaim: s.text(oauthPrefix + "sub.claim.name"), ClockSkew: s.duration(oauthPrefix+"clock.skew.seconds", time.Second),
	}), nil
}

// tokenServer completes a validator with the settings that signed and unsigned tokens share.
func (a *Acceptor) tokenServer(s settings, v *oauth.Validator) func() sasl.Exchange {
	v.FallbackClaim = s.text(oauthPrefix + "fallback.sub.claim.name")
	required := s.text(oauthPrefix + "verified.email.required")
	v.RequireVerifiedEmail, v.AllowUnverifiedEmail = strings.EqualFold(required, "true"), strings.EqualFold(required, "false")
	v.GroupsClaim = s.text(groupsKey)
	if a.AdmitToken != nil {
		v.Admit = func(id *sasl.Identity, origin oauth.Origin) error { return a.AdmitToken(s.listener, id, origin) }
	}
	return oauth.Server(v)
}

// keySet reads a file at once, so that a wrong path stops the start. A provider that is down does not stop it.
func (a *Acceptor) keySet(s settings, module loginModule) (*oauth.KeySet, error) {
	endpoint, err := s.endpoint(keySetKey, module)
	if err != nil {
		return nil, err
	}
	keys, skipLog := oauth.NewKeySet(endpoint), logging.Limit(a.Logger, time.Hour, 10)
	keys.Skipped = func(id string, reason error) {
		skipLog.Warn("a key of the OAuth provider cannot be used, so its tokens are refused", zap.String("kid", id), zap.Error(reason))
	}
	if endpoint.IsFile() {
		if err := keys.Fetch(context.Background()); err != nil {
			return nil, fmt.Errorf("%s: %w", s.name(keySetKey), err)
		}
	}
	pause := func(key string) time.Duration {
		return max(minFetchPause, s.duration(oauthPrefix+"jwks.endpoint."+key, time.Millisecond))
	}
	schedule := oauth.Schedule{Refresh: pause("refresh.ms"), Backoff: pause("retry.backoff.ms"), MaxBackoff: pause("retry.backoff.max.ms")}
	log := logging.Limit(a.Logger, time.Minute, 1)
	a.refreshers = append(a.refreshers, func(ctx context.Context) {
		keys.Run(ctx, schedule, func(err error) {
			log.Warn("cannot fetch the keys of the OAuth provider; only the keys fetched earlier are used", zap.String("key", s.name(keySetKey)), zap.Error(err))
		})
	})
	return keys, nil
}

func (a *Acceptor) unsecuredServer(s settings, module loginModule) (func() sasl.Exchange, error) {
	if module.Class != oauthModule { // naming the mechanism alone must not open the listener to every client
		return nil, fmt.Errorf("OAUTHBEARER needs %s; to accept unsigned tokens in a test, put '%s required;' into %s", keySetKey, oauthModule, module.origin)
	}
	skew, err := module.duration("unsecuredValidatorAllowableClockSkewMs", "0", time.Millisecond)
	if err != nil {
		return nil, err
	}
	a.Logger.Warn("INSECURE: OAUTHBEARER accepts unsigned tokens, so ANY CLIENT CAN LOG IN AS ANY USER; use this only in tests",
		zap.String("set", s.prefixes[1]+keySetKey))
	return a.tokenServer(s, &oauth.Validator{
		SubjectClaim:   cmp.Or(module.Options["unsecuredValidatorPrincipalClaimName"], "sub"),
		ScopeClaim:     cmp.Or(module.Options["unsecuredValidatorScopeClaimName"], "scope"),
		RequiredScopes: strings.Fields(module.Options["unsecuredValidatorRequiredScope"]), ClockSkew: skew,
	}), nil
}

// endpoint returns the URL of a key. As in Kafka, the ssl.* options of the JAAS module configure https.
func (s settings) endpoint(key string, module loginModule) (oauth.Endpoint, error) {
	trust, err := tlsconfig.Client(func(key string) (string, bool) { v, ok := module.Options[key]; return v, ok })
	if err != nil {
		return oauth.Endpoint{}, fmt.Errorf("%s: %w", module.origin, err)
	}
	timeout := func(key string) time.Duration { return cmp.Or(s.duration(key, time.Millisecond), providerTimeout) }
	endpoint, err := oauth.NewEndpoint(s.text(key), &http.Client{
		Transport: providerTransport(trust.Config), Timeout: timeout("sasl.login.connect.timeout.ms") + timeout("sasl.login.read.timeout.ms"),
	})
	if err != nil {
		return endpoint, fmt.Errorf("%s: %w", s.name(key), err)
	}
	return endpoint, nil
}

// providerTransport sends each request on a connection of its own, with the TLS configuration for its host.
type providerTransport func(host string) *tls.Config

func (t providerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Response != nil && req.Response.TLS != nil && req.URL.Scheme != "https" {
		return nil, errors.New("the provider redirects from https to http")
	}
	return (&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: t(req.URL.Hostname()), DisableKeepAlives: true}).RoundTrip(req)
}

func oauthClient(s settings, module loginModule) (Login, error) {
	newSource, extensionPrefix := s.providerSource, "extension_"
	if class := s.class(loginHandlerKey); class == unsecuredLogin || class == "" && s.text(tokenURLKey) == "" {
		newSource, extensionPrefix = unsignedSource, "unsecuredLoginExtension_"
	}
	source, err := newSource(module)
	if err != nil {
		return nil, err
	}
	extensions := module.withPrefix(extensionPrefix)
	return kgooauth.Oauth(func(ctx context.Context) (kgooauth.Auth, error) {
		token, err := source(ctx)
		return kgooauth.Auth{Token: token, Extensions: extensions}, err
	}), nil
}

func (s settings) providerSource(module loginModule) (oauth.Source, error) {
	const idKey, secretKey = oauthPrefix + "client.credentials.client.id", oauthPrefix + "client.credentials.client.secret"
	endpoint, err := s.endpoint(tokenURLKey, module)
	id, secret := cmp.Or(s.text(idKey), module.Options["clientId"]), cmp.Or(s.text(secretKey), module.Options["clientSecret"])
	switch {
	case err != nil:
		return nil, err
	case endpoint.IsFile():
		return oauth.FromFile(endpoint), nil
	case id == "" || secret == "":
		return nil, fmt.Errorf("%s needs %s and %s; assertions are not supported", s.name(tokenURLKey), idKey, secretKey)
	}
	return oauth.ClientCredentials(endpoint, id, secret, cmp.Or(s.text(oauthPrefix+"scope"), module.Options["scope"])), nil
}

func unsignedSource(module loginModule) (oauth.Source, error) {
	claims := map[string]any{}
	for name, value := range module.withPrefix("unsecuredLoginStringClaim_") {
		claims[name] = value
	}
	if len(claims) == 0 {
		return nil, fmt.Errorf("a login with OAUTHBEARER needs %s, or unsecuredLoginStringClaim_sub in %s", tokenURLKey, module.origin)
	}
	for name, value := range module.withPrefix("unsecuredLoginListClaim_") {
		_, n := utf8.DecodeRuneInString(value) // the first character is the separator
		claims[name] = strings.Split(value[n:], value[:n])
	}
	for name, value := range module.withPrefix("unsecuredLoginNumberClaim_") {
		var err error
		if claims[name], err = strconv.ParseFloat(value, 64); err != nil {
			return nil, fmt.Errorf("%s: unsecuredLoginNumberClaim_%s must be a number", module.origin, name)
		}
	}
	lifetime, err := module.duration("unsecuredLoginLifetimeSeconds", "3600", time.Second)
	return oauth.Unsigned(claims, lifetime), err
}
