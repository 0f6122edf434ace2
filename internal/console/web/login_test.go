package web

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker that is killed closes its connections, also one on which it has not answered a request yet.
func TestTheConsoleRepeatsARequestWhoseNewConnectionWasClosed(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	defer cluster.Close()
	cluster.ControlKey(kmsg.CreateTopics.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) { return nil, io.EOF, true })

	s := &Server{o: Options{Seed: cluster.ListenAddrs()[0], Dial: new(net.Dialer).DialContext}}
	client, err := s.newClient(nil)
	require.NoError(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "orders")
	require.NoError(t, err)
}
