package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestConsumerQuotaPacesConsumersButNotFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly})
		defer c.Close()
		c.CreateTopic("t", 1, 2)
		harness.SetQuota(t, c.Client(), "user", nil, "consumer_byte_rate", 1000)
		cl := c.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ConsumeTopics("t"))
		defer cl.Close()
		const records = 100 // of 1000 bytes with their batch headers
		began := time.Now()
		for range records {
			require.NoError(t, cl.ProduceSync(t.Context(), kgo.StringRecord(strings.Repeat("x", 930))).FirstErr())
		}
		require.Less(t, time.Since(began), 5*time.Second, "acks=all waits for the follower")
		for next := int64(0); next < records; {
			fetches := cl.PollFetches(t.Context())
			require.NoError(t, fetches.Err())
			for _, r := range fetches.Records() {
				require.Equal(t, next, r.Offset)
				next++
			}
		}
		require.InDelta(t, 100, time.Since(began).Seconds(), 25)
	})
}
