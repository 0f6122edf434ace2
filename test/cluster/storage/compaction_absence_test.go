package storage

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// write sends records, each in a segment of its own, a minute apart, and remembers them.
func write(s *harness.CompactedTopic, records ...string) {
	s.Helper()
	s.Write("t", records...)
	for _, r := range records {
		if key, value, set := strings.Cut(r, "="); set {
			s.Values[key] = value
		} else {
			delete(s.Values, key)
		}
	}
}

// replicas are the nodes that have the topic, by id.
func replicas(s *harness.CompactedTopic) (out []*harness.Node) {
	for _, id := range slices.Sorted(slices.Values(s.ActiveController().Node.Parts().Metadata.Image().Topic("t").Partitions[0].Replicas)) {
		out = append(out, s.Nodes[id])
	}
	return out
}

// settled checks that all replicas serve what is true and that nothing is kept any more: no tombstone is older than the last segments.
func settled(s *harness.CompactedTopic) {
	s.Helper()
	s.AwaitInSync()
	time.Sleep(2 * time.Hour)
	for _, n := range replicas(s) {
		got := s.Serves(n, "t", kgo.ReadCommitted())
		require.Equal(s, s.Values, got.Values, "node %d", n.ID)
		for _, r := range got.Records[:len(got.Records)-1] {
			require.Contains(s, r, "=", "node %d keeps a tombstone", n.ID)
		}
	}
}

// One replica suffers a fault while the others compact. Deleted keys must stay deleted on all replicas, and the records kept for it must
// be removed in the end. Removal is due ten minutes after the first cleaning.
func TestWhateverHappensToAReplicaMeanwhile(t *testing.T) {
	long.Search(t)
	t.Parallel()
	for name, play := range map[string]func(s *harness.CompactedTopic){
		"it is copied while logs are cleaned, and its leader changes in the middle": func(s *harness.CompactedTopic) {
			s.Set("follower.replication.throttled.rate", "1")
			s.Admin(func(ctx context.Context, a *kadm.Client) {
				all := "*"
				_, err := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "follower.replication.throttled.replicas", Value: &all}}, "t")
				require.NoError(s, err)
			})
			s.Assign(2, 3, 4)
			write(s, "a", "b=2")
			time.Sleep(30 * time.Minute)
			leader := s.Leader("t", 0)
			require.NoError(s, leader.Stop())
			write(s, "c", "d=2")
			time.Sleep(30 * time.Minute)
			require.NoError(s, leader.Start())
			s.Set("follower.replication.throttled.rate", "")
		},
		"its disks are wiped": func(s *harness.CompactedTopic) {
			s.Nodes[3].Kill(1, 100)
			s.Nodes[3].Wipe("/data")
			s.Nodes[3].Wipe("/more")
			write(s, "a", "b=2", "c")
			time.Sleep(time.Hour)
			require.NoError(s, s.Nodes[3].Start())
		},
		"it is removed and added again while it is away": func(s *harness.CompactedTopic) {
			s.Nodes[3].Kill(1, 100)
			write(s, "a", "b=2")
			s.Assign(1, 2, 4)
			write(s, "c", "d=2")
			time.Sleep(time.Hour)
			s.Assign(1, 2, 3)
			write(s, "d")
			time.Sleep(time.Hour)
			require.NoError(s, s.Nodes[3].Start())
		},
		"it moves between directories while logs are cleaned": func(s *harness.CompactedTopic) {
			s.Set("replica.alter.log.dirs.io.max.bytes.per.second", "1")
			s.MoveTo(s.Nodes[3], "/data")
			s.MoveTo(s.Nodes[3], "/more")
			write(s, "a", "b=2", "c")
			time.Sleep(time.Hour)
			s.Set("replica.alter.log.dirs.io.max.bytes.per.second", "")
		},
		"it is away through many cycles": func(s *harness.CompactedTopic) {
			s.Nodes[3].Kill(1, 100)
			for range 4 {
				write(s, "a=2", "b", "c=2")
				time.Sleep(20 * time.Minute)
				write(s, "a", "b=3", "c")
				time.Sleep(20 * time.Minute)
			}
			require.NoError(s, s.Nodes[3].Start())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly, harness.BrokerOnly}, append([]string{"log.cleaner.delete.retention.ms=600000",
					"log.dirs=/data,/more", "metadata.log.dir=/meta"}, harness.RareHeartbeats...)...)
				defer c.Close()
				c.Compacted("t")
				c.SetTopicConfigs("t", "max.compaction.lag.ms="+harness.DistantDeadline)
				s := &harness.CompactedTopic{Cluster: c, Values: map[string]string{}}
				s.Assign(1, 2, 3)
				write(s, "a=1", "b=1", "c=1", "d=1")
				s.AwaitInSync()
				play(s)
				write(s, "x=1", "x=2", "x=3")
				settled(s)
			})
		})
	}
}

