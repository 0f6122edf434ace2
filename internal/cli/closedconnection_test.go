package cli

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker that is killed closes its connections, also one on which it has not answered a request yet.
func TestACommandRepeatsARequestWhoseNewConnectionWasClosed(t *testing.T) {
	cluster := fake(t)
	cluster.ControlKey(kmsg.CreateTopics.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) { return nil, io.EOF, true })
	s := shellFor(t, cluster)
	s.ok("topic", "create", "orders")
	require.Contains(t, s.ok("topic", "list"), "orders")
}

func TestAListenerThatClosesEveryConnectionIsAskedOnce(t *testing.T) {
	cluster := fake(t)
	asked := make(chan struct{}, 100)
	cluster.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		asked <- struct{}{}
		return nil, io.EOF, true
	})
	got := shellFor(t, cluster).run("topic", "list")
	require.Equal(t, 1, got.code)
	require.Contains(t, got.err, "--command-config")
	require.Len(t, asked, 1)
}
