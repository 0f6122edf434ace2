package storage

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// holdRig is a cluster with the compacted topic t, which waits for the groups whose names begin with "held".
type holdRig struct {
	*harness.ShareRig
	logs *observer.ObservedLogs
}

// A tombstone is compacted within untilCompacted of its write, and is gone after untilRemoved unless something holds it.
const (
	untilCompacted = 5 * time.Second
	untilRemoved   = 40 * time.Second
)

// withHolds starts one node, or controller 1 and some brokers.
func withHolds(t *testing.T, brokers int, test func(r *holdRig), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, nil, append([]string{"log.cleaner.backoff.ms=1000", "replica.fetch.wait.max.ms=2000",
			"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"}, settings...)...)
		core, logs := observer.New(zap.WarnLevel)
		c.AlsoLogTo(core)
		roles := []string{harness.Combined}
		if brokers > 1 {
			roles = append([]string{harness.ControllerOnly}, slices.Repeat([]string{harness.BrokerOnly}, brokers)...)
		}
		for i, role := range roles {
			c.Nodes[int32(i+1)] = &harness.Node{Cluster: c, ID: int32(i + 1), Roles: role, Disk: memfs.New()}
		}
		c.Each(func(n *harness.Node) error { return n.Start() })
		defer c.Close()
		defer c.Net.HealAll()
		c.CreateTopic("t", 1, int16(brokers))
		c.SetTopicConfigs("t", "cleanup.policy=compact", "max.compaction.lag.ms=2000", "delete.retention.ms=30000",
			"compaction.coordination.groups=held*,g")
		r := newHoldRig(c)
		defer r.SharedClient.Close()
		r.logs = logs
		test(r)
	})
}

func newHoldRig(c *harness.Cluster) *holdRig {
	cl := c.Client()
	return &holdRig{ShareRig: &harness.ShareRig{Cluster: c, SharedClient: cl, Adm: kadm.NewClient(cl)}}
}

// commit stores an offset as a consumer without a subscription does, and gives the cleaners time to react.
func (r *holdRig) commit(group string, offset int64) {
	r.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, offset, -1)
	require.NoError(r, r.Adm.CommitAllOffsets(r.Context(), group, offsets))
	time.Sleep(untilCompacted)
}

// requireLog compares what each running replica serves.
func (r *holdRig) requireLog(want string) {
	r.Helper()
	for _, n := range r.Running() {
		if n.Node.Parts().Metadata.Image().Topic("t").Partitions[0].HasReplica(n.ID) {
			require.Equal(r, want, strings.Join(r.Serves(n, "t", kgo.ReadUncommitted()).Records, ", "), "broker %d", n.ID)
		}
	}
}

// requireReaders compares what all brokers say about the groups.
func (r *holdRig) requireReaders(want ...string) {
	r.Helper()
	var got []string
	for _, n := range r.Running() {
		if n.Roles == harness.ControllerOnly {
			continue
		}
		found, err := n.Node.Parts().Readers.Describe(r.Context(), &private.DescribeReadersRequest{})
		require.NoError(r, err)
		for _, g := range found {
			switch {
			case g.MissedMs != 0:
				got = append(got, fmt.Sprint(g.Group, " missed from ", g.MissedFrom))
			case g.DeadlineMs != 0:
				got = append(got, g.Group+" holds for a time")
			case g.Held:
				got = append(got, g.Group+" holds")
			}
		}
	}
	require.ElementsMatch(r, want, got)
}

func (r *holdRig) coordinator(group string) *harness.Node {
	found := r.Adm.FindGroupCoordinators(r.Context(), group)
	require.NoError(r, found.Error())
	return r.Nodes[found[group].NodeID]
}

func (r *holdRig) release() private.ReleaseState { return *r.TierCompaction().Release }

// crash cuts a node's power and waits until it is back in sync.
func (r *holdRig) crash(n *harness.Node) {
	n.Kill(1, 100)
	time.Sleep(12 * time.Second)
	require.NoError(r, n.Start())
	r.AwaitInSync()
	time.Sleep(untilCompacted)
}

// holdTraffic counts the requests about tombstones that the nodes have answered, and the records in the metadata log.
func holdTraffic(c *harness.Cluster, t require.TestingT) (requests uint64, records int64) {
	for _, n := range c.Running() {
		families, err := n.Node.Parts().Options.Registry.Gather()
		require.NoError(t, err)
		for _, f := range families {
			for _, m := range f.GetMetric() {
				for _, l := range m.GetLabel() {
					if f.GetName() == "kbroker_request_seconds" && (l.GetValue() == "GroupHolds" || l.GetValue() == "ReleaseTombstones") {
						requests += m.GetHistogram().GetSampleCount()
					}
				}
			}
		}
	}
	return requests, c.Nodes[1].Node.Parts().Metadata.Image().Offset()
}