// agreed checks that all replicas of an internal topic agree on every key.
func agreed(c *harness.Cluster, topic string) {
	c.Helper()
	want := c.Serves(c.Nodes[1], topic, kgo.ReadCommitted()).Values
	require.NotEmpty(c, want)
	for _, n := range c.Running()[1:] {
		got := c.Serves(n, topic, kgo.ReadCommitted())
		require.Equal(c, got.HighWatermark, got.LastStable, "%s on node %d", topic, n.ID)
		require.True(c, maps.Equal(want, got.Values), "%s on node %d", topic, n.ID)
	}
}

// offsets commits one for each group.
func offsets(c *harness.Cluster, at int64, groups ...string) {
	c.Helper()
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		for _, g := range groups {
			o := kadm.Offsets{}
			o.AddOffset("in", 0, at, -1)
			require.NoError(c, a.CommitAllOffsets(ctx, g, o))
		}
	})
}

// The topics in which the cluster keeps offsets and transactions are compacted like others. A replica that was away while a group was
// deleted, a transaction with a group's offsets was aborted, and a transactional id forgotten, takes over as if it had been there.
func TestCoordinatorsComeBackRight(t *testing.T) {
	long.Search(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly}, append([]string{"log.cleaner.delete.retention.ms=600000", "log.roll.ms=60000",
			"log.cleaner.min.cleanable.ratio=0.01", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
			"transaction.state.log.replication.factor=3", "transactional.id.expiration.ms=7200000", "transaction.remove.expired.transaction.cleanup.interval.ms=600000"},
			harness.RareHeartbeats...)...)
		defer c.Close()
		c.CreateTopic("in", 1, 3)
		offsets(c, 5, "kept", "deleted", "undecided")
		cl := c.Client(kgo.MaxVersions(kversion.V4_0_0())) // topics by name
		defer cl.Close()
		harness.NewRawProducer(t, cl).CommitOffset("undecided", 100)
		c.AwaitInSync()
		time.Sleep(10 * time.Second)
		away := c.Nodes[3]
		away.Kill(1, 100)

		time.Sleep(5 * time.Minute) // others coordinate, and the transaction has timed out
		c.Admin(func(ctx context.Context, a *kadm.Client) {
			c.Await("the end of a group", func() bool { // the client may try the dead broker first
				_, err := a.DeleteGroup(ctx, "deleted")
				return err == nil
			})
		})
		others := c.Txn("in")
		defer others.Client.Close()
		for hour := range int64(4) {
			for range 3 {
				time.Sleep(time.Minute)
				offsets(c, 10+hour, "kept")
				others.Write("k=v")
				others.End(kgo.TryCommit)
			}
			time.Sleep(time.Hour)
		}
		require.NoError(t, away.Start())
		c.AwaitInSync()
		time.Sleep(time.Hour)
		for _, topic := range []string{model.GroupMetadataTopic, model.TransactionStateTopic} {
			agreed(c, topic)
		}
		c.Admin(func(ctx context.Context, a *kadm.Client) {
			var req kadm.AlterPartitionAssignmentsReq
			req.Assign(model.GroupMetadataTopic, 0, []int32{3, 1, 2})
			_, err := a.AlterPartitionAssignments(ctx, req)
			require.NoError(t, err)
			time.Sleep(time.Second)
			_, err = a.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{model.GroupMetadataTopic: {0: {}}})
			require.NoError(t, err)
			time.Sleep(time.Second)
			require.Equal(t, away, c.Leader(model.GroupMetadataTopic, 0))
			for group, want := range map[string]int64{"kept": 13, "undecided": 5, "deleted": -1} {
				got, err := a.FetchOffsets(ctx, group)
				require.NoError(t, err)
				o, ok := got.Lookup("in", 0)
				require.Equal(t, want >= 0, ok, group)
				if ok {
					require.Equal(t, want, o.At, group)
				}
			}
		})
	})
}
