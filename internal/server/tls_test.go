package server

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
	"github.com/kbroker/kbroker/internal/server/api"
)

// testTLS returns an endpoint with the certificate CN=node, which serves for both sides.
func testTLS(t testing.TB) *tlsconfig.Endpoint {
	ca, err := pki.NewAuthority("ca")
	require.NoError(t, err)
	node, err := ca.Issue(pki.Request{Name: "node"})
	require.NoError(t, err)
	settings := map[string]string{
		"ssl.keystore.key": string(node.KeyPEM), "ssl.keystore.certificate.chain": string(node.CertificatePEM),
		"ssl.truststore.certificates": string(ca.CertificatePEM), "ssl.client.auth": "required",
	}
	e, err := tlsconfig.New(func(key string) (string, bool) { v, ok := settings[key]; return v, ok }, tlsconfig.BetweenNodes)
	require.NoError(t, err)
	return e
}

func startTLS(t *testing.T) (*fixture, *pipes, *tls.Config) {
	e, socket := testTLS(t), newPipes()
	return start(t, nil, Listener{Name: "SSL", Socket: socket, TLS: e}), socket, e.Config("node")
}

func TestTLSCertificateNamesThePrincipal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, socket, client := startTLS(t)
		var seen []identity.Principal
		f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			seen = append(seen, r.Caller().Principal)
			echo(ctx, a, r, reply)
		}
		c := tls.Client(socket.dial(t, "10.0.0.1"), client)
		requireServed(t, c)
		time.Sleep(2 * loginTimeout)
		requireServed(t, c)

		client.Certificates = nil
		_, err := tls.Client(socket.dial(t, "10.0.0.1"), client).Read(make([]byte, 1))
		require.ErrorContains(t, err, "certificate required")
		require.Equal(t, []identity.Principal{identity.User("CN=node"), identity.User("CN=node")}, seen)
	})
}

func TestPlaintextOnATLSListenerGetsKafkasAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, socket, _ := startTLS(t)
		socket.dial(t, "10.0.0.2").Close() // a health check is no failure
		c := socket.dial(t, "10.0.0.1")
		send(t, c, 1, metadataRequest())
		answer, err := io.ReadAll(c)
		require.NoError(t, err)
		require.Equal(t, []byte{0x15, 3, 3, 0, 2, 2, 0x50}, answer)
		synctest.Wait()
		lines := f.logs.FilterMessage("Failed authentication").All()
		require.Len(t, lines, 1)
		require.Contains(t, lines[0].ContextMap()["error"], "security.protocol=SSL")
	})
}

func TestLoginsAreBoundedInTimeAndNumber(t *testing.T) { // server.S10
	synctest.Test(t, func(t *testing.T) {
		f, socket, client := startTLS(t)
		begin := time.Now()
		var silent []net.Conn
		for range maxLogins {
			silent = append(silent, socket.dial(t, "10.0.0.1"))
			synctest.Wait()
		}
		requireServed(t, f.pipes.dial(t, "10.0.0.2"))
		require.Zero(t, time.Since(begin), "other listeners do not wait")
		requireServed(t, tls.Client(socket.dial(t, "10.0.0.1"), client))
		requireClosed(t, silent[0])
		require.Equal(t, loginGrace, time.Since(begin))
		_, err := silent[1].Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		require.Equal(t, loginTimeout, time.Since(begin))
		socket.dial(t, "10.0.0.1") // Shutdown must not wait for it
	})
}

func TestOneAddressCannotHoldUpTheLoginsOfAnother(t *testing.T) { // server.S10
	synctest.Test(t, func(t *testing.T) {
		f, socket, client := startTLS(t)
		begin := time.Now()
		for range maxLogins + maxQueuedLogins + 100 {
			socket.dial(t, "10.0.0.1")
		}
		synctest.Wait()
		require.EqualValues(t, maxLogins+maxQueuedLogins, f.metric(t, "kbroker_connections"))
		requireServed(t, tls.Client(socket.dial(t, "10.0.0.2"), client))
		require.Equal(t, unfairLoginGrace, time.Since(begin))
	})
}

func TestTheNextFrameIsDecryptedWhileALargeProduceIsServed(t *testing.T) { // server.S12
	synctest.Test(t, func(t *testing.T) {
		f, socket, client := startTLS(t)
		served, proceed := make(chan int, 3), make(chan struct{})
		f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			served <- len(r.Body.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records)
			<-proceed
			echo(ctx, a, r, reply)
		}
		c := tls.Client(socket.dial(t, "10.0.0.1"), client)
		sizes := []int{asideBytes, 2 * asideBytes, 1}
		var read atomic.Int32 // a write to a pipe returns when the server has read it
		go func() {
			for i, size := range sizes {
				send(t, c, int32(i), produceRequest(make([]byte, size)))
				read.Add(1)
			}
		}()
		for i, size := range sizes {
			synctest.Wait()
			require.EqualValues(t, min(i+2, len(sizes)), read.Load(), "the reader is one frame ahead")
			require.Len(t, served, 1, "the next handler waits for this one")
			require.Equal(t, size, <-served)
			proceed <- struct{}{}
			corr, _ := readAnswer(t, c)
			require.EqualValues(t, i, corr)
		}
	})
}

func TestALargeProduceIsAnsweredWhenTheServerStops(t *testing.T) { // server.S6
	synctest.Test(t, func(t *testing.T) {
		f, socket, client := startTLS(t)
		f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			time.Sleep(2 * drainTimeout)
			echo(ctx, a, r, reply)
		}
		c := tls.Client(socket.dial(t, "10.0.0.1"), client)
		send(t, c, 7, produceRequest(make([]byte, asideBytes)))
		synctest.Wait()
		stopped := make(chan error)
		go func() { stopped <- f.Shutdown(t.Context()) }()
		corr, _ := readAnswer(t, c)
		require.EqualValues(t, 7, corr)
		require.NoError(t, <-stopped)
	})
}
