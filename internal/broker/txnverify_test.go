package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/txncoord"
)

// slowCoordinator accepts every partition, after it has called the function.
type slowCoordinator func()

func (meanwhile slowCoordinator) Join(_ context.Context, m *txncoord.Membership) []error {
	meanwhile()
	return make([]error, len(m.Partitions))
}

// beginTransaction sends the first batch of a transaction to the topics, and returns the error of the last.
func (n *clusterNode) beginTransaction(meanwhile func(), topics ...string) error {
	n.b.o.Transactions = slowCoordinator(meanwhile)
	req := ProduceRequest{Acks: 1, Timeout: time.Minute, Version: 12, TransactionalID: new("x"), ImplicitAdd: true}
	for _, topic := range topics {
		b := record.NewBuilder(record.Options{Idempotent: true, Transactional: true, ProducerID: 7})
		b.Add(time.Now().UnixMilli(), nil, []byte("v"))
		batch, err := b.Finish()
		require.NoError(n.c.t, err)
		req.Partitions = append(req.Partitions, ProducePartition{Topic: TopicRef{Name: topic}, Records: batch})
	}
	out := make(chan error, 1)
	n.b.Produce(n.c.t.Context(), req, func(r []ProduceResult) { out <- r[len(r)-1].Err })
	return <-out
}

func TestTransactionOutlastsAMoveDuringItsVerification(t *testing.T) {
	run(t, func(t *testing.T) {
		n := movable(t, "data", "more")
		require.ErrorIs(t, n.beginTransaction(func() {
			require.NoError(t, n.move("t", "more"))
			n.awaitMove("t", "more")
		}, "t"), kerr.NotEnoughReplicas)
		require.NoError(t, n.beginTransaction(func() {}, "t"))
	})
}

func TestTransactionOutlastsAnElectionDuringItsVerification(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		n := c.nodes[1]
		c.createTopic("led", []int32{1})
		c.createTopic("t", []int32{2, 1})
		require.ErrorIs(t, n.beginTransaction(func() {
			c.reassign("t", 1)
			time.Sleep(time.Second)
		}, "led", "t"), kerr.NotLeaderForPartition)
		require.NoError(t, n.beginTransaction(func() {}, "t"))
	})
}
