package sockets

import (
	"net"
	"runtime"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
)

// usedPort returns a port that has just served a connection, as after a restart.
func usedPort(t *testing.T, host string) int32 {
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	require.NoError(t, err)
	defer l.Close()
	port := int32(l.Addr().(*net.TCPAddr).Port)
	client, err := net.Dial("tcp", joinHostPort("127.0.0.1", port))
	require.NoError(t, err)
	defer client.Close()
	server, err := l.Accept()
	require.NoError(t, err)
	require.NoError(t, server.Close())
	return port
}

func TestPortForClientsIsKeptAndListensOnlyOnce(t *testing.T) {
	for _, host := range []string{"", "0.0.0.0", "127.0.0.1", "localhost"} {
		t.Run(strconv.Quote(host), func(t *testing.T) {
			port := usedPort(t, host)
			node := &config.Node{Listeners: []config.Listener{{Name: "PLAINTEXT", Host: host, Port: port}}}
			address := joinHostPort("127.0.0.1", port)
			var s, second Set
			defer s.Close()
			defer second.Close()
			started := false
			listen := func(network, address string) (net.Listener, error) {
				require.True(t, started, "a client could connect before the broker can answer")
				return net.Listen(network, address)
			}
			require.NoError(t, s.Open(node, listen, Reserve))
			_, err := net.Dial("tcp", address)
			require.ErrorContains(t, err, "refused")
			if runtime.GOOS == "linux" {
				_, err = net.Listen("tcp", address)
				require.ErrorIs(t, err, syscall.EADDRINUSE)
				require.ErrorIs(t, second.Open(node, listen, Reserve), ErrPortInUse)
			}

			started = true
			require.NoError(t, s.ListenForClients())
			conn, err := net.Dial("tcp", address)
			require.NoError(t, err)
			require.NoError(t, conn.Close())
			require.Error(t, second.Open(node, listen, Reserve), "a port in use is reported at once")
		})
	}
}

func TestStartThatFailsFreesItsPort(t *testing.T) {
	node := &config.Node{Listeners: []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: usedPort(t, "127.0.0.1")}}}
	for range 2 {
		var s Set
		require.NoError(t, s.Open(node, net.Listen, Reserve))
		require.NoError(t, s.Close())
	}
}
