package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/test/long"
)

// served is the result of reading one replica from start to end.
type served struct {
	// records are "offset key=value"; a tombstone has no "=".
	records []string
	// values are what remains for each key.
	values map[string]string
	// lastStable is where a reader of committed data has to wait.
	highWatermark, lastStable int64
}

// serves reads partition 0 of a topic from one broker, whether it leads or not (KIP-392).
func (c *cluster) serves(n *clusterNode, topic string, level kgo.IsolationLevel) served {
	c.Helper()
	return c.servesFrom(n, topic, level, 0)
}

func (c *cluster) servesFrom(n *clusterNode, topic string, level kgo.IsolationLevel, from int64) served {
	c.Helper()
	cl := c.client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	s := served{values: map[string]string{}}
	for at := from; ; {
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.MaxBytes, req.IsolationLevel, req.SessionEpoch = -1, 1<<20, map[kgo.IsolationLevel]int8{kgo.ReadCommitted(): 1}[level], -1
		t, p := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
		t.Topic, t.TopicID = topic, c.running()[0].node.Parts().Metadata.Image().Topic(topic).ID
		p.FetchOffset, p.PartitionMaxBytes = at, 1<<20
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
		resp, err := cl.Broker(int(n.id)).RetriableRequest(ctx, req)
		require.NoError(c, err)
		answer := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.NoError(c, kerr.ErrorForCode(answer.ErrorCode))
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: at, IsolationLevel: level, Topic: topic},
			answer, kgo.DefaultDecompressor(), nil)
		require.NoError(c, got.Err)
		s.highWatermark, s.lastStable = answer.HighWatermark, answer.LastStableOffset
		for _, r := range got.Records {
			s.add(r)
		}
		if next <= at {
			return s
		}
		at = next
	}
}

func (s *served) add(r *kgo.Record) {
	text := fmt.Sprintf("%d %s", r.Offset, r.Key)
	switch {
	case r.Attrs.IsControl():
		text = fmt.Sprintf("%d %s", r.Offset, map[byte]string{0: "ABORT", 1: "COMMIT"}[r.Key[3]])
	case r.Value == nil:
		delete(s.values, string(r.Key))
	default:
		text += "=" + string(r.Value)
		s.values[string(r.Key)] = string(r.Value)
	}
	s.records = append(s.records, text)
}

// compacted makes a topic of one partition on three nodes whose segments end after a minute.
func (c *cluster) compacted(topic string) {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.CreateTopic(ctx, 1, 3, map[string]*string{
			"cleanup.policy": kadm.StringPtr("compact"), "segment.ms": kadm.StringPtr("60000"), "min.cleanable.dirty.ratio": kadm.StringPtr("0.01"),
		}, topic)
		require.NoError(c, err)
		require.NoError(c, resp.Err)
	})
}

// write sends "key=value" records, or "key" for tombstones, each in a segment of its own.
func (c *cluster) write(topic string, records ...string) {
	c.Helper()
	cl := c.client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	for _, r := range records {
		time.Sleep(61 * time.Second)
		require.NoError(c, cl.ProduceSync(context.Background(), recordOf(r)).FirstErr())
	}
}

func recordOf(text string) *kgo.Record {
	r := &kgo.Record{}
	for i := range text {
		if text[i] == '=' {
			r.Key, r.Value = []byte(text[:i]), []byte(text[i+1:])
			return r
		}
	}
	r.Key = []byte(text)
	return r
}

// follower returns a node that does not lead the partition.
func (c *cluster) follower(topic string) *clusterNode {
	leader := c.leader(topic, 0)
	others := slices.DeleteFunc(c.running(), func(n *clusterNode) bool { return n == leader })
	return others[0]
}

// heldFor returns how many tombstones the leader of "t" holds, and the leader's view of a replica's compaction progress.
func (c *cluster) heldFor(n *clusterNode) (tombstones, compacted int64) {
	s := c.leader("t", 0).node.Parts().Broker.DescribeCompaction([]model.UUID{c.running()[0].node.Parts().Metadata.Image().Topic("t").ID})[0]
	i := slices.IndexFunc(s.Replicas, func(r private.ReplicaCompaction) bool { return r.ID == n.id })
	return s.Tombstones, s.Replicas[i].CleanUpTo
}

// A replica that was away for longer than delete.retention.ms must not bring deleted keys back.
func TestDeletedKeysStayDeleted(t *testing.T) {
	long.Search(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, append(rare, "log.cleaner.delete.retention.ms=600000")...)
		defer c.close()
		c.compacted("t")
		c.write("t", "a=1", "b=1", "c=1")
		c.awaitInSync()
		away := c.follower("t")
		away.kill(1, 100)
		c.write("t", "a", "b=2", "c=3", "c=4")
		time.Sleep(time.Hour)
		for _, n := range c.running() {
			require.Equal(t, []string{"3 a", "4 b=2", "5 c=3", "6 c=4"}, c.serves(n, "t", kgo.ReadUncommitted()).records, "node %d", n.id)
		}
		tombstones, compacted := c.heldFor(away)
		require.Equal(t, int64(1), tombstones)
		require.LessOrEqual(t, compacted, int64(3), "the tombstone is at 3")
		require.NoError(t, away.start())
		c.awaitInSync()
		time.Sleep(time.Hour)
		for _, n := range c.running() {
			require.Equal(t, []string{"4 b=2", "5 c=3", "6 c=4"}, c.serves(n, "t", kgo.ReadUncommitted()).records, "node %d", n.id)
		}
	})
}

