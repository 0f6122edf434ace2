package kerberos

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"
)

// Login is the client half. It is safe for concurrent use.
type Login struct {
	service string
	open    func() (*client.Client, error)

	// lock, of capacity 1, guards client and names. Unlike a mutex, it lets a waiting login give up.
	lock   chan struct{}
	client *client.Client
	// names holds the host name to use for each IP address that has no principal of its own.
	names map[string]string
}

// KeytabLogin returns a login at service/HOST that gets and renews its tickets with a keytab.
func KeytabLogin(conf *Config, service string, k Keytab) *Login {
	return &Login{service: service, lock: make(chan struct{}, 1), names: map[string]string{}, open: func() (*client.Client, error) {
		keys, err := k.ownKeys()
		if err != nil {
			return nil, err
		}
		// Active Directory does not answer the negotiation of FAST.
		c := client.NewWithKeytab(k.name.PrincipalNameString(), k.realm, keys, conf, client.DisablePAFXFAST(true))
		cache, err := requestTGT(c)
		if err != nil {
			return nil, err
		}
		return client.NewFromCCache(cache, conf, client.DisablePAFXFAST(true))
	}}
}

// requestTGT gets a ticket-granting ticket, as kinit does. The library's own Login sends an empty list of pre-authentication
// data, which RFC 4120, section 5.4.1, forbids and the KDC of Apache Directory refuses.
func requestTGT(c *client.Client) (*credentials.CCache, error) {
	realm, name := c.Credentials.Domain(), c.Credentials.CName()
	req, err := messages.NewASReqForTGT(realm, c.Config, name)
	if err != nil {
		return nil, err
	}
	req.PAData = nil
	// Like Java, ask only for types that the keytab has a key of. The KDC may know more.
	usable := slices.DeleteFunc(slices.Clone(req.ReqBody.EType), func(etype int32) bool {
		_, _, err := c.Credentials.Keytab().GetEncryptionKey(name, realm, 0, etype)
		return err != nil
	})
	if req.ReqBody.EType = usable; len(usable) == 0 {
		return nil, errors.New("the keytab has no key of a type that default_tkt_enctypes or permitted_enctypes allows")
	}
	reply, err := c.ASExchange(realm, req, 0)
	if version, ok := missingVersion(err); ok { // Like Java, try the key with the highest version instead.
		keys := c.Credentials.Keytab()
		for i := range keys.Entries {
			keys.Entries[i].KVNO = version
		}
		reply, err = c.ASExchange(realm, req, 0)
	}
	if err != nil {
		return nil, err
	}
	part := &reply.DecryptedEncPart
	tgt := &credentials.Credential{
		Key: part.Key, AuthTime: part.AuthTime, StartTime: part.StartTime, EndTime: part.EndTime, RenewTill: part.RenewTill,
	}
	tgt.Server.Realm, tgt.Server.PrincipalName = realm, req.ReqBody.SName
	if tgt.Ticket, err = reply.Ticket.Marshal(); err != nil {
		return nil, err
	}
	cache := &credentials.CCache{Credentials: []*credentials.Credential{tgt}}
	cache.DefaultPrincipal.Realm, cache.DefaultPrincipal.PrincipalName = realm, name
	return cache, nil
}

var keyNotFound = regexp.MustCompile(`matching key not found in keytab.* kvno: (\d+)`)

// missingVersion returns the key version of a KDC's reply that the keytab lacks. The library tells it only in the text of its error.
func missingVersion(err error) (uint32, bool) {
	match := keyNotFound.FindStringSubmatch(fmt.Sprint(err))
	if match == nil {
		return 0, false
	}
	version, err := strconv.ParseUint(match[1], 10, 32)
	return uint32(version), err == nil
}

// CacheLogin returns a login at service/HOST that uses the ticket which kinit has left in a file.
func CacheLogin(conf *Config, service, path string) *Login {
	return &Login{service: service, lock: make(chan struct{}, 1), names: map[string]string{}, open: func() (*client.Client, error) {
		cache, err := credentials.LoadCCache(path)
		if err != nil {
			return nil, fmt.Errorf("ticket cache %s: %w: run kinit with a cache of type FILE", path, err)
		}
		return client.NewFromCCache(cache, conf, client.DisablePAFXFAST(true))
	}}
}

