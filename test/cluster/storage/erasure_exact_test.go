package storage

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// receivedBytes counts what a client reads from the brokers.
type receivedBytes struct{ atomic.Int64 }

func (r *receivedBytes) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, bytes int, _, _ time.Duration, _ error) {
	r.Add(int64(bytes))
}

func TestEraseOfExactBytesDoesNotReadTheTopic(t *testing.T) {
	long.Test(t)
	const others, valueBytes = 40, 50_000
	for _, tiered := range []bool{false, true} {
		withCustomers(t, tiered, func(c *harness.Cluster) {
			var received receivedBytes
			cl, txn := placingClient(c, kgo.WithHooks(&received)), placingClient(c, kgo.TransactionalID("x"))
			defer cl.Close()
			defer txn.Close()
			require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Key: []byte("alice"), Value: []byte(harness.MarkedValue),
				Headers: []kgo.RecordHeader{{Key: "__Key_TypeId__", Value: []byte("Name")}}}).FirstErr())
			for i := range others {
				putIn(c, cl, 0, fmt.Sprint("other-", i, "=", strings.Repeat("v", valueBytes)))
			}
			putIn(c, cl, 0, "bob="+harness.MarkedValue)
			putIn(c, cl, 1, "alice="+harness.MarkedValue, "bob="+harness.MarkedValue, "bob")
			require.NoError(c, txn.BeginTransaction())
			putIn(c, txn, 1, "alice")
			putIn(c, txn, 2, "alice="+harness.MarkedValue)
			require.NoError(c, txn.EndTransaction(c.Context(), kgo.TryAbort))

			selector, err := keyview.NewSelector(keyview.Query{Values: []string{"alice", "bob", "nobody"}, Exact: true})
			require.NoError(c, err)
			request := &keys.Request{Client: admin.New(cl), Topic: "t", Selector: selector, Patience: time.Minute}
			plan, err := request.Plan(c.Context(), true)
			require.NoError(c, err)
			require.NoError(c, request.Begin(c.Context(), plan))
			require.NoError(c, request.Await(c.Context(), plan.Receipt, func([]compaction.ErasureObstacle) {}))

			require.Less(c, received.Load(), int64(others*valueBytes/4))
			require.True(c, plan.Receipt.Erased)
			require.Equal(c, []int{3}, plan.Receipt.NotFound)
			require.Empty(c, c.PlacesOfMarked())
			c.ExpectCommand(0, "consume t --partition 0 --until end --format %k:%H;", "other-39:0;alice:2;bob:1;")
		})
	}
}

// A lookup would see only the tombstone, which removes nothing here.
func TestEraseOfExactBytesStillReadsATopicWithoutCompaction(t *testing.T) {
	withCustomers(t, false, func(c *harness.Cluster) {
		c.SetTopicConfigs("t", "cleanup.policy=delete")
		cl := placingClient(c)
		defer cl.Close()
		putIn(c, cl, 0, "alice=1", "alice")
		c.ExpectCommand(4, "key erase --topics t alice --exact --yes --wait", "it keeps 1 matching record")
	})
}
