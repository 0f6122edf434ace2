package kafkatools

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker that is killed closes its connections, also one on which it has not answered a request yet.
func TestAScriptRepeatsARequestWhoseNewConnectionWasClosed(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	defer cluster.Close()
	cluster.ControlKey(kmsg.CreateTopics.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) { return nil, io.EOF, true })

	var out, errOut strings.Builder
	args := []string{"--bootstrap-server", cluster.ListenAddrs()[0], "--create", "--topic", "orders"}
	code := Run(t.Context(), "kafka-topics", args, Env{In: strings.NewReader(""), Out: &out, Err: &errOut})
	require.Zero(t, code, errOut.String())
	require.Equal(t, "Created topic orders.\n", out.String())
}
