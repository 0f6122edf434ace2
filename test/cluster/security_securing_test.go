package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/test/long"
)

// securingStage is one of the configurations in docs/deploy/security.md, "Securing a running cluster". Of each list, nodes dial the first.
type securingStage struct {
	brokers, controllers []string
	authorizer           bool
}

var (
	stagePlaintext = securingStage{brokers: []string{"PLAINTEXT"}, controllers: []string{"CONTROLLER"}}
	stageOpened    = securingStage{brokers: []string{"PLAINTEXT", "INTERNAL", "CLIENT"}, controllers: []string{"CONTROLLER", "QUORUM"}}
	stageSwitched  = securingStage{brokers: []string{"INTERNAL", "CLIENT", "PLAINTEXT"}, controllers: []string{"QUORUM", "CONTROLLER"}}
	stageSecured   = securingStage{brokers: []string{"INTERNAL", "CLIENT"}, controllers: []string{"QUORUM"}, authorizer: true}

	securingPorts = map[string]string{"PLAINTEXT": ":9092", "CONTROLLER": ":9093", "CLIENT": ":9094", "INTERNAL": ":9095", "QUORUM": ":9096"}
)

func (s securingStage) settings(n *clusterNode, dynamicQuorum bool) []string {
	listeners := slices.Sorted(slices.Values(s.brokers)) // only inter.broker.listener.name tells which one is dialled
	if n.roles != brokerOnly {
		listeners = append(listeners, s.controllers...)
	}
	for i, name := range listeners {
		listeners[i] = name + "://" + hostOf(n.id) + securingPorts[name]
	}
	port := securingPorts[s.controllers[0]]
	quorum := "controller.quorum.voters=" + strings.ReplaceAll(n.c.voters(), ":9093", port)
	if dynamicQuorum {
		quorum = "controller.quorum.bootstrap.servers=" + hostOf(1) + port + "," + hostOf(2) + port
	}
	settings := []string{
		"listeners=" + strings.Join(listeners, ","), quorum,
		"inter.broker.listener.name=" + s.brokers[0], "controller.listener.names=" + strings.Join(s.controllers, ","),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENT:SASL_SSL,INTERNAL:SSL,QUORUM:SSL",
		"ssl.client.auth=requested", "sasl.enabled.mechanisms=SCRAM-SHA-256", "super.users=User:CN=node;User:admin",
		"listener.name.client.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	}
	if s.authorizer {
		settings = append(settings, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	}
	return settings
}

func TestSecuringARunningClusterAndBack(t *testing.T) {
	long.Test(t)
	for name, dynamic := range map[string]bool{"static quorum": false, "dynamic quorum": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { secureAndBack(t, dynamic) }) })
	}
}

func secureAndBack(t *testing.T, dynamic bool) {
	p := newTestPKI(t)
	var c *cluster
	if settings := p.settings("min.insync.replicas=2"); dynamic {
		c = newQuorum(t, 3, settings...)
	} else {
		c = newCluster(t, []string{combined, combined, combined}, settings...)
	}
	defer c.close()
	c.nodes[4] = &clusterNode{c: c, id: 4, roles: brokerOnly, disk: memfs.New()} // it finds the controllers in another way
	require.NoError(t, c.nodes[4].start())
	for _, topic := range []string{"before", "secured", "after"} {
		c.createTopic(topic, 1, 3)
	}
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "admin", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pw"}})
		require.NoError(t, err)
		require.NoError(t, resp.Error())
	})
	roll := func(stage securingStage, l *load, afterFirst ...func()) {
		for i, n := range c.running() {
			require.NoError(t, n.stop())
			l.awaitProgress(2) // the other nodes serve, in a mix of two stages
			require.NoError(t, n.start(stage.settings(n, dynamic)...))
			c.awaitInSync()
			if i == 0 && afterFirst != nil {
				afterFirst[0]()
			}
		}
	}
	secured := &cluster{T: t, net: c.net, nodes: c.nodes, clientOptions: []kgo.Opt{
		kgo.SeedBrokers(hostOf(1)+":9094", hostOf(2)+":9094"), kgo.Dialer(p.dialer(c.dial)), kgo.SASL(scram.Auth{User: "admin", Pass: "pw"}.AsSha256Mechanism()),
	}}
	const pause = 50 * time.Millisecond

	before := c.produceEvery("before", pause)
	defer before.stop()
	roll(stageOpened, before)
	requireOffsetExchangeOn(t, c, p, "PLAINTEXT")
	roll(stageSwitched, before, func() { requireOffsetExchangeOn(t, c, p, "PLAINTEXT", "INTERNAL") })
	requireOffsetExchangeOn(t, c, p, "INTERNAL")
	during := secured.produceEvery("secured", pause)
	defer during.stop()
	before.end()
	roll(stageSecured, during)
	requireNodeMessagesRefused(t, p.dialer(c.dial))
	requireNodeMessagesRefused(t, p.dialer(c.dial, p.issue("client", p.keyStore+".client")))

	roll(stageSwitched, during)
	roll(stageOpened, during)
	after := c.produceEvery("after", pause)
	defer after.stop()
	during.end()
	roll(stagePlaintext, after)
	after.end()
	before.end() // checks the first records once more
}

// requireNodeMessagesRefused sends each message between nodes as a peer without CLUSTER_ACTION.
func requireNodeMessagesRefused(t *testing.T, dial peer.DialFunc) {
	send := func(listener string, req kmsg.Request) kmsg.Response {
		l := rawLink(dial, hostOf(1)+securingPorts[listener])
		defer l.Close()
		resp, err := l.Do(t.Context(), req)
		require.NoError(t, err)
		return resp
	}
	want := kerr.ClusterAuthorizationFailed.Code
	require.Equal(t, want, send("INTERNAL", &private.OffsetExchangeRequest{}).(*private.OffsetExchangeResponse).ErrorCode)
	require.Equal(t, want, send("QUORUM", &private.RaftMessagesRequest{}).(*private.RaftMessagesResponse).ErrorCode)
	require.Equal(t, want, send("QUORUM", &private.FetchMetadataRequest{}).(*private.FetchMetadataResponse).ErrorCode)
	require.Equal(t, want, send("QUORUM", &kmsg.EnvelopeRequest{}).(*kmsg.EnvelopeResponse).ErrorCode)
}

// requireOffsetExchangeOn checks on which listeners the brokers of a cluster without an authorizer accept the offset exchange.
func requireOffsetExchangeOn(t *testing.T, c *cluster, p *testPKI, want ...string) {
	time.Sleep(time.Second) // the latest registration reaches every broker
	for listener, dial := range map[string]peer.DialFunc{"PLAINTEXT": c.dial, "INTERNAL": p.dialer(c.dial)} {
		for _, n := range c.running() {
			l := rawLink(dial, hostOf(n.id)+securingPorts[listener])
			resp, err := l.Do(t.Context(), &private.OffsetExchangeRequest{})
			l.Close()
			require.NoError(t, err)
			accepted := resp.(*private.OffsetExchangeResponse).ErrorCode != kerr.ClusterAuthorizationFailed.Code
			require.Equal(t, slices.Contains(want, listener), accepted, "listener %s of broker %d", listener, n.id)
		}
	}
}
