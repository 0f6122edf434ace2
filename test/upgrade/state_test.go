//go:build upgrade

package upgrade

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// populate gives a cluster one of everything that it can store. It returns the producer of a transaction that is still open.
func (c *cluster) populate() *kgo.Client {
	t, ctx := c.t, c.t.Context()
	c.run("topic create plain transactions --partitions 3 --replication-factor %d --config retention.ms=-1", len(c.Nodes()))
	c.run("config alter broker default --set message.max.bytes=2000000")
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	for _, codec := range codecs {
		var records []*kgo.Record
		for i := range 60 {
			records = append(records, &kgo.Record{
				Topic: "plain", Partition: int32(i % 3), Key: fmt.Append(nil, i), Value: bytes.Repeat([]byte("v\x00"), i),
				Timestamp: time.UnixMilli(1_600_000_000_000 + int64(i)), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{byte(i)}}, {Key: "null"}},
			})
		}
		require.NoError(t, c.client(kgo.ProducerBatchCompression(codec)).ProduceSync(ctx, records...).FirstErr())
	}
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "plain", Partition: 1, At: 7, LeaderEpoch: 0, Metadata: "a note"})
	require.NoError(t, c.admin().CommitAllOffsets(ctx, "resting", offsets))
	deleted, err := c.admin().DeleteRecords(ctx, offsets)
	require.NoError(t, errors.Join(err, deleted.Error()))
	c.compact("compacted")
	if c.founder != first.binary {
		c.run("user set alice")
		c.run("quota set --user alice producer_byte_rate=1000000000")
	}
	if hasLevel3(c.founder) {
		c.populateLevel3()
	}
	if hasLevel4(c.founder) {
		c.populateLevel4()
	}

	require.NoError(t, c.beginTransaction("committed").EndTransaction(ctx, kgo.TryCommit))
	require.NoError(t, c.beginTransaction("aborted").EndTransaction(ctx, kgo.TryAbort))
	c.eventually(func(t *assert.CollectT) {
		ended, err := c.admin().ListTransactions(ctx, nil, []string{"CompleteCommit", "CompleteAbort"})
		require.NoError(t, err)
		require.Len(t, ended, 2)
	})
	if hasLevel5(c.founder) {
		c.populateLevel5()
	}
	if hasLevel6(c.founder) {
		c.populateLevel6()
	}
	if hasLevel7(c.founder) {
		c.populateLevel7()
	}
	if hasLevel8(c.founder) {
		c.populateLevel8()
	}
	return c.beginTransaction("open")
}

func (c *cluster) beginTransaction(id string) *kgo.Client {
	cl := c.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	require.NoError(c.t, cl.BeginTransaction())
	require.NoError(c.t, cl.ProduceSync(c.t.Context(), &kgo.Record{Topic: "transactions", Value: []byte(id)}).FirstErr())
	return cl
}

// compact makes a topic with a leader on every node, deletes a key in each partition, and waits until the tombstones are gone.
// They go only after every replica has reported its progress and learnt the limit.
func (c *cluster) compact(topic string, configs ...string) {
	c.createCompacted(topic, configs...)
	c.deleteKey(topic)
	c.awaitValues(topic, "kept", "last")
}

func (c *cluster) createCompacted(topic string, configs ...string) {
	c.run("topic create %s --partitions %d --replication-factor %[2]d --config cleanup.policy=compact --config segment.ms=1 "+
		"--config delete.retention.ms=1 --config min.cleanable.dirty.ratio=0.001 --config max.compaction.lag.ms=31536000000%s",
		topic, len(c.Nodes()), strings.Join(append([]string{""}, configs...), " --config "))
}

// deleteKey writes a value, its tombstone and two other keys to each partition.
func (c *cluster) deleteKey(topic string) {
	cl, begin := c.client(), time.Now().Add(-time.Hour)
	for p := range int32(len(c.Nodes())) {
		for i, r := range []kgo.Record{{Key: []byte("k"), Value: []byte("deleted")}, {Key: []byte("k")}, *kgo.KeyStringRecord("a", "kept"), *kgo.KeyStringRecord("b", "last")} {
			r.Topic, r.Partition, r.Timestamp = topic, p, begin.Add(time.Duration(i)*time.Second)
			require.NoError(c.t, cl.ProduceSync(c.t.Context(), &r).FirstErr())
			time.Sleep(20 * time.Millisecond) // a follower that fetches two records at once puts them into one segment
		}
	}
}

