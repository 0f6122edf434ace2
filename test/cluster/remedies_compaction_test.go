package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRemediesForCompaction(t *testing.T) {
	followEach(t, map[string]func(*story){
		"missed tombstones":  readAgainAfterAMiss,
		"own offsets":        rebuildCopiesOfClients,
		"groups at risk":     holdTombstonesForGroups,
		"an absent replica":  stopWaitingForAReplica,
		"differing defaults": setThePolicyOfTheTopic,
	})
}

// asWorld is for the helpers that need only a way to node 1.
func (s *story) asWorld() *world { return &world{T: s.T, net: s.net} }

func (s *story) mustRun(line string) string { return s.expectCommand(0, line) }

// hasTombstone reports whether the leader serves the tombstone of the key k.
func (s *story) hasTombstone(topic string) bool {
	records := s.serves(s.leader(topic, 0), topic, kgo.ReadUncommitted()).records
	return slices.ContainsFunc(records, func(r string) bool { return !strings.Contains(r, "=") })
}

func (s *story) awaitRemovalOfTombstone(topic string) {
	s.Helper()
	for began := time.Now(); s.hasTombstone(topic); time.Sleep(5 * time.Second) {
		require.Less(s, time.Since(began), 3*time.Minute, "the tombstone stays")
	}
}

// deleteBehind has each group read a key of the topic state, and then deletes the key.
func (s *story) deleteBehind(groups ...string) (tables []*tableCopy) {
	s.setTopicConfigs("state", "delete.retention.ms=30000")
	s.appendRecords("state", "k=v")
	for _, group := range groups {
		table := &tableCopy{group: group, topic: "state"}
		require.Equal(s, "v", table.catchUp(s.asWorld()))
		tables = append(tables, table)
	}
	s.appendRecords("state", "k")
	s.write(2)
	return tables
}

func (s *story) requireCatchesUp(table *tableCopy) {
	s.Helper()
	table.catchUp(s.asWorld())
	require.Equal(s, s.serves(s.leader("state", 0), "state", kgo.ReadCommitted()).values, table.values)
}

func readAgainAfterAMiss(s *story) {
	tables := s.deleteBehind("rebuilt", "acknowledged")
	s.awaitRemovalOfTombstone("state")
	for _, table := range tables {
		require.Equal(s, "v", table.catchUp(s.asWorld()))
	}
	advice := s.follow(s.expectCommand(0, "health", "has missed tombstones"), `compaction describe \w+`)
	before := s.committedOffset("acknowledged", "state")
	s.follow(advice, `compaction acknowledge state --group acknowledged`)
	require.Equal(s, before, s.committedOffset("acknowledged", "state"))

	followAdvice(s.T, s.mustRun, "rebuilt", "has missed tombstones")
	tables[0].values = nil
	s.requireCatchesUp(tables[0])
	require.NotContains(s, s.mustRun("health"), "tombstones")
}

// clientCopy is a copy of the topic state whose client keeps its own offset.
type clientCopy struct {
	id   string
	next int64
	served
}

func (c *clientCopy) discard() { c.next, c.served = 0, served{values: map[string]string{}} }

func (c *clientCopy) catchUp(s *story) error {
	cl := s.client(kgo.ClientID(c.id), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"state": {0: kgo.NewOffset().At(c.next)}}))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	for end := s.leader("state", 0).tierStatus("state").LogEnd; c.next < end; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			c.add(r)
			c.next = r.Offset + 1
		}
	}
	return nil
}

func rebuildCopiesOfClients(s *story) {
	s.setTopicConfigs("state", "delete.retention.ms=5000", "compaction.coordination.reset.clients=named")
	s.appendRecords("state", "k=v")
	indexer, viewer, named := &clientCopy{id: "indexer"}, &clientCopy{id: "viewer"}, &clientCopy{id: "named"}
	for _, c := range []*clientCopy{indexer, viewer, named} {
		c.discard()
		require.NoError(s, c.catchUp(s))
	}
	s.appendRecords("state", "k")
	s.write(2)
	s.awaitRemovalOfTombstone("state")
	require.NoError(s, indexer.catchUp(s))
	require.NoError(s, viewer.catchUp(s))
	require.ErrorIs(s, named.catchUp(s), kerr.OffsetOutOfRange)
	time.Sleep(5 * time.Second)
	advice := s.follow(s.expectCommand(0, "health", `client "indexer"`, `client "viewer"`), `compaction describe \w+`,
		"Discard what it has stored from the topic", "add it to compaction.coordination.ignored.readers", "Check that it has discarded its copy")

	for _, c := range []*clientCopy{indexer, named} {
		require.Contains(s, c.values, "k")
		c.discard()
		require.NoError(s, c.catchUp(s))
		require.Equal(s, map[string]string{"k0": "0", "k1": "1", "k2": "2", "last": "2"}, c.values)
		s.follow(advice, `compaction acknowledge state --client `+c.id)
	}
	s.setTopicConfigs("state", "compaction.coordination.ignored.readers=viewer")
	time.Sleep(5 * time.Second)
	require.NotContains(s, s.mustRun("health"), "tombstones")
	require.NotContains(s, s.mustRun("compaction describe state"), "resumed")
}

