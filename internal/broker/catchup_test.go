package broker

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/long"
)

// delayFetches makes each fetch of a follower take a round trip.
func delayFetches(t *testing.T, c *cluster, roundTrip time.Duration) {
	c.refused.Store(new(func(req kmsg.Request) bool {
		if fetch, ok := req.(*kmsg.FetchRequest); ok {
			for _, topic := range fetch.Topics {
				if topic.Partitions[0].PartitionMaxBytes > 1<<20 && len(fetch.Topics) > 1 {
					t.Error("small writes share a request with a wide window")
				}
			}
			time.Sleep(roundTrip)
		}
		return false
	}))
}

// replication.F17
func TestADistantReplicaCatchesUpInFewRoundTrips(t *testing.T) {
	long.Test(t)
	const roundTrip, batches = 400 * time.Millisecond, 640
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "num.replica.fetchers=1")
		leader, follower := c.nodes[1], c.nodes[2]
		c.createTopic("large", []int32{1, 2})
		c.createTopic("small", []int32{1, 2})
		follower.shutDown(true)
		for range batches {
			leader.must("large", strings.Repeat("x", 100_000))
		}
		delayFetches(t, c, roundTrip)
		follower.start()
		began := time.Now()
		for follower.replica("large").Log().LogEndOffset() < batches {
			sent := time.Now()
			leader.must("small", "x")
			require.LessOrEqual(t, time.Since(sent), 2*roundTrip)
			time.Sleep(roundTrip / 10)
		}
		t.Logf("64 MB took %d round trips", time.Since(began)/roundTrip)
		require.LessOrEqual(t, time.Since(began), 24*roundTrip)
		require.Len(t, c.partition("small").ISR, 2)
	})
}

// replication.F17
func TestADistantReplicaInSyncTakesAFloodInFewRoundTrips(t *testing.T) {
	const roundTrip, inFlight, batches = 80 * time.Millisecond, 40, 160 // eight producers with five requests each
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "num.replica.fetchers=1")
		leader, value := c.nodes[1], strings.Repeat("x", 400_000)
		c.createTopic("large", []int32{1, 2})
		c.createTopic("small", []int32{1, 2})
		leader.must("small", "x")
		delayFetches(t, c, roundTrip)
		began := time.Now()
		var producers sync.WaitGroup
		defer producers.Wait()
		for range inFlight {
			producers.Go(func() {
				for range batches / inFlight {
					leader.must("large", value)
				}
			})
		}
		for leader.replica("large").Log().HighWatermark() < batches {
			sent := time.Now()
			leader.must("small", "x")
			require.LessOrEqual(t, time.Since(sent), 2*roundTrip)
			time.Sleep(roundTrip / 10)
		}
		t.Logf("64 MB took %d round trips", time.Since(began)/roundTrip)
		require.LessOrEqual(t, time.Since(began), 24*roundTrip)
		require.Len(t, c.partition("large").ISR, 2)
	})
}
