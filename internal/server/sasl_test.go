package server

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/security/auth/sasl"
	"github.com/kbroker/kbroker/internal/server/api"
)

const (
	aliceToken      = "\x00alice\x00pw"
	sessionLifetime = 3 * time.Second
)

// saslClient is a connection to a listener with PLAIN, and with the same mechanism under the name BRIEF with a lifetime.
type saslClient struct {
	*testing.T
	net.Conn
	listener *pipes
}

// withSASL fails the test if any request but ApiVersions is served for another user than alice. It returns how many were served.
func withSASL(t *testing.T, test func(c saslClient)) int32 {
	var served atomic.Int32
	synctest.Test(t, func(t *testing.T) {
		listener, plain := newPipes(), sasl.Plain(map[string]string{"alice": "pw", "bob": "other", "`": "password"})
		f := start(t, nil, Listener{Name: "SASL", Socket: listener, SASL: []sasl.Mechanism{
			{Name: "PLAIN", Begin: plain}, {Name: "BRIEF", Begin: plain, MaxLifetime: sessionLifetime}, {Name: "GSSAPI", Begin: plain},
		}})
		f.service.serve = func(_ context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			if a.Key != int16(kmsg.ApiVersions) {
				if served.Add(1); r.Peer.Principal.Name != "alice" {
					t.Errorf("%s was served for %v", a.Name(), r.Peer.Principal)
				}
			}
			answer := func() { reply(api.Reply{Message: r.Body.ResponseKind()}) }
			if a.Overlaps {
				time.AfterFunc(time.Second, answer)
				return
			}
			answer()
		}
		test(saslClient{T: t, listener: listener}.redial())
	})
	return served.Load()
}

func (c saslClient) redial() saslClient {
	c.Conn = c.listener.dial(c.T, "127.0.0.1")
	c.SetDeadline(time.Time{})
	return c
}

// post writes in the background, because a pipe has no buffer.
func (c saslClient) post(frames ...[]byte) { go c.Write(slices.Concat(frames...)) }

func (c saslClient) call(req kmsg.Request) kmsg.Response {
	c.Helper()
	c.post(encode(1, req))
	_, body := readAnswer(c.T, c.Conn)
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		body = body[1:]
	}
	resp := req.ResponseKind()
	require.NoError(c.T, resp.ReadFrom(body))
	return resp
}

func (c saslClient) requireClosedBy(frame []byte) {
	c.Helper()
	began := time.Now()
	c.post(frame)
	requireClosed(c.T, c.Conn)
	require.Less(c.T, time.Since(began), time.Second)
}

func handshakeFor(mechanism string) kmsg.Request {
	return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}
}

func tokenRequest(version int16, token string) kmsg.Request {
	return &kmsg.SASLAuthenticateRequest{Version: version, SASLAuthBytes: []byte(token)}
}

func (c saslClient) logIn(mechanism string, version int16, token string) *kmsg.SASLAuthenticateResponse {
	c.Helper()
	require.Zero(c.T, c.call(handshakeFor(mechanism)).(*kmsg.SASLHandshakeResponse).ErrorCode)
	return c.call(tokenRequest(version, token)).(*kmsg.SASLAuthenticateResponse)
}

func bareToken(token string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)
}

func TestSASLLoginAndReauthenticationInOneWrite(t *testing.T) {
	require.EqualValues(t, 2, withSASL(t, func(c saslClient) {
		var frames [][]byte
		for i, req := range []kmsg.Request{
			&kmsg.ApiVersionsRequest{Version: 99}, &kmsg.ApiVersionsRequest{}, handshakeFor("BRIEF"), tokenRequest(0, aliceToken),
			produceRequest(nil), handshakeFor("BRIEF"), tokenRequest(2, aliceToken), metadataRequest(),
		} {
			frames = append(frames, encode(int32(i), req))
		}
		c.post(frames...)
		for i := range frames {
			correlation, _ := readAnswer(c.T, c.Conn)
			require.EqualValues(c.T, i, correlation, "the slow Produce is answered before the handshake")
		}
	}))
}

