package peer

import (
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

// peer.P4
func TestNegotiationLowersOrWithholdsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		defer n.close()
		n.answerBy(func(conn net.Conn, id uint32) {
			frame := frameOf(id, []byte("abc"))
			if id == 1 {
				served := kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: 1, MinVersion: 4, MaxVersion: 12}, {ApiKey: 52}}}
				frame = served.AppendTo(frame[:frameHead])
				binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
			}
			_, _ = conn.Write(frame)
		})
		o := n.options()
		o.Negotiate = true
		pool := NewPool(o)
		defer pool.Close()
		for req := (&kmsg.FetchRequest{Version: 17}); n.served.Load() < 3; {
			resp, err := pool.Do(t.Context(), address, req)
			require.NoError(t, err)
			require.Equal(t, "abc", string(records(resp)))
			require.Equal(t, [2]int16{17, 12}, [2]int16{req.Version, resp.GetVersion()})
		}
		for _, req := range []kmsg.Request{&kmsg.FetchRequest{Version: 3}, &kmsg.ProduceRequest{}, &private.FetchMetadataRequest{}} {
			_, err := pool.Do(t.Context(), address, req)
			require.ErrorIs(t, err, ErrUnsupported)
		}
		require.Equal(t, n.opened.Load()+2, n.served.Load(), "one ApiVersions for each connection, and two fetches")
		require.EqualValues(t, 1, n.opened.Load(), "a refusal keeps the connection")

		link := NewLink(o, func() (string, error) { return address, nil })
		defer link.Close()
		for range 3 {
			_, err := link.Do(t.Context(), &private.FetchMetadataRequest{})
			require.ErrorIs(t, err, ErrUnsupported)
		}
		require.EqualValues(t, 2, n.opened.Load(), "a link keeps it too")
	})
}
