package remedies

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForCompaction(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"missed tombstones":  readAgainAfterAMiss,
		"own offsets":        rebuildCopiesOfClients,
		"named groups":       holdTombstonesForGroups,
		"an absent replica":  stopWaitingForAReplica,
		"a rebuilt replica":  removeTheOldLogOfARebuiltReplica,
		"differing defaults": agreeOnThePolicy,
	})
}

// asWorld is for the helpers that need only a way to node 1.
func asWorld(s *harness.Story) *harness.World { return &harness.World{T: s.T, Net: s.Net} }

// deleteBehind has each group read a key of the topic state, and then deletes the key.
func deleteBehind(s *harness.Story, groups ...string) (tables []*harness.TableCopy) {
	s.SetTopicConfigs("state", "delete.retention.ms=30000", "max.compaction.lag.ms="+harness.DistantDeadline)
	s.AppendRecords("state", "k=v")
	for _, group := range groups {
		table := &harness.TableCopy{Group: group, Topic: "state"}
		require.Equal(s, "v", table.CatchUp(asWorld(s)))
		tables = append(tables, table)
	}
	s.AppendRecords("state", "k")
	s.Write(2)
	return tables
}

func requireCatchesUp(s *harness.Story, table *harness.TableCopy) {
	s.Helper()
	table.CatchUp(asWorld(s))
	require.Equal(s, s.Serves(s.Leader("state", 0), "state", kgo.ReadCommitted()).Values, table.Values)
}

func readAgainAfterAMiss(s *harness.Story) {
	tables := deleteBehind(s, "rebuilt", "acknowledged")
	s.AwaitRemovalOfTombstone("state")
	for _, table := range tables {
		require.Equal(s, "v", table.CatchUp(asWorld(s)))
	}
	advice := s.Follow(s.ExpectFinding(0, "tombstones-missed"), `compaction describe \w+`)
	before := s.CommittedOffset("acknowledged", "state")
	s.Follow(advice, `compaction acknowledge state --group acknowledged`)
	require.Equal(s, before, s.CommittedOffset("acknowledged", "state"))

	harness.FollowAdvice(s.T, s.MustRun, "rebuilt", "has missed tombstones")
	tables[0].Values = nil
	requireCatchesUp(s, tables[0])
	s.ExpectHealthyWithout("tombstones-missed", "tombstones-wait-for-replica")
}

// clientCopy is a copy of the topic state whose client keeps its own offset.
type clientCopy struct {
	id   string
	next int64
	harness.Served
}

func (c *clientCopy) discard() { c.next, c.Served = 0, harness.Served{Values: map[string]string{}} }

func (c *clientCopy) catchUp(s *harness.Story) error {
	cl := s.Client(kgo.ClientID(c.id), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"state": {0: kgo.NewOffset().At(c.next)}}))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	for end := s.Leader("state", 0).TierStatus("state").LogEnd; c.next < end; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			c.Add(r)
			c.next = r.Offset + 1
		}
	}
	return nil
}

func rebuildCopiesOfClients(s *harness.Story) {
	s.SetTopicConfigs("state", "delete.retention.ms=5000", "max.compaction.lag.ms="+harness.DistantDeadline, "compaction.coordination.reset.clients=named")
	s.AppendRecords("state", "k=v")
	indexer, viewer, named := &clientCopy{id: "indexer"}, &clientCopy{id: "viewer"}, &clientCopy{id: "named"}
	for _, c := range []*clientCopy{indexer, viewer, named} {
		c.discard()
		require.NoError(s, c.catchUp(s))
	}
	s.AppendRecords("state", "k")
	s.Write(2)
	s.AwaitRemovalOfTombstone("state")
	require.NoError(s, indexer.catchUp(s))
	require.NoError(s, viewer.catchUp(s))
	require.ErrorIs(s, named.catchUp(s), kerr.OffsetOutOfRange)
	time.Sleep(5 * time.Second)
	advice := s.Follow(s.ExpectFinding(0, "tombstones-missed", `client "indexer"`, `client "viewer"`), `compaction describe \w+`,
		"Discard what it has stored from the topic", "add it to compaction.coordination.ignored.readers", "Check that it has discarded its copy")

	for _, c := range []*clientCopy{indexer, named} {
		require.Contains(s, c.Values, "k")
		c.discard()
		require.NoError(s, c.catchUp(s))
		require.Equal(s, map[string]string{"k0": "0", "k1": "1", "k2": "2", "last": "2"}, c.Values)
		s.Follow(advice, `compaction acknowledge state --client `+c.id)
	}
	s.SetTopicConfigs("state", "compaction.coordination.ignored.readers=viewer")
	time.Sleep(5 * time.Second)
	s.ExpectHealthyWithout("tombstones-missed", "tombstones-wait-for-replica")
	require.NotContains(s, s.MustRun("compaction describe state"), "resumed")
}

