package clients

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// With the smallest reserve, a broker with this limit has room for 11,000 producer ids.
const smallProducerLimit = "producer.id.max.count=1000"

func TestProducersThatLeakIntoManyPartitionsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 50
		w := startWithState(t, partitions, smallProducerLimit)
		defer w.Stop()
		w.Create("other", 1, nil)
		n, code := untilRefused(t, func(i int) int16 {
			b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: int64(i)})
			b.Add(time.Now().UnixMilli(), nil, nil)
			batch, err := b.Finish()
			require.NoError(t, err)
			topic := kmsg.ProduceRequestTopic{Topic: "t"}
			for p := range int32(partitions) {
				topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
			}
			time.Sleep(10 * time.Millisecond)
			req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{topic}}
			return ask(w, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
		})
		require.Equal(t, []any{11_000 / partitions, kerr.PolicyViolation.Code}, []any{n, code})
		w.Produce("other", "a new producer of another application")
	})
}

func TestCoordinatorsEndALeakOfTransactionalProducers(t *testing.T) {
	for name, remedy := range map[string]func(t *testing.T, c *harness.Cluster){
		"the producers expire": func(*testing.T, *harness.Cluster) { time.Sleep(9 * time.Minute) }, // One has passed already.
		"the expiration is lowered": func(t *testing.T, c *harness.Cluster) {
			cl := c.Client()
			defer cl.Close()
			require.NoError(t, harness.SetConfigVia(t, cl, kmsg.ConfigResourceTypeBroker, "", "producer.id.expiration.ms", "1000"))
		},
		"the full broker stops": func(t *testing.T, c *harness.Cluster) { require.NoError(t, c.Nodes[1].Stop()) },
	} {
		t.Run(name, func(t *testing.T) { leakTransactionalProducers(t, remedy) })
	}
}

// Only one broker has the partitions, and all three coordinate the leaked ids.
func leakTransactionalProducers(t *testing.T, remedy func(t *testing.T, c *harness.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 100
		c := harness.NewCluster(t, harness.ThreeCombined, smallProducerLimit, "transaction.state.log.num.partitions=3",
			"producer.id.expiration.ms=600000")
		defer c.Close()
		c.FillOnBrokers(partitions, "1")
		connect := func(id string) *kgo.Client {
			return c.Client(kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		}
		transact := func(cl *kgo.Client) error {
			if err := cl.BeginTransaction(); err != nil {
				return err
			}
			var records []*kgo.Record
			for p := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: "t", Partition: p})
			}
			require.NoError(t, cl.ProduceSync(t.Context(), records...).FirstErr())
			return cl.EndTransaction(t.Context(), kgo.TryCommit)
		}
		leak := func(i int) error {
			cl := connect(fmt.Sprint("leaked", i))
			defer cl.Close()
			return transact(cl)
		}
		running := connect("running")
		defer running.Close()
		require.NoError(t, transact(running))

		admitted := 0
		for i := range 130 {
			if err := leak(i); err == nil {
				admitted++
			} else {
				require.ErrorIs(t, err, kerr.PolicyViolation)
			}
		}
		require.InDelta(t, 11_000/partitions, admitted, 3)
		require.Contains(t, harness.ProblemsOf(c.Nodes[1].Node)["limit-almost-reached"], "new transactional ids")
		require.NoError(t, transact(running))
		restarted := connect("running")
		defer restarted.Close()
		require.NoError(t, transact(restarted), "a known id goes on")

		time.Sleep(time.Minute)
		for i := range 6 {
			require.ErrorIs(t, leak(500+i), kerr.PolicyViolation, "the refusal lasts as long as its cause")
		}

		remedy(t, c)
		time.Sleep(10 * time.Second)
		for i := range 6 {
			cl := connect(fmt.Sprint("new", i))
			_, _, err := cl.ProducerID(t.Context())
			cl.Close()
			require.NoError(t, err)
		}
	})
}
