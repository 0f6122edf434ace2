package operations

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/compat/wire"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// A client that loses its connection may go on with its fetch session on a new one. Its requests then name no partition.
func TestFetchSessionDoesNotKeepAConsumerAtABrokerWithOutdatedMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		harness.WithFrailCluster(t, func(c *harness.FrailCluster, _, victim int32) {
			c.CreateTopic("quiet", 3, 3)
			c.AwaitInSync()
			led := slices.IndexFunc(c.Image().Topic("quiet").Partitions, func(p *metadata.Partition) bool { return p.Leader == victim })
			fetch := func(session, epoch int32, topics ...kmsg.FetchRequestTopic) *kmsg.FetchResponse {
				socket, err := c.Dial(c.Context(), "tcp", harness.HostOf(victim)+":9092")
				require.NoError(c, err)
				conn := wire.New(socket, "consumer")
				defer conn.Close()
				req := kmsg.NewPtrFetchRequest()
				req.Version, req.SessionID, req.SessionEpoch, req.Topics = 11, session, epoch, topics
				resp, err := conn.Request(context.WithoutCancel(c.Context()), req)
				require.NoError(c, err)
				return resp.(*kmsg.FetchResponse)
			}
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.Partition = int32(led)
			session := fetch(0, 0, kmsg.FetchRequestTopic{Topic: "quiet", Partitions: []kmsg.FetchRequestTopicPartition{partition}}).SessionID
			require.Empty(c, fetch(session, 1).Topics)
			require.Empty(c, fetch(session, 2).Topics)

			defer hangSyncs(c, victim)()
			time.Sleep(20 * time.Second)
			answer := fetch(session, 3)
			require.Len(c, answer.Topics, 1)
			require.Equal(c, kerr.NotLeaderForPartition.Code, answer.Topics[0].Partitions[0].ErrorCode)
		}, harness.SyncEveryWrite...)
	})
}
