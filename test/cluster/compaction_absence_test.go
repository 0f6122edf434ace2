package cluster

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
	"github.com/kbroker/kbroker/test/long"
)

// saga is a compacted topic with three replicas on four brokers, and its expected content.
type saga struct {
	*cluster
	values map[string]string
}

// write sends records, each in a segment of its own, a minute apart, and remembers them.
func (s *saga) write(records ...string) {
	s.Helper()
	s.cluster.write("t", records...)
	for _, r := range records {
		if key, value, set := strings.Cut(r, "="); set {
			s.values[key] = value
		} else {
			delete(s.values, key)
		}
	}
}

// assign gives the topic to brokers; the first one is to lead.
func (s *saga) assign(ids ...int32) {
	s.Helper()
	s.admin(func(ctx context.Context, a *kadm.Client) {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("t", 0, ids)
		resp, err := a.AlterPartitionAssignments(ctx, req)
		require.NoError(s, err)
		require.NoError(s, resp.Error())
	})
}

// set changes a setting of all brokers; an empty value takes it back.
func (s *saga) set(key, value string) {
	s.Helper()
	s.admin(func(ctx context.Context, a *kadm.Client) {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value}
		if value == "" {
			change = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key}
		}
		resp, err := a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
		require.NoError(s, err)
		for _, r := range resp {
			require.NoError(s, r.Err)
		}
	})
}

// replicas are the nodes that have the topic, by id.
func (s *saga) replicas() (out []*clusterNode) {
	for _, id := range slices.Sorted(slices.Values(s.activeController().node.Parts().Metadata.Image().Topic("t").Partitions[0].Replicas)) {
		out = append(out, s.nodes[id])
	}
	return out
}

// settled checks that all replicas serve what is true and that nothing is kept any more: no tombstone is older than the last segments.
func (s *saga) settled() {
	s.Helper()
	s.awaitInSync()
	time.Sleep(2 * time.Hour)
	for _, n := range s.replicas() {
		got := s.serves(n, "t", kgo.ReadCommitted())
		require.Equal(s, s.values, got.values, "node %d", n.id)
		for _, r := range got.records[:len(got.records)-1] {
			require.Contains(s, r, "=", "node %d keeps a tombstone", n.id)
		}
	}
}

// One replica suffers a fault while the others compact. Deleted keys must stay deleted on all replicas, and the records kept for it must
// be removed in the end. Removal is due ten minutes after the first cleaning.
func TestWhateverHappensToAReplicaMeanwhile(t *testing.T) {
	long.Search(t)
	t.Parallel()
	for name, play := range map[string]func(s *saga){
		"it is copied while logs are cleaned, and its leader changes in the middle": func(s *saga) {
			s.set("follower.replication.throttled.rate", "1")
			s.admin(func(ctx context.Context, a *kadm.Client) {
				all := "*"
				_, err := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "follower.replication.throttled.replicas", Value: &all}}, "t")
				require.NoError(s, err)
			})
			s.assign(2, 3, 4)
			s.write("a", "b=2")
			time.Sleep(30 * time.Minute)
			leader := s.leader("t", 0)
			require.NoError(s, leader.stop())
			s.write("c", "d=2")
			time.Sleep(30 * time.Minute)
			require.NoError(s, leader.start())
			s.set("follower.replication.throttled.rate", "")
		},
		"its disks are wiped": func(s *saga) {
			s.nodes[3].kill(1, 100)
			s.nodes[3].wipe("/data")
			s.nodes[3].wipe("/more")
			s.write("a", "b=2", "c")
			time.Sleep(time.Hour)
			require.NoError(s, s.nodes[3].start())
		},
		"it is removed and added again while it is away": func(s *saga) {
			s.nodes[3].kill(1, 100)
			s.write("a", "b=2")
			s.assign(1, 2, 4)
			s.write("c", "d=2")
			time.Sleep(time.Hour)
			s.assign(1, 2, 3)
			s.write("d")
			time.Sleep(time.Hour)
			require.NoError(s, s.nodes[3].start())
		},
		"it moves between directories while logs are cleaned": func(s *saga) {
			s.set("replica.alter.log.dirs.io.max.bytes.per.second", "1")
			s.moveTo(s.nodes[3], "/data")
			s.moveTo(s.nodes[3], "/more")
			s.write("a", "b=2", "c")
			time.Sleep(time.Hour)
			s.set("replica.alter.log.dirs.io.max.bytes.per.second", "")
		},
		"it is away through many cycles": func(s *saga) {
			s.nodes[3].kill(1, 100)
			for range 4 {
				s.write("a=2", "b", "c=2")
				time.Sleep(20 * time.Minute)
				s.write("a", "b=3", "c")
				time.Sleep(20 * time.Minute)
			}
			require.NoError(s, s.nodes[3].start())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, []string{combined, brokerOnly, brokerOnly, brokerOnly}, append([]string{"log.cleaner.delete.retention.ms=600000",
					"log.dirs=/data,/more", "metadata.log.dir=/meta"}, rare...)...)
				defer c.close()
				c.compacted("t")
				s := &saga{c, map[string]string{}}
				s.assign(1, 2, 3)
				s.write("a=1", "b=1", "c=1", "d=1")
				s.awaitInSync()
				play(s)
				s.write("x=1", "x=2", "x=3")
				s.settled()
			})
		})
	}
}

