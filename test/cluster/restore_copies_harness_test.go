package cluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/test/long"
)

// story is a cluster with all features on, and the numbers of the rounds of writes that its topics must hold.
type story struct {
	*cluster
	rounds []int
	schema int
	// extraMarkers counts the markers in the topic events that belong to no round.
	extraMarkers int
}

// tieredOfStory leave the disks within seconds. A third topic, plain, has no tier.
var tieredOfStory = []string{"events", "state"}

var storySettings = []string{withRegistry, withAuthorizer, "super.users=User:ANONYMOUS", "log.cleaner.backoff.ms=1000", "min.insync.replicas=2",
	"remote.log.backup.interval.ms=1000", "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1",
	"schema.registry.auth.listener.name=PLAINTEXT"}

// runStory gives a test three nodes whose first round is only in the tier.
func runStory(t *testing.T, test func(*testing.T, *story)) { runStoryOn(t, threeCombined, test) }

func runStoryOn(t *testing.T, roles []string, test func(*testing.T, *story)) {
	long.Search(t) // there are over fifty stories
	synctest.Test(t, func(t *testing.T) {
		s := &story{cluster: newTieredCluster(t, roles, storySettings...)}
		defer s.close()
		s.createTiered("events", int16(len(roles)), uploadSoon, "local.retention.ms=1000")
		s.createTiered("state", int16(len(roles)), uploadSoon, "local.retention.ms=1000", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01",
			"flush.messages=1") // Transactions and offsets then go through the journal too.
		s.createTopic("plain", 1, 3)
		s.schema = s.nodes[1].registry().register("s", 1)
		s.setTopicConfigs(model.SchemasTopic, uploadSoon)
		s.write(0)
		s.commitOffset("g", "events", 1)
		s.settle()
		test(t, s)
	})
}

// write adds rounds. Each has a committed and an aborted transaction, a new key, an update and a deleted key.
func (s *story) write(rounds ...int) {
	s.Helper()
	x := s.txn("events")
	defer x.cl.Close()
	for _, r := range rounds {
		own := fmt.Sprintf("k%d=%[1]d", r)
		x.commitAndAbort(own)
		s.appendRecords("state", own, "gone=1", "gone", fmt.Sprint("last=", r))
		s.rounds = append(slices.Clone(s.rounds), r)
	}
	time.Sleep(100 * time.Millisecond) // for the last marker
}

func (x txn) commitAndAbort(committed string) {
	x.write(committed)
	x.end(kgo.TryCommit)
	x.write("aborted=1")
	x.end(kgo.TryAbort)
}

// writeEvent writes only that part of a round which goes to the topic events.
func (s *story) writeEvent(record string) {
	x := s.txn("events")
	defer x.cl.Close()
	x.commitAndAbort(record)
}

// inOneUpload keeps the upload interval of the topic events from ending between some writes.
func (s *story) inOneUpload(write func()) {
	s.setTopicConfigs("events", "remote.upload.interval.ms=3600000")
	time.Sleep(time.Second)
	write()
	time.Sleep(time.Second)
	s.setTopicConfigs("events", uploadSoon)
}

// settle waits until all records have left the disks, and checks them and the health.
func (s *story) settle() {
	s.Helper()
	s.awaitInSync()
	for _, topic := range tieredOfStory {
		for _, n := range s.replicasOf(topic) {
			n.awaitTier(topic, "an empty disk", func(st tier.Status) bool {
				return st.LocalStart == st.LogEnd && st.LogEnd == s.storedManifest(topic).End
			})
		}
	}
	time.Sleep(3 * time.Second)
	s.check()
	s.expectCommand(0, "tier check --verify")
}

