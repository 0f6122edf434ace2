package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// mixedProducer writes transactions to the topics "plain" and "synced".
type mixedProducer struct {
	*kgo.Client
	t  *testing.T
	id string
}

func beginInPlainTopic(t *testing.T, c *harness.Cluster, id string) mixedProducer {
	x := mixedProducer{c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute)), t, id}
	t.Cleanup(x.Close)
	require.NoError(t, x.BeginTransaction())
	x.write("plain")
	return x
}

func (x mixedProducer) write(topic string) {
	require.NoError(x.t, x.ProduceSync(x.t.Context(), &kgo.Record{Topic: topic, Key: []byte(x.id), Value: []byte("v")}).FirstErr())
}

func (x mixedProducer) sendOffset(c *harness.Cluster, topic, group string) {
	id, epoch, err := x.ProducerID(x.t.Context())
	require.NoError(x.t, err)
	req := &kmsg.TxnOffsetCommitRequest{TransactionalID: x.id, ProducerID: id, ProducerEpoch: epoch, Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: topic, TopicID: c.Running()[0].Node.Parts().Broker.Image().Topic(topic).ID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
		}}}
	c.Await("the offset is taken", func() bool {
		resp, err := req.RequestWith(x.t.Context(), x)
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (x mixedProducer) commit() error { return x.EndTransaction(x.t.Context(), kgo.TryCommit) }

func TestBesideASyncedTopicAllTransactionsSurviveAPowerFailure(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.ExpectCommand(0, "topic create plain --partitions 1 --replication-factor 3")
		c.ExpectCommand(0, "topic create synced --partitions 1 --replication-factor 3 --config flush.messages=1")
		cutPower := func() {
			time.Sleep(time.Second) // The transaction completes, so nobody writes its markers again.
			for _, n := range c.Running() {
				n.Kill(1, 0)
			}
			c.Each(func(n *harness.Node) error { return n.Start() })
			time.Sleep(10 * time.Second)
			c.AwaitInSync()
		}

		x := beginInPlainTopic(t, c, "unsynced")
		x.sendOffset(c, "plain", "group")
		require.NoError(t, x.commit())
		cutPower()

		x = beginInPlainTopic(t, c, "open")
		cutPower()
		x.write("synced")
		require.NoError(t, x.commit(), "it has lost nothing")

		outer, inner := beginInPlainTopic(t, c, "outer"), beginInPlainTopic(t, c, "inner")
		inner.write("synced")
		require.NoError(t, inner.commit())
		time.Sleep(time.Second) // No sync for the inner transaction is to cover the marker of the outer one.
		require.NoError(t, outer.commit())
		cutPower()
		require.Equal(t, []string{"0 unsynced=v", "1 COMMIT", "2 open=v", "3 COMMIT", "4 outer=v", "5 inner=v", "6 COMMIT", "7 COMMIT"},
			c.CommittedRecords("plain"))
		require.Equal(t, []string{"0 open=v", "1 COMMIT", "2 inner=v", "3 COMMIT"}, c.CommittedRecords("synced"))
		require.EqualValues(t, 1, c.Running()[0].Total("kbroker_topic_syncs_coordinators"))
		require.Positive(t, c.Running()[0].Total("kbroker_journal_bypasses_total"))
	}, harness.Unsynced)
}
