package netns

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/needs"
)

// The suites have the kernel kill a node when the thread that started it ends, and other clusters run in the same process.
func TestSocketOfAHostKillsNoChildProcess(t *testing.T) {
	w := &Network{t: t, name: fmt.Sprintf("kb%x-", os.Getpid())} // It has no bridge, because a new interface disturbs browsers.
	if err := ip("netns add %s", w.host(1)); err != nil {
		needs.Skip(t, "network namespaces need iproute2 and root: "+err.Error())
	}
	defer w.must("netns del %s", w.host(1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // A new goroutine then tends to run on the thread that has started the child.
	for range 20 {
		child := exec.CommandContext(t.Context(), "cat")
		child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		input, err := child.StdinPipe()
		require.NoError(t, err)
		require.NoError(t, child.Start())

		socket, err := w.listenUDP(1, ":0")
		require.NoError(t, err)
		require.NoError(t, socket.Close())

		require.NoError(t, input.Close())
		require.NoError(t, child.Wait())
	}
}
