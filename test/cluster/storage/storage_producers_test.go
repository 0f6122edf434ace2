package storage

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// All producers write last week's timestamps. The follower fetches one batch at a time, so the retried one is not in its last response.
// Its broker does not restart, because a log that opens before the clocks are compared keeps all producers until its first check.
func TestFollowerThatCatchesUpKnowsTheProducersOfItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const expired, retrying, other = 1, 2, 3
		c := harness.NewCluster(t, harness.ThreeCombined, append([]string{"replica.fetch.max.bytes=1", "log.retention.ms=-1"}, harness.RareHeartbeats...)...)
		defer c.Close()
		c.CreateTopic("t", 1, 3)
		c.Reorder(1, 2)
		client := c.Client()
		defer client.Close()
		produce := func(leader int, producer int64) (offset int64) {
			b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: producer})
			b.Add(time.Now().Add(-7*24*time.Hour).UnixMilli(), nil, []byte("v"))
			batch, err := b.Finish()
			require.NoError(t, err)
			req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
				Topic: "t", TopicID: c.Nodes[1].Node.Parts().Metadata.Image().Topic("t").ID,
				Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
			}}}
			resp, err := req.RequestWith(t.Context(), client.Broker(leader))
			require.NoError(t, err)
			require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode)
			return resp.Topics[0].Partitions[0].BaseOffset
		}
		produce(1, expired)
		time.Sleep(11 * time.Minute) // The leader looks for expired producers every ten minutes.
		first := produce(1, retrying)
		produce(1, other)
		c.Reorder(3, 1, 2)
		require.Equal(t, first, produce(3, retrying), "the retry is recognized")

		described, err := kadm.NewClient(client).DescribeProducers(t.Context(), kadm.TopicsSet{"t": {0: {}}})
		require.NoError(t, err)
		var known []int64
		described.EachProducer(func(p kadm.DescribedProducer) { known = append(known, p.ProducerID) })
		require.ElementsMatch(t, []int64{retrying, other}, known)
	})
}
