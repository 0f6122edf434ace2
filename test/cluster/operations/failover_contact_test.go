package operations

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// noDelay covers the round trips of a write that opens its connection.
const noDelay = 10 * time.Millisecond

// The brokers 3 and 4 share a room with two of the three controllers.
func TestLeaderAcksGoOnWhileTheRoomWithTheQuorumHasNoPower(t *testing.T) {
	inRacks(t, "----", 3, func(c *harness.Cluster) {
		placeLedBy(c, "t", 1, 2, 3)
		time.AfterFunc(time.Second, func() { separate(c, []int32{1, 2, 5}, []int32{3, 4, 6, 7}) })
		time.AfterFunc(time.Second, func() { separate(c, []int32{6}, []int32{7}) })
		got := writeWithLeaderAcks(c, "t", 1, 35*time.Second)
		require.Zero(c, got.refused)
		require.Less(c, got.slowest, noDelay)
	})
}

func TestLeaderAcksGoOnAfterAPauseWithoutAController(t *testing.T) {
	const pause = 1200 * time.Millisecond
	for name, lose := range map[string]func(*harness.Node){"dies": (*harness.Node).KillProcess, "freezes": (*harness.Node).Isolate} {
		t.Run("the controller "+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := harness.NewCluster(t, []string{harness.BrokerOnly, harness.BrokerOnly, harness.Combined}, "min.insync.replicas=2")
				defer c.Close()
				defer c.Net.HealAll()
				placeLedBy(c, "first", 1, 2, 3)
				placeLedBy(c, "second", 2, 1, 3)
				lose(c.Nodes[3])
				time.AfterFunc(3*time.Second, func() { separate(c, []int32{1}, []int32{2}) })
				time.AfterFunc(3*time.Second+pause, func() {
					c.Net.Heal(harness.HostOf(1), harness.HostOf(2))
					c.Net.Heal(harness.HostOf(2), harness.HostOf(1))
				})
				second := make(chan leaderAcks, 1)
				go func() { second <- writeWithLeaderAcks(c, "second", 2, 20*time.Second) }()
				for _, got := range []leaderAcks{writeWithLeaderAcks(c, "first", 1, 20*time.Second), <-second} {
					require.Zero(c, got.refused)
					require.Less(c, got.slowest, pause)
				}
			})
		})
	}
}

func TestLossOfTheRackWithTheActiveControllerDoesNotDelayLeaderAcks(t *testing.T) {
	inRacks(t, "aabb", 3, func(c *harness.Cluster) {
		placeLedBy(c, "t", 1, 3)
		time.AfterFunc(time.Second, func() {
			for _, n := range []*harness.Node{c.Nodes[3], c.Nodes[4], c.ActiveController()} {
				n.Isolate()
			}
		})
		got := writeWithLeaderAcks(c, "t", 1, 15*time.Second)
		require.Zero(c, got.refused)
		require.Less(c, got.slowest, noDelay)
	})
}

func TestOneOfThreeZonesAcknowledgesNothingOnceItIsCutOff(t *testing.T) {
	inRacks(t, "aabbcc", 1, func(c *harness.Cluster) {
		placeLedBy(c, "t", 1, 2, 3)
		separate(c, []int32{1, 2}, []int32{3, 4, 5, 6, 7})
		time.Sleep(time.Second) // The lease lasts so long.
		require.Empty(c, writeWithLeaderAcks(c, "t", 1, 12*time.Second).keys)
	})
}

// The rack cannot tell this from the loss of the other one together with the active controller, so it answers at first.
func TestOneOfTwoRacksAcknowledgesNothingASessionAfterItIsCutOff(t *testing.T) {
	inRacks(t, "aabb", 1, func(c *harness.Cluster) {
		placeLedBy(c, "t", 1, 2, 3)
		separate(c, []int32{1, 2}, []int32{3, 4, 5})
		time.Sleep(10 * time.Second)
		require.Empty(c, writeWithLeaderAcks(c, "t", 1, 12*time.Second).keys)
	})
}

// The leader is evicted during a pause, and afterwards reaches the brokers some seconds before the controller. It keeps the topic
// "kept" until its session ends, so that follower fetches on.
func TestFollowersGiveNoLeaseToAReplacedLeader(t *testing.T) {
	for _, keeps := range []bool{false, true} {
		t.Run(fmt.Sprint("it keeps a partition: ", keeps), func(t *testing.T) {
			inRacks(t, "---", 1, func(c *harness.Cluster) {
				placeLedBy(c, "t", 1, 2, 3)
				if keeps {
					placeLedBy(c, "kept", 1, 2)
				}
				separate(c, []int32{1}, []int32{2, 3, 4})
				time.AfterFunc(4*time.Second, func() {
					c.Net.HealAll()
					separate(c, []int32{1}, []int32{4})
				})
				time.AfterFunc(8*time.Second, c.Net.HealAll)
				time.Sleep(time.Second) // The lease lasts so long.
				got := writeWithLeaderAcks(c, "t", 1, 7*time.Second)
				c.AwaitInSync()
				require.NotZero(c, got.refused)
				served := c.Serves(c.Leader("t", 0), "t", kgo.ReadUncommitted()).Values
				require.Empty(c, slices.DeleteFunc(got.keys, func(key string) bool { return served[key] != "" }))
			}, "min.insync.replicas=2")
		})
	}
}

func TestBrokerSaysThatItMakesWritesWait(t *testing.T) {
	inRacks(t, "--", 1, func(c *harness.Cluster) {
		awaitWarning := c.WatchLog()
		c.Nodes[1].Restart()
		placeLedBy(c, "t", 1, 2)
		c.Bootstrap = harness.HostOf(1)
		separate(c, []int32{1}, []int32{2, 3})
		written := make(chan leaderAcks, 1)
		go func() { written <- writeWithLeaderAcks(c, "t", 1, 3*time.Second) }()
		awaitWarning("makes writes with acks=1 wait")
		require.Contains(c, harness.ProblemsOf(c.Nodes[1].Node)["broker-out-of-contact"], "broker 1 makes writes with acks=1 wait")
		c.RequireFinding("broker-out-of-contact", "broker 1")
		c.Net.HealAll()
		<-written
		c.AwaitNoFinding("broker-out-of-contact")
	})
}
