package harness

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/test/long"
)

// TieredOfStory leave the disks within seconds. A third topic, plain, has no tier.
var TieredOfStory = []string{"events", "state"}

// StorySettings are the node settings of a Story.
var StorySettings = []string{WithRegistry, WithAuthorizer, "super.users=User:ANONYMOUS", "log.cleaner.backoff.ms=1000", "min.insync.replicas=2",
	"remote.log.backup.interval.ms=1000", "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1",
	"schema.registry.auth.listener.name=PLAINTEXT", "remote.log.backup.secret=0123456789abcdef0123456789abcdef"}

// Story is a cluster with all features on, and the numbers of the rounds of writes that its topics must hold.
type Story struct {
	*Cluster
	Rounds []int
	Schema int
	// ExtraMarkers counts the markers in the topic events that belong to no round.
	ExtraMarkers int
}

// RunStory gives a test three nodes whose first round is only in the tier.
func RunStory(t *testing.T, test func(*testing.T, *Story)) { RunStoryOn(t, ThreeCombined, test) }

// RunStoryOn is RunStory with other roles.
func RunStoryOn(t *testing.T, roles []string, test func(*testing.T, *Story)) {
	long.Search(t) // there are over fifty stories
	synctest.Test(t, func(t *testing.T) {
		s := &Story{Cluster: NewTieredCluster(t, roles, StorySettings...)}
		defer s.Close()
		s.CreateTiered("events", int16(len(roles)), UploadSoon, "local.retention.ms=1000")
		s.CreateTiered("state", int16(len(roles)), UploadSoon, "local.retention.ms=1000", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01",
			"flush.messages=1") // Transactions and offsets then go through the journal too.
		s.CreateTopic("plain", 1, 3)
		s.Schema = s.Nodes[1].Registry().Register("s", 1)
		s.SetTopicConfigs(model.SchemasTopic, UploadSoon)
		s.Write(0)
		s.CommitOffset("g", "events", 1)
		s.Settle()
		test(t, s)
	})
}

// Write adds rounds. Each has a committed and an aborted transaction, a new key, an update and a deleted key.
func (s *Story) Write(rounds ...int) {
	s.Helper()
	x := s.Txn("events")
	defer x.Client.Close()
	for _, r := range rounds {
		own := fmt.Sprintf("k%d=%[1]d", r)
		x.CommitAndAbort(own)
		s.AppendRecords("state", own, "gone=1", "gone", fmt.Sprint("last=", r))
		s.Rounds = append(slices.Clone(s.Rounds), r)
	}
	time.Sleep(100 * time.Millisecond) // for the last marker
}

// Settle waits until all records have left the disks, and checks them and the health.
func (s *Story) Settle() {
	s.Helper()
	s.AwaitInSync()
	for _, topic := range TieredOfStory {
		for _, n := range s.ReplicasOf(topic) {
			n.AwaitTier(topic, "an empty disk", func(st tier.Status) bool {
				return st.LocalStart == st.LogEnd && st.LogEnd == s.StoredManifest(topic).End
			})
		}
	}
	time.Sleep(3 * time.Second)
	s.Check()
	s.ExpectCommand(0, "tier check --verify")
}

// Check reads the topics from every replica.
func (s *Story) Check() {
	s.Helper()
	s.AwaitInSync()
	time.Sleep(time.Second)
	want := map[string]string{}
	for _, r := range s.Rounds {
		want[fmt.Sprint("k", r)] = fmt.Sprint(r)
	}
	state := maps.Clone(want)
	state["last"] = fmt.Sprint(s.Rounds[len(s.Rounds)-1])
	for _, n := range s.ReplicasOf("events") {
		events := s.Serves(n, "events", kgo.ReadCommitted())
		require.Equal(s, want, events.Values, "node %d", n.ID)
		require.Len(s, events.Records, 3*len(want)+s.ExtraMarkers, "a record and two markers for each round")
	}
	for _, n := range s.ReplicasOf("state") {
		require.Equal(s, state, s.Serves(n, "state", kgo.ReadCommitted()).Values, "node %d", n.ID)
	}
	require.EqualValues(s, 1, s.CommittedOffset("g", "events").At)
	require.EqualValues(s, s.Schema, s.Running()[0].Registry().Register("s", 1))
}

// StartAll starts all nodes at the same time.
func (s *Story) StartAll() { s.Each(func(n *Node) error { return n.Start() }) }

