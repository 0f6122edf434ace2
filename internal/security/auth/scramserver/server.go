package scramserver

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base32"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

// maxMessageBytes bounds a client's message. An exchange keeps the first one until the second arrives.
const maxMessageBytes = 4 << 10

var errMalformed = errors.New("the SCRAM message is malformed")

// Lookup finds the credential of a user, or of a delegation token by its id, and the identity that it proves. The error
// explains a miss for the log. A Lookup is safe for concurrent use.
type Lookup func(m scram.Mechanism, name string, token bool) (scram.Credential, sasl.Identity, error)

// New returns sasl.Mechanism.Begin for m. The salts of unknown users derive from the cluster's id, which is the same on all
// nodes and after every restart, and which a peer learns only once it has logged in. clusterID may be nil or return "".
func New(m scram.Mechanism, lookup Lookup, clusterID func() string) func() sasl.Exchange {
	ownKey := scram.NewSalt()
	return func() sasl.Exchange {
		e := &exchange{mechanism: m, lookup: lookup, decoyKey: ownKey, saltBytes: len(ownKey), nonce: rand.Text()}
		if clusterID != nil && clusterID() != "" {
			e.decoyKey = []byte(clusterID())
		}
		return e
	}
}

type exchange struct {
	mechanism scram.Mechanism
	lookup    Lookup
	decoyKey  []byte
	saltBytes int
	// nonce is the server's part at first. The first step puts the client's part in front.
	nonce string

	// The first step sets the rest.
	header     string
	transcript string
	credential scram.Credential
	identity   sasl.Identity
	miss       error
}

func (e *exchange) Step(_ context.Context, message []byte, _ time.Time) ([]byte, *sasl.Identity, error) {
	if len(message) > maxMessageBytes {
		return nil, nil, fmt.Errorf("the SCRAM message has %d bytes, and the limit is %d", len(message), maxMessageBytes)
	}
	if e.transcript == "" {
		answer, err := e.challenge(string(message))
		return answer, nil, err
	}
	answer, err := e.verify(string(message))
	if err != nil {
		return nil, nil, err
	}
	return answer, new(e.identity), nil
}

// attributes returns the values of the two attributes that a message must begin with, and the extensions behind them.
func attributes(message, firstPrefix, secondPrefix string) (first, second string, extensions []string, err error) {
	fields := strings.Split(message, ",")
	if len(fields) < 2 {
		return "", "", nil, errMalformed
	}
	first, hasFirst := strings.CutPrefix(fields[0], firstPrefix)
	second, hasSecond := strings.CutPrefix(fields[1], secondPrefix)
	if !hasFirst || !hasSecond || first == "" || second == "" {
		return "", "", nil, errMalformed
	}
	return first, second, fields[2:], nil
}

// challenge answers client-first-message.
func (e *exchange) challenge(message string) ([]byte, error) {
	authorizationID, bare, err := sasl.CutGS2Header(message)
	if err != nil {
		return nil, err
	}
	name, clientNonce, extensions, err := attributes(bare, "n=", "r=")
	if err != nil {
		return nil, err
	}
	if name, err = sasl.UnescapeName(name); err != nil {
		return nil, err
	}
	if authorizationID != "" && authorizationID != name {
		return nil, sasl.ErrAuthorizationID
	}
	token := slices.ContainsFunc(extensions, func(x string) bool { return strings.EqualFold(x, "tokenauth=true") })
	if e.credential, e.identity, e.miss = e.lookup(e.mechanism, name, token); e.miss != nil {
		e.credential = e.decoy(name)
	}
	e.header, e.nonce = message[:len(message)-len(bare)], clientNonce+e.nonce
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, base64.StdEncoding.EncodeToString(e.credential.Salt), e.credential.Iterations)
	e.transcript = bare + "," + answer + ","
	return []byte(answer), nil
}

// decoy returns a credential that no proof matches (scramserver.R1). Its salt looks like one of NewSalt and is the same on every attempt.
func (e *exchange) decoy(name string) scram.Credential {
	salt := base32.StdEncoding.AppendEncode(nil, e.mechanism.Sign(e.decoyKey, name))
	return scram.Credential{Salt: salt[:min(len(salt), e.saltBytes)], Iterations: scram.MinIterations}
}

// verify answers client-final-message.
func (e *exchange) verify(message string) ([]byte, error) {
	m := e.mechanism
	signed, encodedProof, _ := strings.Cut(message, ",p=")
	proof, err := base64.StdEncoding.DecodeString(encodedProof)
	if err != nil || len(proof) != m.KeyBytes() {
		return nil, errMalformed
	}
	binding, nonce, _, err := attributes(signed, "c=", "r=")
	if err != nil {
		return nil, err
	}
	// librdkafka before 2.6.1 repeats its own nonce in front. The proof still covers the server's nonce (scramserver.R3).
	if !strings.HasSuffix(nonce, e.nonce) || binding != base64.StdEncoding.EncodeToString([]byte(e.header)) {
		return nil, errors.New("the final SCRAM message does not repeat the nonce and the GS2 header")
	}
	authMessage := e.transcript + signed
	clientKey := m.Sign(e.credential.StoredKey, authMessage)
	subtle.XORBytes(clientKey, clientKey, proof)
	switch matches := hmac.Equal(m.Digest(clientKey), e.credential.StoredKey); {
	case e.miss != nil:
		return nil, e.miss
	case !matches:
		return nil, sasl.WrongPasswordError{User: e.identity.User}
	}
	return base64.StdEncoding.AppendEncode([]byte("v="), m.Sign(e.credential.ServerKey, authMessage)), nil
}