func holdTombstonesForGroups(s *story) {
	s.setTopicConfigs("state", "compaction.coordination.group.timeout.ms=1000")
	tables := s.deleteBehind("slow", "abandoned")
	time.Sleep(15 * time.Second)
	for _, table := range tables {
		followAdvice(s.T, s.mustRun, table.group, "make the removal wait for it")
	}
	followAdvice(s.T, s.mustRun, "slow", "lift the limit")
	time.Sleep(time.Minute)
	s.requireCatchesUp(tables[0])
	require.True(s, s.hasTombstone("state"))
	idle := s.client(kgo.ConsumerGroup("idle"), kgo.ConsumeTopics("state"), kgo.DisableAutoCommit())
	defer idle.Close()
	require.NoError(s, idle.PollFetches(s.Context()).Err())
	s.mustRun("config alter topic state --append compaction.coordination.groups=idle")
	followAdvice(s.T, s.mustRun, "abandoned", "delete its offsets")
	time.Sleep(15 * time.Second)
	s.expectCommand(0, "compaction describe state", "Let it commit, or stop its members")
	require.True(s, s.hasTombstone("state"))
	idle.LeaveGroup()
	s.awaitRemovalOfTombstone("state")
	require.NotContains(s, s.mustRun("compaction describe state"), "missed")
}

// Only a topic without a tier waits for replicas. Broker 4 has the deleted value each time, and must not bring it back.
func stopWaitingForAReplica(s *story) {
	const assign = "reassign start plain:0=1,2,4"

	n := s.nodes[4]
	s.setTopicConfigs("plain", "cleanup.policy=compact", "max.compaction.lag.ms=2000", "delete.retention.ms=5000")
	s.mustRun(assign)
	s.appendRecords("plain", "kept=1")
	for _, remedy := range []func(){
		func() { require.NoError(s, n.start()) },
		func() { s.mustRun("reassign start plain:0=1,2") },
		func() {
			s.mustRun("config alter broker default --set compaction.coordination.replica.timeout.ms=10000")
		},
	} {
		s.appendRecords("plain", "k=v")
		require.NoError(s, n.stop())
		s.appendRecords("plain", "k", "last=1")
		time.Sleep(20 * time.Second)
		require.True(s, s.hasTombstone("plain"))
		s.expectCommand(0, "compaction describe plain", "broker 4")
		remedy()
		s.awaitRemovalOfTombstone("plain")
		if n.node == nil {
			require.NoError(s, n.start())
		}
		s.awaitInSync()
		s.mustRun(assign)
		time.Sleep(time.Second)
		for _, replica := range s.replicasOf("plain") {
			require.Equal(s, map[string]string{"kept": "1", "last": "1"}, s.serves(replica, "plain", kgo.ReadCommitted()).values)
		}
	}
}

func setThePolicyOfTheTopic(s *story) {
	n := s.nodes[4]
	s.mustRun("reassign start plain:0=1,2,4")
	s.setTopicConfigs("plain", "max.compaction.lag.ms=1000")
	require.NoError(s, n.stop())
	require.NoError(s, n.start("log.cleanup.policy=compact"))
	s.appendRecords("plain", "a=1", "a=2")
	s.awaitHealthSays("or set the topic's cleanup.policy")
	s.setTopicConfigs("plain", "cleanup.policy=delete")
	s.setTopicConfigs("events", "cleanup.policy=delete")
	time.Sleep(5 * time.Second)
	require.NotContains(s, s.mustRun("health"), "cannot compact")
	require.Equal(s, []string{"0 a=1", "1 a=2"}, s.serves(n, "plain", kgo.ReadCommitted()).records)
}