// awaitValues waits until each partition has these values.
func (c *cluster) awaitValues(topic string, each ...string) {
	want := slices.Repeat(each, len(c.Nodes()))
	c.eventually(func(t *assert.CollectT) { require.Equal(t, want, values(c.read(topic, false))) })
}

// state is what clients can see of what populate has stored.
type state struct {
	facts []string
	// limits holds the compaction limits of each partition. They may rise.
	limits []struct{ TombstonesBelow, MarkersBelow int64 }
}

func (c *cluster) capture() (s state) {
	t, ctx, adm := c.t, c.t.Context(), c.admin()
	note := func(a ...any) { s.facts = append(s.facts, fmt.Sprintln(a...)) }
	topics := c.AwaitInSync()
	for _, name := range []string{"plain", "transactions", "compacted"} {
		for _, p := range topics[name].Partitions.Sorted() {
			note(name, topics[name].ID, p.Partition, p.Replicas)
		}
		for _, committed := range []bool{false, true} {
			for _, r := range c.read(name, committed) {
				note(name, committed, r.Partition, r.Offset, r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli(), r.Attrs, r.ProducerID, r.ProducerEpoch, r.LeaderEpoch)
			}
		}
		configs, err := adm.DescribeTopicConfigs(ctx, name)
		require.NoError(t, err)
		for _, config := range configs[0].Configs {
			note(name, config.Key, config.MaybeValue(), config.Source)
		}
	}
	offsets, err := adm.FetchOffsets(ctx, "resting")
	require.NoError(t, err)
	require.Len(t, offsets, 1)
	note(offsets.Sorted())
	ids := []string{"committed", "aborted"}
	if c.founder != fifth.binary { // The migration from level 5 ends it.
		ids = append(ids, "open")
	}
	transactions, err := adm.DescribeTransactions(ctx, ids...)
	require.NoError(t, err)
	for _, x := range transactions.Sorted() {
		require.NoError(t, x.Err)
		note(x.TxnID, x.State, x.ProducerID, x.ProducerEpoch, x.TimeoutMillis, x.Topics.Sorted())
	}
	if c.founder != first.binary {
		note(c.run("user list alice"), c.run("quota list"))
	}
	if hasLevel3(c.founder) {
		c.captureLevel3(note)
	}
	c.run("audit --topic compacted") // fails when replicas differ
	require.NoError(t, json.Unmarshal([]byte(c.run("compaction describe compacted --json")), &s.limits))
	return s
}

// requireState fails unless the cluster is as it was. Only the default of flush.messages changes, with kbroker.version 9.
func (c *cluster) requireState(want state) {
	c.t.Helper()
	facts := slices.Clone(want.facts)
	if c.syncsByDefault {
		for i, fact := range facts {
			facts[i] = strings.Replace(fact, "flush.messages 9223372036854775807 DEFAULT_CONFIG", "flush.messages 1 DEFAULT_CONFIG", 1)
		}
	}
	require.Equal(c.t, facts, c.capture().facts)
	if hasLevel3(c.founder) {
		c.useLevel3()
	}
	if hasLevel4(c.founder) {
		c.useLevel4()
	}
	if hasLevel5(c.founder) {
		c.useLevel5()
	}
	if hasLevel6(c.founder) {
		c.useLevel6()
	}
	if hasLevel7(c.founder) {
		c.useLevel7()
	}
	if hasLevel8(c.founder) {
		c.useLevel8()
	}
	c.eventually(func(t *assert.CollectT) { // a new leader learns the limits with its first exchange
		now := c.capture().limits
		require.Len(t, now, len(c.Nodes()))
		for i, before := range want.limits {
			require.Positive(t, before.TombstonesBelow)
			require.GreaterOrEqual(t, now[i].TombstonesBelow, before.TombstonesBelow)
			require.GreaterOrEqual(t, now[i].MarkersBelow, before.MarkersBelow)
		}
	})
}