// rare lengthens the intervals of idle traffic between nodes, for tests that span days.
var rare = []string{"replica.fetch.wait.max.ms=15000", "broker.heartbeat.interval.ms=20000", "broker.session.timeout.ms=60000",
	"controller.quorum.election.timeout.ms=5000", "controller.quorum.fetch.timeout.ms=10000"}

// txn is a transactional producer of one topic.
type txn struct {
	c  *cluster
	cl *kgo.Client
}

func (c *cluster) txn(topic string) txn {
	return txn{c, c.client(kgo.DefaultProduceTopic(topic), kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute))}
}

func (x txn) write(record string) {
	x.c.Helper()
	require.NoError(x.c, x.cl.BeginTransaction())
	require.NoError(x.c, x.cl.ProduceSync(context.Background(), recordOf(record)).FirstErr())
}

func (x txn) end(how kgo.TransactionEndTry) {
	x.c.Helper()
	require.NoError(x.c, x.cl.EndTransaction(context.Background(), how))
}

// The four faults that removal by the clock leads to, with all retention at its defaults: a replica that is away for three days has the
// value of a deleted key, and data of three transactions whose ends it has not seen.
func TestAbsentReplicaComesBackRight(t *testing.T) { absentReplica(t, false) }

// On tiered topics nothing waits for the replica, and it starts over at the end of the tier.
func TestAbsentReplicaOfTieredTopicsComesBackRight(t *testing.T) {
	if !coord.Coordinated {
		t.Skip("the rules of the tier have no switch")
	}
	absentReplica(t, true)
}

func absentReplica(t *testing.T, tiered bool) {
	long.Search(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		settings := rare
		if tiered {
			settings = slices.Concat(rare, []string{tierSwitch, "remote.log.storage.url=file:///tier"})
		}
		c := newCluster(t, []string{combined, brokerOnly, brokerOnly}, settings...)
		defer c.close()
		topics := []string{"deleted", "aborted", "committed", "stuck"}
		for _, name := range topics {
			if c.compacted(name); tiered {
				c.setTopicConfigs(name, "remote.storage.enable=true")
			}
		}
		aborted, committed, stuck := c.txn("aborted"), c.txn("committed"), c.txn("stuck")
		for _, x := range []txn{aborted, committed, stuck} {
			defer x.cl.Close()
		}
		c.write("deleted", "k=old")
		aborted.write("k=bad")
		committed.write("k=good")
		stuck.write("k=good")
		c.awaitInSync()
		time.Sleep(10 * time.Second) // the last high watermarks arrive
		away := c.nodes[3]
		away.kill(1, 100)

		c.write("deleted", "k")
		aborted.end(kgo.TryAbort)
		committed.end(kgo.TryCommit)
		stuck.end(kgo.TryCommit)
		for _, name := range topics {
			c.write(name, "x=1", "x=2", "x=3")
		}
		time.Sleep(25 * time.Hour)
		if tiered {
			require.Equal(t, "3 x=2", c.inBucket("deleted"))
			require.Equal(t, "3 x=2", c.inBucket("aborted"))
			require.Equal(t, "0 k=good, 3 x=2", c.inBucket("committed"))
		}
		time.Sleep(47 * time.Hour)
		require.NoError(t, away.start())
		c.awaitInSync()
		aborted.write("y=1")
		aborted.end(kgo.TryCommit)
		committed.write("y=1")
		committed.end(kgo.TryAbort)
		time.Sleep(time.Minute)

		good := map[string]map[string]string{
			"deleted": {"x": "3"}, "aborted": {"x": "3", "y": "1"}, "committed": {"x": "3", "k": "good"}, "stuck": {"x": "3", "k": "good"}}
		for _, name := range topics {
			for _, n := range c.running() {
				s := c.serves(n, name, kgo.ReadCommitted())
				right := s.lastStable == s.highWatermark && maps.Equal(s.values, good[name])
				t.Logf("%s, node %d: %v, last stable offset %d of %d", name, n.id, s.records, s.lastStable, s.highWatermark)
				if want := coord.Coordinated || n != away; right != want {
					t.Errorf("%s, node %d serves %v, last stable offset %d of %d", name, n.id, s.values, s.lastStable, s.highWatermark)
				}
			}
		}
		c.audited(away, topics)
		if coord.Coordinated { // what was kept for the absent replica goes without a further write
			time.Sleep(time.Hour)
			for _, n := range c.running() {
				require.Equal(t, []string{"3 x=2", "4 x=3"}, c.serves(n, "deleted", kgo.ReadUncommitted()).records, "node %d", n.id)
			}
		}
	})
}
