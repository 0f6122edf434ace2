package crash

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/long"
)

// Scripts wait until a port accepts a connection, and then start their clients.
func TestPortThatHasOpenedStaysOpen(t *testing.T) {
	long.Test(t)
	for range 5 {
		p := newProcess(t)
		p.launch()
		require.Eventually(t, func() bool {
			conn, err := net.Dial("tcp", p.addr)
			return err == nil && conn.Close() == nil
		}, waitTimeout, 200*time.Microsecond)
		require.NoError(t, kit.Ping(t.Context(), p.addr))
		p.kill()
	}
}
