package kerberos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

const (
	// maxClockSkew is the default of every Kerberos implementation.
	maxClockSkew = 5 * time.Minute
	// maxTokenBytes is twice the largest token of Active Directory.
	maxTokenBytes = 128 << 10
)

// Server returns sasl.Mechanism.Begin for the service whose keys are in the keytab. It never contacts a KDC.
func Server(keytab Keytab, rules *Rules, replays *ReplayCache) func() sasl.Exchange {
	return func() sasl.Exchange { return &exchange{keytab: keytab, rules: rules, replays: replays} }
}

type exchange struct {
	keytab  Keytab
	rules   *Rules
	replays *ReplayCache

	// accept sets context and user. offered is set once the security layers were sent.
	context securityContext
	user    string
	offered bool
}

func (e *exchange) Step(_ context.Context, token []byte, now time.Time) (answer []byte, id *sasl.Identity, err error) {
	defer recovered(&err, "the GSSAPI token")
	if len(token) > maxTokenBytes {
		return nil, nil, fmt.Errorf("the GSSAPI token has %d bytes, and the limit is %d", len(token), maxTokenBytes)
	}
	if e.user == "" {
		if answer, err = e.accept(token, now); answer != nil || err != nil {
			return answer, nil, err
		}
	}
	if !e.offered {
		e.offered = true
		answer, err = e.context.wrap(acceptor)
		return answer, nil, err
	}
	// The authorization id is ignored, as in Kafka. Clients put all sorts of names there, and the ticket alone decides.
	if err := e.context.unwrap(initiator, token); err != nil {
		return nil, nil, err
	}
	return nil, &sasl.Identity{User: e.user}, nil
}

// accept verifies an AP-REQ (RFC 4120, section 3.2.3). It returns the AP-REP if the client asks for one.
func (e *exchange) accept(token []byte, now time.Time) ([]byte, error) {
	req, err := parseRequest(token)
	if err != nil {
		return nil, err
	}
	if err := e.decrypt(req); err != nil {
		return nil, err
	}
	ticket, authenticator := &req.Ticket.DecryptedEncPart, &req.Authenticator
	e.context = securityContext{ticket.Key, uint32(authenticator.SeqNumber)}
	if len(authenticator.SubKey.KeyValue) > 0 {
		e.context.key = authenticator.SubKey
	}
	if err = checkTicket(ticket, authenticator, now); err == nil {
		err = e.replays.add(req.EncryptedAuthenticator.Cipher, now)
	}
	if t := e.context.key.KeyType; t == etypeID.RC4_HMAC || t == etypeID.DES3_CBC_SHA1_KD {
		err = errors.New("the session key is RC4 or triple DES, which RFC 8429 retires: enable AES for the service at the KDC")
	}
	if err == nil {
		e.user, err = e.rules.Apply(ticket.CName.NameString, ticket.CRealm)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", fullName(ticket.CName.NameString, ticket.CRealm), err)
	}
	if req.APOptions.At(flags.APOptionMutualRequired) == 1 {
		return replyTo(req)
	}
	return nil, nil
}

func (e *exchange) decrypt(req *messages.APReq) error {
	keys, err := e.keytab.ownKeys()
	if err != nil {
		return err
	}
	t := &req.Ticket
	if !opens(keys, t) {
		return fmt.Errorf("the ticket is for %.200q with key version %d, and no key of %s in %s opens it: check the advertised host name, or export the keytab again",
			fullName(t.SName.NameString, t.Realm), t.EncPart.KVNO, e.keytab.principal(), e.keytab.path)
	}
	if req.DecryptAuthenticator(t.DecryptedEncPart.Key) != nil {
		return errors.New("the authenticator does not belong to the ticket")
	}
	return nil
}

// opens decrypts a ticket with any key of its type. A keytab that was made from a password often has another version number than the
// KDC, which Java accepts too. The number protects nothing, because it is sent in the clear.
func opens(keys *keytab.Keytab, t *messages.Ticket) bool {
	for _, entry := range keys.Entries {
		if entry.Key.KeyType == t.EncPart.EType && t.Decrypt(entry.Key) == nil {
			return true
		}
	}
	return false
}

func checkTicket(ticket *messages.EncTicketPart, a *types.Authenticator, now time.Time) error {
	switch skew := now.Sub(a.CTime).Abs(); {
	case !a.CName.Equal(ticket.CName) || a.CRealm != ticket.CRealm:
		return errors.New("the authenticator names another client than the ticket")
	case skew > maxClockSkew:
		return fmt.Errorf("the clocks of the client and this node differ by %v, and Kerberos allows %v: synchronize them", skew.Round(time.Second), maxClockSkew)
	case ticket.StartTime.Sub(now) > maxClockSkew || ticket.Flags.At(flags.Invalid) == 1:
		return errors.New("the ticket is not valid yet: check the clocks of the KDC and this node")
	case now.Sub(ticket.EndTime) > maxClockSkew:
		return fmt.Errorf("the ticket expired %v ago: get a new one with kinit", now.Sub(ticket.EndTime).Round(time.Second))
	}
	return nil
}