// BackUp returns a stopped cluster with copies of the disks, on a network of its own and with the same bucket.
func (s *Story) BackUp() *Story {
	s.Close()
	c := &Cluster{T: s.T, Net: memnet.New(), Logger: s.Logger.Named("copy"), Settings: s.Settings, Bucket: s.Bucket, Nodes: map[int32]*Node{}}
	c.Net.SetDefaultDelay(time.Millisecond)
	for id, n := range s.Nodes {
		c.Nodes[id] = &Node{Cluster: c, ID: id, Roles: n.Roles, Disk: n.Disk.CrashClone(1, 100)}
	}
	s.StartAll()
	return &Story{c, s.Rounds, s.Schema, s.ExtraMarkers}
}

// StartWithoutStore lets every topic get into conflict with its tier, also _schemas.
func (s *Story) StartWithoutStore() { s.StartInOutage("schema.registry.wait.for.tier=false") }

// StartInOutage starts all nodes while they cannot reach the bucket.
func (s *Story) StartInOutage(settings ...string) {
	s.Each(func(n *Node) error {
		o, err := n.Options(settings...)
		if n.Store.SetAway(true); err == nil {
			n.Node, err = node.Start(s.Context(), o)
		}
		return err
	})
}

// RecoverNodes runs kbroker recover on some of the stopped nodes, and starts all.
func (s *Story) RecoverNodes(ids ...int32) {
	s.Helper()
	for _, id := range ids {
		o, err := s.Nodes[id].Options()
		require.NoError(s, err)
		explanation, err := MarkForRecovery(o)
		require.NoError(s, err)
		require.Regexp(s, "tiered storage in (file:///tier|remote.log.storage.url)", explanation)
	}
	s.StartAll()
	s.AwaitInSync()
}

// CrashAll leaves no replica that is known to be complete.
func (s *Story) CrashAll() {
	for _, n := range s.Running() {
		n.Kill(1, 100)
	}
	s.StartAll()
}

// Replacement returns an empty cluster with the same bucket, which is expected to restore this one.
func (s *Story) Replacement() *Story {
	c := StartCluster(s.T, s.Bucket, ThreeCombined, s.Settings)
	for _, n := range c.Running() {
		c.Await("the store", n.Node.Parts().TierStore.Ready)
	}
	return &Story{c, s.Rounds, s.Schema, s.ExtraMarkers}
}

// ChangesOfStore counts the writes and deletions of the running nodes.
func (s *Story) ChangesOfStore() (count int) {
	for _, n := range s.Running() {
		count += n.Store.Counts().Puts + n.Store.Counts().Deletes
	}
	return count
}

// InTurn lets several remedies share a cluster, which is cheaper. It checks the records after each.
func InTurn(remedies ...func(*Story)) func(*Story) {
	return func(s *Story) {
		for _, follow := range remedies {
			follow(s)
			s.Check()
		}
	}
}

// WriteNext adds a round whose number is not in use.
func (s *Story) WriteNext() { s.Write(1000 + len(s.Rounds)) }

// FollowInTurn lets remedies share a cluster of three nodes, which is the size of a replacement.
func FollowInTurn(t *testing.T, remedies ...func(*Story)) {
	RunStory(t, func(_ *testing.T, s *Story) {
		InTurn(remedies...)(s)
		s.WriteNext()
		s.Settle()
	})
}

// WithCopyOfBucket returns a view of the story whose replacements find a bucket of their own, in which the original seems to be gone.
func (s *Story) WithCopyOfBucket() *Story {
	c := &Cluster{T: s.T, Settings: s.Settings, Nodes: s.Nodes, Bucket: s.Bucket.Clone()}
	return &Story{c, s.Rounds, s.Schema, s.ExtraMarkers}
}

// FollowEach gives each remedy a cluster of its own, in which node 4 is no controller. Afterwards it writes, and checks all records.
func FollowEach(t *testing.T, remedies map[string]func(*Story)) {
	for name, follow := range remedies {
		t.Run(name, func(t *testing.T) {
			RunStoryOn(t, WithOneBroker, func(_ *testing.T, s *Story) {
				s.ClientOptions = []kgo.Opt{kgo.SeedBrokers(HostOf(1) + ":9092")} // A client may give up if its seed is down.
				s.Write(1)
				follow(s)
				s.Write(3)
				s.Settle()
			})
		})
	}
}
