package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/broker/compaction"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// A log moves slowly while its first records are deleted or aborted. If the cleaner ignores the move (rule 7), readers must see those
// records again. cleaner and cleaner/coord test the other rules.
func TestEveryRuleOfMovesMatters(t *testing.T) {
	for _, h := range []history{
		{"a key is deleted", func(n *clusterNode) { n.keyed("t", 0, "k", []byte("old")) }, func(n *clusterNode) { n.keyed("t", 0, "k", nil) }},
		{"a transaction is aborted", func(n *clusterNode) { n.inTransaction("t", 0, "k", "poison") }, func(n *clusterNode) { n.endTransaction("t", false) }},
	} {
		require.NoError(t, h.play(t, func(l *logstore.Log) compaction.Log { return l }), "%s, and all rules hold", h.name)
		err := h.play(t, func(l *logstore.Log) compaction.Log { return ignoresMoves{l} })
		t.Logf("R7 a log that moves is not cleaned meanwhile: %-25s %v", h.name, err)
		require.Error(t, err, "%s: nothing goes wrong without it", h.name)
	}
}

// history is what happens to a key before a log begins to move, and while it does. Then nothing is left of the key.
type history struct {
	name              string
	before, meanwhile func(n *clusterNode)
}

// play moves a log while it is cleaned continuously. It returns an error if a reader finds anything but the two later records.
func (h *history) play(t *testing.T, view func(*logstore.Log) compaction.Log) (err error) {
	run(t, func(t *testing.T) {
		n := slowMove(t)
		h.before(n)
		to := n.elsewhere("t")
		require.NoError(t, n.move("t", to))
		time.Sleep(time.Second) // the first segment is copied
		h.meanwhile(n)
		for range 3 {
			n.keyed("t", 0, "l", []byte("1"))
		}
		stored := n.replica("t").Stored
		eager := n.b.compactor.NewReplica(view(stored), 0)
		for stored.Moving() {
			eager.Update(n.c.partition("t"))
			time.Sleep(10 * time.Second)
		}
		eager.Remove()
		require.Equal(t, to, n.replica("t").Stored.Dir().Path())
		n.inTransaction("t", 1, "m", "1")
		n.endTransaction("t", true)
		time.Sleep(time.Hour) // what may go is gone
		if got, want := n.committed("t"), map[string]string{"l": "1", "m": "1"}; !maps.Equal(got, want) {
			err = fmt.Errorf("readers get %v instead of %v", got, want)
		}
	})
	return err
}

// A directory fails while a log moves there, and is repaired after the log was cleaned. The partial copy still has the value of a key
// whose tombstone is gone.
func TestResumedMoveOfACompactedLogStartsOver(t *testing.T) {
	run(t, func(t *testing.T) {
		n := slowMove(t)
		for _, key := range []string{"k", "l", "l", "l"} {
			n.keyed("t", 0, key, []byte("1"))
		}
		to := n.elsewhere("t")
		require.NoError(t, n.move("t", to))
		time.Sleep(time.Second)
		require.True(t, n.replica("t").Stored.Moving())
		n.failDisk(to)
		n.keyed("t", 0, "k", nil)
		n.keyed("t", 0, "l", []byte("2"))
		time.Sleep(time.Hour)
		require.False(t, n.replica("t").Stored.Moving())
		n.crash(1, 100)
		n.start()
		require.True(t, n.replica("t").Stored.Moving(), "the move goes on")
		n.awaitMove("t", to)
		require.Equal(t, map[string]string{"l": "2"}, n.committed("t"))
		time.Sleep(2 * time.Minute)
		require.Equal(t, []string{"t-0"}, n.folders("t-0"), "nothing is left behind")
	})
}

// slowMove starts a broker with two directories that takes more than a minute to copy a record from one to the other, and a compacted
// topic with a record to a segment.
func slowMove(t *testing.T) *clusterNode {
	c := newCluster(t, 1, "replica.alter.log.dirs.io.max.bytes.per.second=1")
	n := c.nodes[1]
	n.shutDown(false)
	n.dirs = []string{"data", "more"}
	n.faults = faultfs.New(n.fs, 1)
	n.start()
	c.createTopic("t", []int32{1}, append([]string{"delete.retention.ms", "1000"}, tiny...)...)
	return n
}

// ignoresMoves is a log that may be compacted while it moves.
type ignoresMoves struct{ *logstore.Log }

func (ignoresMoves) Try(ctx context.Context, _ logstore.Kind, _ func(), fn func(context.Context) error) error {
	return fn(ctx)
}

// inTransaction appends a record of an open transaction of producer 7.
func (n *clusterNode) inTransaction(topic string, sequence int32, key, value string) {
	b := record.NewBuilder(record.Options{Idempotent: true, Transactional: true, ProducerID: 7, BaseSequence: sequence})
	b.Add(time.Now().UnixMilli(), []byte(key), []byte(value))
	batch, err := b.Finish()
	require.NoError(n.c.t, err)
	out := make(chan error, 1)
	n.b.Produce(n.c.t.Context(), ProduceRequest{Acks: 1, Timeout: time.Minute, Version: 9, Partitions: []ProducePartition{
		{Topic: TopicRef{Name: topic}, Records: batch}}}, func(r []ProduceResult) { out <- r[0].Err })
	require.NoError(n.c.t, <-out)
}

func (n *clusterNode) endTransaction(topic string, commit bool) {
	errs := n.b.WriteMarkers(n.c.t.Context(), []MarkerRequest{{Marker: model.Marker{ProducerID: 7, Commit: commit},
		Partitions: []model.TopicPartition{{Topic: topic}}}})
	require.NoError(n.c.t, errs[0][0])
}

// committed returns the newest value of every key as a reader of committed data finds it.
func (n *clusterNode) committed(topic string) map[string]string {
	t, log := n.c.t, n.replica(topic).Log()
	newest := map[string]string{}
	for from, end := log.LogStartOffset(), log.LastStableOffset(); from < end; {
		read, err := log.Read(partition.ReadRequest{Offset: from, MaxBytes: 1, MinOneBatch: true, UpTo: partition.LastStable, WithAborted: true})
		require.NoError(t, err)
		data, err := read.Records.ReadAll()
		require.NoError(t, err)
		b, err := record.ParseBatch(data)
		require.NoError(t, err)
		aborted := slices.ContainsFunc(read.Aborted, func(a partition.AbortedTxn) bool {
			return a.ProducerID == b.ProducerID() && a.FirstOffset <= b.BaseOffset()
		})
		read.Release()
		from = b.NextOffset()
		if b.IsControl() || b.IsTransactional() && aborted {
			continue
		}
		d := record.NewDecoder(1 << 20)
		for r, err := range b.Records(d) {
			require.NoError(t, err)
			if newest[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(newest, string(r.Key))
			}
		}
		d.Release()
	}
	return newest
}
