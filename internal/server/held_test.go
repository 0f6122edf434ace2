package server

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/server/api"
)

// heldFixture serves on a socket, where the reader can see how much has arrived.
func heldFixture(t *testing.T) (*fixture, net.Conn) {
	l := loopback(t)
	f := start(t, nil, Listener{Name: "TCP", Socket: l})
	c, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	require.NoError(t, c.SetDeadline(time.Now().Add(30*time.Second)))
	return f, c
}

// An answer is not held back for a request of which only a part has come in (server.S7).
func TestNoAnswerWaitsForThePeer(t *testing.T) {
	_, c := heldFixture(t)
	next := encode(2, produceRequest(make([]byte, 2*windowBytes)))
	for _, part := range []int{1, 4, 11, windowBytes, len(next) - 1} {
		_, err := c.Write(append(encode(1, produceRequest(nil)), next[:part]...))
		require.NoError(t, err)
		corr, _ := readAnswer(t, c)
		require.Equal(t, int32(1), corr)
		_, err = c.Write(next[part:])
		require.NoError(t, err)
		corr, _ = readAnswer(t, c)
		require.Equal(t, int32(2), corr)
	}
}

// An answer is not held back for a request whose handler may block (server.S7).
func TestNoAnswerWaitsForAnother(t *testing.T) {
	f, c := heldFixture(t)
	done := make(chan struct{})
	f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
		if !a.Overlaps {
			<-done
		}
		echo(ctx, a, r, reply)
	}
	send(t, c, 1, produceRequest(nil), metadataRequest())
	corr, _ := readAnswer(t, c)
	require.Equal(t, int32(1), corr)
	close(done)
	corr, _ = readAnswer(t, c)
	require.Equal(t, int32(2), corr)
}

// Small requests that come in together are handled before the first answer leaves, up to maxDeferredBytes of them.
func TestAnswersLeaveTogether(t *testing.T) {
	f, c := heldFixture(t)
	const each = 100 // bytes of records
	var handled, sent atomic.Int64
	f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
		handled.Add(1)
		sent.Store(int64(f.metric(t, "kbroker_network_sent_bytes_total")))
		echo(ctx, a, r, reply)
	}
	p := produceRequest(make([]byte, each))
	send(t, c, 1, p, p, p, p)
	for i := range 4 {
		corr, _ := readAnswer(t, c)
		require.Equal(t, int32(i+1), corr)
	}
	require.Equal(t, int64(4), handled.Load())
	require.Zero(t, sent.Load(), "bytes sent before the last of four requests was handled")
}