// Name implements sasl.Mechanism.
func (*Login) Name() string { return Name }

// Close stops the renewal of tickets. A later Authenticate starts over.
func (l *Login) Close() {
	l.lock <- struct{}{}
	defer func() { <-l.lock }()
	l.reset()
}

func (l *Login) reset() {
	if l.client != nil {
		l.client.Destroy()
		l.client = nil
	}
}

// Authenticate implements sasl.Mechanism. A request to a KDC ignores ctx and ends by the library's timeout of 5 s.
func (l *Login) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}
	service := l.service + "/" + strings.ToLower(cmp.Or(l.names[host], host))
	hadTickets := l.client != nil
	session, token, err := l.begin(service)
	if err != nil && hadTickets { // the ticket-granting ticket may have expired
		l.reset()
		session, token, err = l.begin(service)
	}
	if err != nil && l.client != nil {
		for _, name := range namesOf(ctx, host) {
			if session, token, err := l.begin(l.service + "/" + name); err == nil {
				l.names[host] = name
				return session, token, nil
			}
		}
	}
	if err != nil {
		delete(l.names, host)
		l.reset() // the next attempt reads the keytab or the cache again
		return nil, nil, fmt.Errorf("no Kerberos ticket for %s: %w", service, err)
	}
	return session, token, nil
}

// namesOf returns the names of an IP address, which Java uses for the principal of a server that is addressed by one. As
// there, a name counts only if it resolves to the address again.
func namesOf(ctx context.Context, host string) (names []string) {
	ip := net.ParseIP(host)
	if ip == nil {
		return nil
	}
	found, _ := net.DefaultResolver.LookupAddr(ctx, host) // without a name, the first error is the one to report
	for _, name := range found {
		name = strings.ToLower(strings.TrimSuffix(name, "."))
		if addresses, _ := net.DefaultResolver.LookupIP(ctx, "ip", name); slices.ContainsFunc(addresses, ip.Equal) {
			names = append(names, name)
		}
	}
	return names
}

func (l *Login) begin(service string) (session sasl.Session, token []byte, err error) {
	defer recovered(&err, "the ticket cache or the answer of the KDC")
	if l.client == nil {
		if l.client, err = l.open(); err != nil {
			return nil, nil, err
		}
	}
	ticket, key, err := l.client.GetServiceTicket(service)
	if err != nil {
		return nil, nil, err
	}
	authenticator, err := types.NewAuthenticator(l.client.Credentials.Domain(), l.client.Credentials.CName())
	if err != nil {
		return nil, nil, err
	}
	return initiate(ticket, key, authenticator)
}

// initiate makes the first token. It asks for no AP-REP: the server proves itself by signing its wrap token with a fresh subkey.
func initiate(ticket messages.Ticket, key types.EncryptionKey, a types.Authenticator) (sasl.Session, []byte, error) {
	const bindingBytes = 16 // RFC 4121, section 4.1.1: the length of the channel bindings, their empty hash, the flags
	checksum := append(binary.LittleEndian.AppendUint32(nil, bindingBytes), make([]byte, bindingBytes)...)
	a.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: binary.LittleEndian.AppendUint32(checksum, gssapi.ContextFlagInteg)}
	if err := a.GenerateSeqNumberAndSubKey(key.KeyType, len(key.KeyValue)); err != nil {
		return nil, nil, err
	}
	req, err := messages.NewAPReq(ticket, key, a)
	if err != nil {
		return nil, nil, err
	}
	message, err := req.Marshal()
	return securityContext{a.SubKey, uint32(a.SeqNumber)}, contextToken(requestPrefix, message), err
}

// Challenge implements sasl.Session for the client: it answers the server's offer of security layers.
func (c securityContext) Challenge(offer []byte) (done bool, choice []byte, err error) {
	if err := c.unwrap(acceptor, offer); err != nil {
		return false, nil, err
	}
	choice, err = c.wrap(initiator)
	return true, choice, err
}