func TestSASLHandshakeV0UsesBareTokens(t *testing.T) {
	require.EqualValues(t, 1, withSASL(t, func(c saslClient) {
		c.call(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
		c.post(bareToken(aliceToken))
		answer, err := io.ReadAll(io.LimitReader(c.Conn, 4))
		require.NoError(c.T, err)
		require.Equal(c.T, bareToken(""), answer)
		c.call(metadataRequest())
		for _, bad := range [][]byte{bareToken("\x00alice\x00no"), bareToken(""), {0xff, 0, 0, 0}} {
			c = c.redial()
			c.call(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
			c.requireClosedBy(bad)
		}
	}))
}

// PLAIN stands in for Kerberos. The token of the user "`" starts with the same byte as a ticket.
func TestSASLKerberosNeedsNoHandshake(t *testing.T) {
	const token = "`\x00`\x00password"
	withSASL(t, func(c saslClient) {
		c.post(bareToken(token))
		answer, err := io.ReadAll(io.LimitReader(c.Conn, 4))
		require.NoError(c.T, err)
		require.Equal(c.T, bareToken(""), answer)
		for range 2 { // only an authenticated client gets a second answer
			c.call(&kmsg.ApiVersionsRequest{})
		}
		c.redial().requireClosedBy(bareToken(token + "!"))
		c = c.redial()
		c.call(&kmsg.ApiVersionsRequest{})
		c.requireClosedBy(bareToken(token))
	})
}

func TestSASLRequestsOutOfTurnAreNotServed(t *testing.T) {
	require.Zero(t, withSASL(t, func(c saslClient) {
		for _, req := range []kmsg.Request{metadataRequest(), produceRequest(nil), tokenRequest(1, aliceToken)} {
			c.redial().requireClosedBy(encode(1, req))
		}
		c.call(&kmsg.ApiVersionsRequest{})
		c.requireClosedBy(encode(1, &kmsg.ApiVersionsRequest{}))

		c = c.redial()
		refusal := c.call(handshakeFor("plain")).(*kmsg.SASLHandshakeResponse)
		require.Equal(c.T, kerr.UnsupportedSaslMechanism.Code, refusal.ErrorCode)
		require.Equal(c.T, []string{"PLAIN", "BRIEF", "GSSAPI"}, refusal.SupportedMechanisms)
		c.requireClosedBy(nil)

		c = c.redial()
		c.call(handshakeFor("PLAIN"))
		require.Equal(c.T, kerr.IllegalSaslState.Code, c.call(&kmsg.ListGroupsRequest{Version: 4}).(*kmsg.ListGroupsResponse).ErrorCode)
		c.requireClosedBy(nil)
	}))
}

func TestSASLFailureIsAnsweredAfterTheDelay(t *testing.T) {
	withSASL(t, func(c saslClient) {
		began := time.Now()
		require.Equal(c.T, kerr.SaslAuthenticationFailed.Code, c.logIn("PLAIN", 2, "garbage").ErrorCode)
		require.Equal(c.T, 100*time.Millisecond, time.Since(began))
		c.requireClosedBy(encode(1, tokenRequest(2, aliceToken)))
	})
}

func TestSASLSessionEndsUnlessRenewed(t *testing.T) {
	require.EqualValues(t, 2, withSASL(t, func(c saslClient) {
		require.EqualValues(c.T, 3000, c.logIn("BRIEF", 1, aliceToken).SessionLifetimeMillis)
		time.Sleep(2 * sessionLifetime)
		require.Zero(c.T, c.logIn("BRIEF", 0, aliceToken).ErrorCode, "an idle client may be late")
		c.call(handshakeFor("BRIEF")) // too soon, so it goes to the handler
		c.call(metadataRequest())
		time.Sleep(sessionLifetime)
		c.requireClosedBy(encode(1, metadataRequest()))
	}))
}

func TestSASLReauthenticationKeepsUserAndMechanism(t *testing.T) {
	withSASL(t, func(c saslClient) {
		c.logIn("BRIEF", 2, aliceToken)
		require.Equal(c.T, "Cannot change principals during re-authentication from User.alice: User.bob", *c.logIn("BRIEF", 2, "\x00bob\x00other").ErrorMessage)
		c.requireClosedBy(nil)
		for mechanism, closesAfter := range map[string]time.Duration{"PLAIN": 0, "BRIEF": loginTimeout} {
			c = c.redial()
			c.logIn("BRIEF", 2, aliceToken)
			c.call(handshakeFor(mechanism))
			time.Sleep(closesAfter)
			c.requireClosedBy(nil)
		}
	})
}

func TestSASLFramesAreBoundedPerConnectionAndInAll(t *testing.T) {
	const limit = 524288 // sasl.server.max.receive.size
	head := func(size uint32, key kmsg.Key) []byte {
		return append(binary.BigEndian.AppendUint32(nil, size), 0, byte(key))
	}
	withSASL(t, func(c saslClient) {
		c.redial().requireClosedBy(head(smallLoginFrame+1, kmsg.ApiVersions))
		c.call(handshakeFor("PLAIN"))
		c.requireClosedBy(head(limit+1, kmsg.SASLAuthenticate))
		padded := tokenRequest(2, aliceToken).(*kmsg.SASLAuthenticateRequest)
		padded.UnknownTags.Set(1, make([]byte, smallLoginFrame))
		c = c.redial()
		c.call(handshakeFor("PLAIN"))
		c.requireClosedBy(encode(1, padded))
		c.redial().logIn("PLAIN", 1, string(make([]byte, limit-100)))
		for range largeLoginBytes / limit {
			c = c.redial()
			c.call(handshakeFor("PLAIN"))
			c.post(head(limit, kmsg.SASLAuthenticate))
		}
		synctest.Wait()
		began := time.Now()
		require.Zero(c.T, c.redial().logIn("PLAIN", 2, aliceToken).ErrorCode)
		require.Zero(c.T, time.Since(began), "a small token does not wait")
		time.AfterFunc(time.Second, func() { c.Close() })
		c.redial().logIn("PLAIN", 2, string(make([]byte, smallLoginFrame)))
		require.Equal(c.T, 1100*time.Millisecond, time.Since(began), "a large one waits until another leaves")
	})
}

// FuzzSASLStream sends any bytes to a listener. withSASL checks that they get nothing served without a login.
func FuzzSASLStream(f *testing.F) {
	f.Add(slices.Concat(encode(1, &kmsg.ApiVersionsRequest{Version: 3}), encode(2, handshakeFor("BRIEF")), encode(3, tokenRequest(2, aliceToken)), encode(4, handshakeFor("BRIEF"))))
	f.Add(slices.Concat(encode(1, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}), bareToken("\x00alice\x00no"), encode(2, metadataRequest())))
	f.Add(slices.Concat(encode(1, handshakeFor("PLAIN")), encode(2, metadataRequest())))
	f.Fuzz(func(t *testing.T, stream []byte) {
		withSASL(t, func(c saslClient) {
			c.post(stream)
			c.SetReadDeadline(time.Now().Add(time.Minute))
			io.Copy(io.Discard, c.Conn)
		})
	})
}
