// Package scram holds the SCRAM credentials that the metadata stores, and derives them from passwords (RFC 5802, RFC 7677).
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"strings"
)

// Mechanism is a SCRAM variant, by its number in Kafka's protocol (KIP-554).
type Mechanism int8

// The variants that Kafka has.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// Kafka's bounds of the iterations of a credential. The lower one is the default.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// MaxNameBytes and MaxSaltBytes bound a credential, so that every stored user fits into the messages of a login.
const (
	MaxNameBytes = 1024
	MaxSaltBytes = 1024
)

// ParseMechanism returns the mechanism of a name, which may be in any case.
func ParseMechanism(name string) (Mechanism, bool) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		if strings.EqualFold(name, m.String()) {
			return m, true
		}
	}
	return 0, false
}

// Valid reports whether m is SHA256 or SHA512. The methods that compute keys require it.
func (m Mechanism) Valid() bool { return m == SHA256 || m == SHA512 }

// String returns the SASL name.
func (m Mechanism) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	}
	return "UNKNOWN"
}

// KeyBytes returns the length of keys and salted passwords.
func (m Mechanism) KeyBytes() int { return m.newHash().Size() }

func (m Mechanism) newHash() hash.Hash {
	if m == SHA512 {
		return sha512.New()
	}
	return sha256.New()
}

// Digest computes H of RFC 5802.
func (m Mechanism) Digest(data []byte) []byte {
	h := m.newHash()
	h.Write(data)
	return h.Sum(nil)
}

// Sign computes HMAC of RFC 5802.
func (m Mechanism) Sign(key []byte, text string) []byte {
	h := hmac.New(m.newHash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// Credential is what a server stores to verify a password. It is immutable.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
}

// String omits the keys, which allow guessing the password offline.
func (c Credential) String() string { return fmt.Sprintf("iterations=%d", c.Iterations) }

// NewSalt returns a random salt.
func NewSalt() []byte { return []byte(rand.Text()) }

// SaltPassword computes SaltedPassword of RFC 5802, which takes milliseconds. It fails only where FIPS 140 rules are
// enforced and forbid the arguments.
func (m Mechanism) SaltPassword(password string, salt []byte, iterations int32) ([]byte, error) {
	return pbkdf2.Key(m.newHash, password, salt, int(iterations), m.KeyBytes())
}

// FromSaltedPassword derives the stored keys. The credential keeps salt.
func (m Mechanism) FromSaltedPassword(salted, salt []byte, iterations int32) Credential {
	return Credential{Salt: salt, Iterations: iterations, StoredKey: m.Digest(m.Sign(salted, "Client Key")), ServerKey: m.Sign(salted, "Server Key")}
}

// FromPassword derives a credential with a new salt and the default iterations. It fails as SaltPassword does.
func (m Mechanism) FromPassword(password string) (Credential, error) {
	salt := NewSalt()
	salted, err := m.SaltPassword(password, salt, MinIterations)
	return m.FromSaltedPassword(salted, salt, MinIterations), err
}

// User is one credential of a named user. A user has at most one for each mechanism.
type User struct {
	Name       string
	Mechanism  Mechanism
	Credential Credential
}

// HasPassword reports whether the credential was made from a password. It takes milliseconds.
func (u User) HasPassword(password string) bool {
	c := u.Credential
	salted, err := u.Mechanism.SaltPassword(password, c.Salt, c.Iterations)
	return err == nil && hmac.Equal(u.Mechanism.FromSaltedPassword(salted, c.Salt, c.Iterations).StoredKey, c.StoredKey)
}