// check reads the topics from every replica.
func (s *story) check() {
	s.Helper()
	s.awaitInSync()
	time.Sleep(time.Second)
	want := map[string]string{}
	for _, r := range s.rounds {
		want[fmt.Sprint("k", r)] = fmt.Sprint(r)
	}
	state := maps.Clone(want)
	state["last"] = fmt.Sprint(s.rounds[len(s.rounds)-1])
	for _, n := range s.replicasOf("events") {
		events := s.serves(n, "events", kgo.ReadCommitted())
		require.Equal(s, want, events.values, "node %d", n.id)
		require.Len(s, events.records, 3*len(want)+s.extraMarkers, "a record and two markers for each round")
	}
	for _, n := range s.replicasOf("state") {
		require.Equal(s, state, s.serves(n, "state", kgo.ReadCommitted()).values, "node %d", n.id)
	}
	require.EqualValues(s, 1, s.committedOffset("g", "events").At)
	require.EqualValues(s, s.schema, s.running()[0].registry().register("s", 1))
}

// replicasOf returns the nodes to which partition 0 is assigned.
func (c *cluster) replicasOf(topic string) (nodes []*clusterNode) {
	for _, id := range c.running()[0].node.Parts().Metadata.Image().Topic(topic).Partitions[0].Replicas {
		nodes = append(nodes, c.nodes[id])
	}
	return nodes
}

func (s *story) startAll() { s.each(func(n *clusterNode) error { return n.start() }) }

// backUp returns a stopped cluster with copies of the disks, on a network of its own and with the same bucket.
func (s *story) backUp() *story {
	s.close()
	c := &cluster{T: s.T, net: memnet.New(), log: s.log.Named("copy"), settings: s.settings, bucket: s.bucket, nodes: map[int32]*clusterNode{}}
	c.net.SetDefaultDelay(time.Millisecond)
	for id, n := range s.nodes {
		c.nodes[id] = &clusterNode{c: c, id: id, roles: n.roles, disk: n.disk.CrashClone(1, 100)}
	}
	s.startAll()
	return &story{c, s.rounds, s.schema, s.extraMarkers}
}

// startWithoutStore lets every topic get into conflict with its tier, also _schemas.
func (s *story) startWithoutStore() { s.startInOutage("schema.registry.wait.for.tier=false") }

func (s *story) startInOutage(settings ...string) {
	s.each(func(n *clusterNode) error {
		o, err := n.options(settings...)
		if n.store.SetAway(true); err == nil {
			n.node, err = node.Start(s.Context(), o)
		}
		return err
	})
}

// recoverNodes runs kbroker recover on some of the stopped nodes, and starts all.
func (s *story) recoverNodes(ids ...int32) {
	s.Helper()
	for _, id := range ids {
		o, err := s.nodes[id].options()
		require.NoError(s, err)
		explanation, err := mark(o)
		require.NoError(s, err)
		require.Regexp(s, "tiered storage in (file:///tier|remote.log.storage.url)", explanation)
	}
	s.startAll()
	s.awaitInSync()
}

// crashAll leaves no replica that is known to be complete.
func (s *story) crashAll() {
	for _, n := range s.running() {
		n.kill(1, 100)
	}
	s.startAll()
}

// replacement returns an empty cluster with the same bucket, which is expected to restore this one.
func (s *story) replacement() *story {
	c := startCluster(s.T, s.bucket, threeCombined, s.settings)
	for _, n := range c.running() {
		c.await("the store", n.node.Parts().TierStore.Ready)
	}
	return &story{c, s.rounds, s.schema, s.extraMarkers}
}

// changesOfStore counts the writes and deletions of the running nodes.
func (s *story) changesOfStore() (count int) {
	for _, n := range s.running() {
		count += n.store.Counts().Puts + n.store.Counts().Deletes
	}
	return count
}

func (c *cluster) requireFenced(topic string) {
	c.Helper()
	c.awaitHealthSays("refuses writes and cannot read the tier")
	time.Sleep(2 * time.Second)
	cl := c.client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	require.ErrorIs(c, cl.ProduceSync(c.Context(), recordOf("fenced=1")).FirstErr(), kerr.PolicyViolation)
}