func holdTombstonesForGroups(s *harness.Story) {
	s.SetTopicConfigs("state", "compaction.coordination.groups=slow,abandoned")
	tables := deleteBehind(s, "slow", "abandoned")
	time.Sleep(time.Minute)
	requireCatchesUp(s, tables[0])
	require.True(s, s.HasTombstone("state"))
	idle := s.Client(kgo.ConsumerGroup("idle"), kgo.ConsumeTopics("state"), kgo.DisableAutoCommit())
	defer idle.Close()
	require.NoError(s, idle.PollFetches(s.Context()).Err())
	s.MustRun("config alter topic state --append compaction.coordination.groups=idle")
	harness.FollowAdvice(s.T, s.MustRun, "abandoned", "delete its offsets")
	time.Sleep(15 * time.Second)
	s.ExpectCommand(0, "compaction describe state", "Let it commit, or stop its members")
	require.True(s, s.HasTombstone("state"))
	idle.LeaveGroup()
	s.AwaitRemovalOfTombstone("state")
	require.NotContains(s, s.MustRun("compaction describe state"), "missed")
}

// Only a topic without a tier waits for replicas. Broker 4 has the deleted value each time, and must not bring it back.
func stopWaitingForAReplica(s *harness.Story) {
	const assign = "reassign start plain:0=1,2,4"

	n := s.Nodes[4]
	s.SetTopicConfigs("plain", "cleanup.policy=compact", "max.compaction.lag.ms=2000", "delete.retention.ms=5000")
	s.MustRun(assign)
	s.AppendRecords("plain", "kept=1")
	for _, remedy := range []func(){
		func() { require.NoError(s, n.Start()) },
		func() { s.MustRun("reassign start plain:0=1,2") },
		func() {
			s.MustRun("config alter broker default --set compaction.coordination.replica.timeout.ms=10000")
		},
	} {
		s.AppendRecords("plain", "k=v")
		require.NoError(s, n.Stop())
		s.AppendRecords("plain", "k", "last=1")
		time.Sleep(20 * time.Second)
		require.True(s, s.HasTombstone("plain"))
		s.ExpectCommand(0, "compaction describe plain", "1 tombstone waits for broker 4, which is down.")
		remedy()
		s.AwaitRemovalOfTombstone("plain")
		if n.Node == nil {
			require.NoError(s, n.Start())
		}
		s.AwaitInSync()
		s.MustRun(assign)
		time.Sleep(time.Second)
		for _, replica := range s.ReplicasOf("plain") {
			require.Equal(s, map[string]string{"kept": "1", "last": "1"}, s.Serves(replica, "plain", kgo.ReadCommitted()).Values)
		}
	}
}

// The tombstones of the deleted groups outweigh the one offset that stays.
func removeTheOldLogOfARebuiltReplica(s *harness.Story) {
	const offsets = "__consumer_offsets"
	n := s.Nodes[4]
	s.SetTopicConfigs(offsets, "max.compaction.lag.ms=2000", "delete.retention.ms=5000", "internal.segment.bytes=500")
	for i := range n.Node.Parts().Metadata.Image().Topic(offsets).Partitions {
		s.MustRun(fmt.Sprintf("reassign start %s:%d=1,2,4", offsets, i))
	}
	for i := range 40 {
		s.CommitOffset(fmt.Sprint("deleted", i), "events", 1)
	}
	require.NoError(s, n.Stop())
	for i := range 40 {
		s.MustRun(fmt.Sprint("group delete deleted", i))
	}
	time.Sleep(2 * time.Minute)
	require.NoError(s, n.Start())
	s.AwaitInSync()
	s.AwaitFinding("replicas-rebuilt", "rm -r /data/")
	s.MustRun("audit --topic " + offsets)
	for _, stray := range n.PathsIn("/data", "-stray") {
		require.NoError(s, n.Disk.RemoveAll(stray))
	}
	time.Sleep(time.Minute)
	s.ExpectHealthyWithout("replicas-rebuilt", "stray-directories")
}

func agreeOnThePolicy(s *harness.Story) {
	n := s.Nodes[4]
	s.MustRun("reassign start plain:0=1,2,4")
	s.SetTopicConfigs("plain", "max.compaction.lag.ms=1000")
	require.NoError(s, n.Stop())
	require.NoError(s, n.Start("log.cleanup.policy=compact"))
	s.AppendRecords("plain", "a=1", "a=2")
	time.Sleep(time.Minute)
	s.ExpectFinding(0, "retention-defaults-differ", "log.cleanup.policy")
	s.ExpectHealthyWithout("compaction-failing")
	n.Restart()
	s.MustRun("health --wait 1m")
	s.ExpectHealthyWithout("retention-defaults-differ", "compaction-failing")
	require.Equal(s, []string{"0 a=1", "1 a=2"}, s.Serves(n, "plain", kgo.ReadCommitted()).Records)
}
