package netio

import (
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/needs"
)

// The system's own list of listening sockets shows the backlog as the size of the send queue.
func TestBacklogIsTheSystems(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, SetBacklog(l, 7))
	needs.Programs(t, "ss")
	port := strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	out, err := exec.Command("ss", "-Hltn", "sport", "=", ":"+port).Output()
	require.NoError(t, err)
	require.Equal(t, "7", strings.Fields(string(out))[2])
}

func TestBacklogOfOtherListeners(t *testing.T) {
	require.NoError(t, SetBacklog(struct{ net.Listener }{}, 7))
}
