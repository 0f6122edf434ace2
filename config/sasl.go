package config

import (
	"strings"
	"time"
)

// DelegationTokens sets the lifetimes of delegation tokens.
type DelegationTokens struct {
	MaxLifetime   time.Duration `key:"delegation.token.max.lifetime.ms"`
	RenewPeriod   time.Duration `key:"delegation.token.expiry.time.ms"`
	CheckInterval time.Duration `key:"delegation.token.expiry.check.interval.ms"`
}

// DelegationTokenMillis returns the lifetimes of DelegationTokens as they were configured. A Duration ends at 292 years.
func (c *Config) DelegationTokenMillis() (maxLifetime, renewPeriod int64) {
	return c.num("delegation.token.max.lifetime.ms"), c.num("delegation.token.expiry.time.ms")
}

// DelegationTokenSecret returns delegation.token.secret.key. Tokens are disabled if it is empty.
func (c *Config) DelegationTokenSecret() string {
	return strings.TrimSpace(orEmpty(c.Value("delegation.token.secret.key")))
}

// SASL holds what applies to the logins of all listeners. Package auth reads the keys of listeners and mechanisms.
type SASL struct {
	FailureDelay time.Duration `key:"connection.failed.authentication.delay.ms"`
}

// SASLMaxReceiveSize is the key for ListenerLimit that bounds a frame of a login, in bytes.
const SASLMaxReceiveSize = "sasl.server.max.receive.size"
