package controlnet

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// testCluster is the cluster id of all nodes in these tests.
const testCluster = "c1"

func cluster() string { return testCluster }

// world is a network with controllers 1 to 3 at c1:9093 and so on, as a test has them answer.
type world struct {
	t     *testing.T
	net   *memnet.Network
	pool  *peer.Pool
	own   *peer.Pool
	loops sync.WaitGroup
	open  []net.Listener
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, net: memnet.New()}
	w.pool, w.own = peer.NewPool(w.peer()), peer.NewPool(w.peer())
	return w
}

// static returns no members, as the metadata of a static quorum does.
func static() []*metadata.Controller { return nil }

func (w *world) directory() *Directory {
	return NewDirectory(&config.Node{Voters: []config.Voter{{ID: 1, Host: "c1", Port: 9093}, {ID: 2, Host: "c2", Port: 9093}, {ID: 3, Host: "c3", Port: 9093}}}, nil, static)
}

func (w *world) peer() peer.Options {
	return peer.Options{Dial: w.net.Host("me").Dial, ClientID: "broker-9"}
}

// controller serves at a host: handle returns nil for no answer at all.
func (w *world) controller(host string, handle func(req kmsg.Request) kmsg.Response) {
	w.t.Helper()
	l, err := w.net.Host(host).Listen("tcp", host+":9093")
	require.NoError(w.t, err)
	w.open = append(w.open, l)
	w.loops.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			w.loops.Go(func() { serve(conn, handle) })
		}
	})
}

func serve(conn net.Conn, handle func(req kmsg.Request) kmsg.Response) {
	defer conn.Close()
	for {
		var size [4]byte
		if _, err := io.ReadFull(conn, size[:]); err != nil {
			return
		}
		frame := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		req, h := parse(frame)
		resp := handle(req)
		if resp == nil {
			continue
		}
		b := binary.BigEndian.AppendUint32(make([]byte, 4), uint32(h.CorrelationID))
		if req.IsFlexible() {
			b = append(b, 0)
		}
		b = resp.AppendTo(b)
		binary.BigEndian.PutUint32(b, uint32(len(b)-4))
		if _, err := conn.Write(b); err != nil {
			return
		}
	}
}

// parse reads a request, of which all in these tests are flexible.
func parse(frame []byte) (kmsg.Request, protocol.RequestHeader) {
	h, err := protocol.ParseRequestHeader(frame, func(int16) int16 { return 0 })
	if err != nil {
		panic(err)
	}
	req := private.New(h.Key)
	if req == nil {
		req = kmsg.RequestForKey(h.Key)
	}
	req.SetVersion(h.Version)
	if err := req.ReadFrom(h.Body); err != nil {
		panic(err)
	}
	return req, h
}

func (w *world) close() {
	w.pool.Close()
	w.own.Close()
	for _, l := range w.open {
		require.NoError(w.t, l.Close())
	}
	w.loops.Wait()
	require.Empty(w.t, w.net.Open())
}

// localController is one in this process.
type localController func(ctx context.Context, who identity.Caller, req kmsg.Request) (kmsg.Response, error)

func (l localController) Handle(ctx context.Context, who identity.Caller, req kmsg.Request) (kmsg.Response, error) {
	return l(ctx, who, req)
}
