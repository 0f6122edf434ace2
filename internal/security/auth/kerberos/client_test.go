package kerberos

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/stretchr/testify/require"
)

// strictKDC serves a realm on a loopback port. Like Apache Directory, it hangs up on an empty list of pre-authentication data.
type strictKDC struct {
	*realm
	logins atomic.Int32
	// expired makes it refuse the ticket-granting tickets that it has issued so far.
	expired atomic.Bool
	// sessionKey is that of the last ticket-granting ticket.
	sessionKey types.EncryptionKey
}

func (k *strictKDC) serve(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		var size uint32
		_ = binary.Read(conn, binary.BigEndian, &size) // an empty request gets no answer
		request, _ := io.ReadAll(io.LimitReader(conn, int64(size)))
		if reply, err := k.answer(request); err == nil {
			_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(reply))), reply...)) // the login fails
		}
		_ = conn.Close()
	}
}

func (k *strictKDC) answer(request []byte) ([]byte, error) {
	var as messages.ASReq
	if as.Unmarshal(request) == nil {
		if bytes.Contains(request, []byte{0xa3, 2, 0x30, 0}) {
			return nil, errors.New("empty padata")
		}
		k.logins.Add(1)
		k.expired.Store(false)
		key, _, keyErr := k.keys.GetEncryptionKey(as.ReqBody.CName, "TEST", 1, aes)
		fields, err := k.issue(as.ReqBody, key, keyusage.AS_REP_ENCPART)
		fields.MsgType, k.sessionKey = msgtype.KRB_AS_REP, fields.DecryptedEncPart.Key
		if err := errors.Join(keyErr, err); err != nil {
			return nil, err
		}
		return (&messages.ASRep{KDCRepFields: fields}).Marshal()
	}
	var tgs messages.TGSReq
	if err := tgs.Unmarshal(request); err != nil {
		return nil, err
	}
	if k.expired.Load() {
		refusal := messages.NewKRBError(tgs.ReqBody.SName, "TEST", errorcode.KRB_AP_ERR_TKT_EXPIRED, "")
		return refusal.Marshal()
	}
	fields, err := k.issue(tgs.ReqBody, k.sessionKey, keyusage.TGS_REP_ENCPART_SESSION_KEY)
	if err != nil {
		return nil, err
	}
	fields.MsgType = msgtype.KRB_TGS_REP
	return (&messages.TGSRep{KDCRepFields: fields}).Marshal()
}

func (k *strictKDC) issue(req messages.KDCReqBody, replyKey types.EncryptionKey, usage uint32) (messages.KDCRepFields, error) {
	start := time.Now().UTC().Add(-time.Second)
	end := start.Add(time.Hour)
	ticket, key, ticketErr := messages.NewTicket(req.CName, "TEST", req.SName, "TEST", types.NewKrbFlags(), k.keys, aes, 1, start, start, end, end)
	part := messages.EncKDCRepPart{
		Key: key, Nonce: req.Nonce, Flags: types.NewKrbFlags(), AuthTime: start, StartTime: start, EndTime: end, SRealm: "TEST", SName: req.SName,
	}
	plain, marshalErr := part.Marshal()
	sealed, err := crypto.GetEncryptedData(plain, replyKey, usage, 1)
	fields := messages.KDCRepFields{PVNO: 5, CRealm: "TEST", CName: req.CName, Ticket: ticket, EncPart: sealed, DecryptedEncPart: part}
	return fields, errors.Join(ticketErr, marshalErr, err)
}

func TestKeytabLoginAtAStrictKDC(t *testing.T) {
	kdc := &strictKDC{realm: newRealm(t)}
	for _, name := range []string{"krbtgt/TEST", "svc/app1", "kafka/other.invalid"} {
		kdc.addKey(name, 1, aes)
	}
	kdc.export()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { kdc.serve(l) })
	defer serving.Wait()
	defer l.Close()

	conf, err := config.NewFromString("[libdefaults]\ndefault_realm = TEST\nudp_preference_limit = 1\n" +
		"[realms]\nTEST = {\nkdc = " + l.Addr().String() + "\n}\n")
	require.NoError(t, err)
	keytab, err := OpenKeytab(kdc.path, "svc/app1", "TEST")
	require.NoError(t, err)
	login := KeytabLogin(conf, "kafka", keytab)
	defer login.Close()

	_, token, err := login.Authenticate(t.Context(), "broker.invalid:9092")
	require.NoError(t, err)
	_, _, err = kdc.step(kdc.begin(), token)
	require.NoError(t, err)
	require.EqualValues(t, 1, kdc.logins.Load())

	kdc.expired.Store(true)
	_, _, err = login.Authenticate(t.Context(), "other.invalid:9092")
	require.NoError(t, err, "an expired ticket-granting ticket is replaced within the same attempt")
	require.EqualValues(t, 2, kdc.logins.Load())

	// The keytab has the right key under another version, and an outdated one that was added later.
	kdc.exportAsVersion(7)
	keys, err := keytab.load()
	require.NoError(t, err)
	require.NoError(t, keys.AddEntry("svc/app1", "TEST", "outdated", time.Now().Add(time.Hour), 6, aes))
	(&realm{TB: t, keys: keys, path: kdc.path}).export()
	login.Close()
	_, token, err = login.Authenticate(t.Context(), "broker.invalid:9092")
	require.NoError(t, err)
	_, _, err = kdc.step(kdc.begin(), token)
	require.NoError(t, err)
}

func TestEncryptionTypesAreJavas(t *testing.T) {
	const sha384 = etypeID.AES256_CTS_HMAC_SHA384_192
	types := func(line string) []int32 {
		conf, err := LoadConfig("krb5.conf", func(string) (string, error) { return "[libdefaults]\n" + line, nil })
		require.NoError(t, err)
		return conf.LibDefaults.DefaultTktEnctypeIDs
	}
	require.Contains(t, types(""), sha384)
	require.Contains(t, types("permitted_enctypes = DEFAULT -rc4"), sha384)
	require.Equal(t, []int32{sha384}, types("permitted_enctypes = aes256-cts-hmac-sha384-192"))
	require.NotContains(t, types("default_tkt_enctypes = aes256-cts-hmac-sha1-96"), sha384)
}