// agreed checks that all replicas of an internal topic agree on every key.
func (c *cluster) agreed(topic string) {
	c.Helper()
	want := c.serves(c.nodes[1], topic, kgo.ReadCommitted()).values
	require.NotEmpty(c, want)
	for _, n := range c.running()[1:] {
		got := c.serves(n, topic, kgo.ReadCommitted())
		require.Equal(c, got.highWatermark, got.lastStable, "%s on node %d", topic, n.id)
		require.True(c, maps.Equal(want, got.values), "%s on node %d", topic, n.id)
	}
}

// offsets commits one for each group.
func (c *cluster) offsets(at int64, groups ...string) {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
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
		c := newCluster(t, []string{combined, brokerOnly, brokerOnly}, append([]string{"log.cleaner.delete.retention.ms=600000", "log.roll.ms=60000",
			"log.cleaner.min.cleanable.ratio=0.01", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
			"transaction.state.log.replication.factor=3", "transactional.id.expiration.ms=7200000", "transaction.remove.expired.transaction.cleanup.interval.ms=600000"},
			rare...)...)
		defer c.close()
		c.createTopic("in", 1, 3)
		c.offsets(5, "kept", "deleted", "undecided")
		cl := c.client(kgo.MaxVersions(kversion.V4_0_0())) // topics by name
		defer cl.Close()
		newRawProducer(t, cl).commitOffset("undecided", 100)
		c.awaitInSync()
		time.Sleep(10 * time.Second)
		away := c.nodes[3]
		away.kill(1, 100)

		time.Sleep(5 * time.Minute) // others coordinate, and the transaction has timed out
		c.admin(func(ctx context.Context, a *kadm.Client) {
			c.await("the end of a group", func() bool { // the client may try the dead broker first
				_, err := a.DeleteGroup(ctx, "deleted")
				return err == nil
			})
		})
		others := c.txn("in")
		defer others.cl.Close()
		for hour := range int64(4) {
			for range 3 {
				time.Sleep(time.Minute)
				c.offsets(10+hour, "kept")
				others.write("k=v")
				others.end(kgo.TryCommit)
			}
			time.Sleep(time.Hour)
		}
		require.NoError(t, away.start())
		c.awaitInSync()
		time.Sleep(time.Hour)
		for _, topic := range []string{model.GroupMetadataTopic, model.TransactionStateTopic} {
			c.agreed(topic)
		}
		c.admin(func(ctx context.Context, a *kadm.Client) {
			var req kadm.AlterPartitionAssignmentsReq
			req.Assign(model.GroupMetadataTopic, 0, []int32{3, 1, 2})
			_, err := a.AlterPartitionAssignments(ctx, req)
			require.NoError(t, err)
			time.Sleep(time.Second)
			_, err = a.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{model.GroupMetadataTopic: {0: {}}})
			require.NoError(t, err)
			time.Sleep(time.Second)
			require.Equal(t, away, c.leader(model.GroupMetadataTopic, 0))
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
