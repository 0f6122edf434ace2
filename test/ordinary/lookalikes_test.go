package ordinary

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/apps"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/netns"
)

// lookalike is a situation in which a healthy leader could be mistaken for a sick one.
type lookalike struct {
	name  string
	do    func(*healthyLeader)
	short bool
}

var lookalikes = []lookalike{
	{name: "stay-last-node", do: (*healthyLeader).outliveOthers},
	{name: "stay-others-off", do: (*healthyLeader).powerOffOthers, short: true},
	{name: "stay-others-silent", do: (*healthyLeader).loseOthers},
	{name: "stay-no-quorum", do: (*healthyLeader).loseQuorum, short: true},
	{name: "stay-laptop", do: (*healthyLeader).wakeUp},
	{name: "stay-sick-follower", do: keepsLeading((*healthyLeader).sickenFollower)},
	{name: "stay-broken-link", do: keepsLeading((*healthyLeader).breakLink)},
	{name: "stay-backfill", do: keepsLeading((*healthyLeader).backfill)},
	{name: "stay-throttled-move", do: keepsLeading((*healthyLeader).moveThrottled)},
	{name: "stay-all-slow", do: keepsLeading((*healthyLeader).slowDownAll)},
	{name: "stay-slow-disk", do: keepsLeading(func(h *healthyLeader) func() { return slowDownSyncs(h.T, h.Await, h.leader) })},
}

const (
	// pastSession is long enough for a broker to conclude that it is cut off.
	pastSession = session + 5*time.Second
	// pastLagTime is long enough for a leader to remove a follower from the ISR.
	pastLagTime = 50 * time.Second
)

// healthyLeader is a cluster in which one node leads everything. The topic single has its only replica there.
type healthyLeader struct {
	*apps.Cluster
	run *apps.Run
	// The third node is the active controller.
	leader, follower *kafka.Node
}

// runLookalikes starts a parallel test for each situation whose name matches, and reports whether there is any.
func runLookalikes(t *testing.T, w *kafka.Workspace, pattern *regexp.Regexp) bool {
	selected := slices.DeleteFunc(slices.Clone(lookalikes), func(l lookalike) bool {
		return !pattern.MatchString(l.name) || (testing.Short() && !l.short)
	})
	libraries := []apps.Library{apps.FranzGo}
	if len(selected) > 0 && !testing.Short() {
		libraries = apps.Libraries(t)
	}
	for _, l := range selected {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			l.test(t, w, libraries)
		})
	}
	return len(selected) > 0
}

func (l lookalike) test(t *testing.T, w *kafka.Workspace, libraries []apps.Library) {
	h := &healthyLeader{Cluster: apps.Prepare(t, w, kafka.Options{Binary: *kbroker})}
	require.NoError(t, h.StartAll(t.Context()))
	others := h.Others(h.ActiveController())
	h.leader, h.follower = others[0], others[1]
	h.run = apps.Start(h.Cluster, h.leader, libraries...)
	h.LeadAll(h.leader) // On a busy machine, the start of the clients can cause an election.
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "single", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{h.leader.ID}}}}}
	_, err := req.RequestWith(t.Context(), h.Client())
	require.NoError(t, err)
	h.AwaitInSync("single")
	l.do(h)
	h.run.AwaitWork()
	h.run.Verify()
}

var sendsAway = regexp.MustCompile("sends its (clients|producers) to other brokers")

func (h *healthyLeader) requireNoClientSentAway() {
	require.NotRegexp(h.T, sendsAway, h.leader.Output())
}

func (h *healthyLeader) outliveOthers() {
	h.serveAlone(func(n *kafka.Node) { n.Kill() })
	h.StartNodes(h.Others(h.leader)...)
}

// powerOffOthers looks to the leader exactly as if it were cut off. The clients get no answer from the other machines either.
func (h *healthyLeader) powerOffOthers() {
	powerOn := func() {}
	h.serveAlone(func(n *kafka.Node) {
		h.signal(syscall.SIGSTOP, n)
		powerOn = netns.Both(powerOn, netns.Both(h.Net.Cut(n.ID, h.leader.ID), h.Net.Cut(n.ID, netns.ClientHost)))
	})
	powerOn()
	h.signal(syscall.SIGCONT, h.Others(h.leader)...)
}

// loseOthers freezes the other nodes, whose machines still accept connections.
func (h *healthyLeader) loseOthers() {
	h.serveAlone(func(n *kafka.Node) { h.signal(syscall.SIGSTOP, n) })
	h.signal(syscall.SIGCONT, h.Others(h.leader)...)
}

// serveAlone ends the other nodes. A producer must keep writing to the single replica, and a new consumer must read both kinds of topic.
// Readers share their address with the applications' producers. While they get records, they must neither lose a connection nor be
// refused one.
func (h *healthyLeader) serveAlone(end func(*kafka.Node)) {
	ctx, cancel := context.WithTimeout(h.T.Context(), 2*h.Patience)
	defer cancel()
	producer := h.DefaultClient(kgo.DefaultProduceTopic("single"))
	unread := map[string]int{apps.Feed: len(h.Read(apps.Feed, false))}
	write := func() {
		require.NoError(h.T, producer.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr())
		unread["single"]++
	}
	write()
	reader := h.connect()
	h.fetchFirstBatch(reader)
	for _, n := range h.Others(h.leader) {
		end(n)
	}
	for range pastSession / time.Second {
		time.Sleep(time.Second)
		write()
		h.fetchFirstBatch(reader)
		h.fetchFirstBatch(h.connect())
	}
	consumer := h.DefaultClient(kit.Seeds(h.leader.Addr), kgo.ConsumeTopics(apps.Feed, "single"))
	for unread[apps.Feed] > 0 || unread["single"] > 0 {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { unread[r.Topic]-- })
		require.NoError(h.T, ctx.Err(), "unread records: %v", unread)
	}
}

// connect returns a link to the leader, whose requests fail once its first connection has ended.
func (h *healthyLeader) connect() *peer.Link {
	connected := false
	link := peer.NewLink(peer.Options{Dial: new(net.Dialer).DialContext}, func() (string, error) {
		if connected {
			return "", errors.New("the leader has closed the connection")
		}
		connected = true
		return h.leader.Addr, nil
	})
	h.T.Cleanup(func() { link.Close() })
	return link
}

// fetchFirstBatch is a consumer that has records of the feed left to read.
func (h *healthyLeader) fetchFirstBatch(link *peer.Link) {
	ctx, cancel := context.WithTimeout(h.T.Context(), h.Patience)
	defer cancel()
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.Topics = 11, []kmsg.FetchRequestTopic{{Topic: apps.Feed, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := link.Do(ctx, req)
	require.NoError(h.T, err)
	require.Zero(h.T, resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
}

// loseQuorum blocks the leader's path to the active controller last. On a slow machine, it could otherwise be fenced first.
func (h *healthyLeader) loseQuorum() {
	active := h.ActiveController()
	others := h.Others(active)
	if others[0] == h.leader {
		slices.Reverse(others)
	}
	for _, path := range [][2]*kafka.Node{{others[0], others[1]}, {others[1], others[0]}, {others[0], active}, {others[1], active}} {
		defer h.Net.Filter(path[0].ID, path[1].ID, fmt.Sprintf("tcp dport %d drop", apps.ControllerPort))()
	}
	h.Await("the heartbeats to fail for longer than a session", func(context.Context) error {
		if !strings.Contains(h.leader.Output(), "broker-heartbeat-failing") {
			return errors.New("the leader's log does not have that finding")
		}
		return nil
	})
	h.run.AwaitWork()
	h.requireNoClientSentAway()
}

// wakeUp lets the leader run first, so that it finds a long silence on its clock.
func (h *healthyLeader) wakeUp() {
	h.signal(syscall.SIGSTOP, h.Nodes()...)
	time.Sleep(pastSession)
	h.signal(syscall.SIGCONT, h.leader)
	time.Sleep(2 * time.Second)
	h.signal(syscall.SIGCONT, h.Nodes()...)
	h.run.AwaitWork()
	h.requireNoClientSentAway()
}

func (h *healthyLeader) signal(s syscall.Signal, nodes ...*kafka.Node) {
	for _, n := range nodes {
		require.NoError(h.T, syscall.Kill(n.PID(), s))
	}
}

// keepsLeading checks that the applications work in a situation, and that it causes no election. Nothing in this cluster gives
// a leadership back, so a look at the end is enough.
func keepsLeading(begin func(*healthyLeader) (end func())) func(*healthyLeader) {
	return func(h *healthyLeader) {
		end := begin(h)
		time.Sleep(pastLagTime)
		h.run.AwaitWork()
		end()
		h.AwaitInSync().EachPartition(func(p kadm.PartitionDetail) { require.Equal(h.T, h.leader.ID, p.Leader, "the leader of %s", p.Topic) })
		h.requireNoClientSentAway()
	}
}

func (h *healthyLeader) sickenFollower() (end func()) {
	return h.AroundNode(h.follower, h.Net.LoseLargePackets)
}

func (h *healthyLeader) breakLink() (end func()) { return h.Net.Cut(h.leader.ID, h.follower.ID) }

func (h *healthyLeader) slowDownAll() (end func()) {
	return netns.Both(h.Net.Limit(1, 2), netns.Both(h.Net.Limit(2, 2), h.Net.Limit(3, 2)))
}

// backfill has both followers copy a log as fast as the leader's link allows.
func (h *healthyLeader) backfill() (end func()) {
	end = h.Net.Limit(h.leader.ID, 20)
	h.replicateSingle()
	return end
}

func (h *healthyLeader) moveThrottled() (end func()) {
	admin := h.Admin()
	setRate := func(rate string) {
		resp, err := admin.AlterBrokerConfigs(h.T.Context(), []kadm.AlterConfig{{Name: "leader.replication.throttled.rate", Value: &rate}}, h.leader.ID)
		require.NoError(h.T, err)
		require.NoError(h.T, resp[0].Err)
	}
	setRate("20000")
	resp, err := admin.AlterTopicConfigs(h.T.Context(), []kadm.AlterConfig{{Name: "leader.replication.throttled.replicas", Value: new("*")}}, "single")
	require.NoError(h.T, err)
	require.NoError(h.T, resp[0].Err)
	h.replicateSingle()
	return func() {
		moves, err := admin.ListPartitionReassignments(h.T.Context(), kadm.TopicsSet{"single": {0: {}}})
		require.NoError(h.T, err)
		require.Len(h.T, moves.Sorted(), 1, "the throttle has held the move back")
		setRate("1000000000")
	}
}

// replicateSingle writes 60 MB to the topic single, and then gives it two more replicas.
func (h *healthyLeader) replicateSingle() {
	cl := h.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 120 {
		require.NoError(h.T, cl.ProduceSync(h.T.Context(), &kgo.Record{Topic: "single", Value: make([]byte, 500_000)}).FirstErr())
	}
	others := h.Others(h.leader)
	move := kadm.AlterPartitionAssignmentsReq{"single": {0: {h.leader.ID, others[0].ID, others[1].ID}}}
	resp, err := h.Admin().AlterPartitionAssignments(h.T.Context(), move)
	require.NoError(h.T, err)
	require.NoError(h.T, resp.Error())
}
