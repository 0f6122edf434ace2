package operations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// requireCopies checks the replicas of a topic, and the min.insync.replicas that it has as its own config.
func requireCopies(c *harness.Cluster, topic string, replicas int, minISR string) {
	c.Helper()
	c.AwaitMetadata()
	img := c.ActiveController().Node.Parts().Quorum.Image()
	require.Len(c, img.Topic(topic).Partitions[0].Replicas, replicas, topic)
	require.Equal(c, minISR, img.Config(metadata.ResourceTopic, topic)["min.insync.replicas"], topic)
}

// produceLine lets the broker create a missing topic.
func produceLine(c *harness.Cluster, topic, value string) {
	c.Helper()
	bootstrap := cmp.Or(c.Bootstrap, harness.HostOf(1)+","+harness.HostOf(3))
	code, output := harness.Invocation{Dial: c.DialAsCommand, Input: value}.Run(c.Context(), "produce "+topic+" -b "+bootstrap)
	require.Zero(c, code, output)
}

func TestNewTopicsSurviveALostDiskWithoutAnySetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined)
		defer c.Close()
		c.ExpectCommand(0, "topic create created")
		produceLine(c, "automatic", "first")
		c.ExpectCommand(0, "topic create single -r 1")
		c.ExpectCommand(0, "topic create pair -r 2")
		c.ExpectCommand(0, "topic create chosen -c min.insync.replicas=1")
		requireCopies(c, "created", 3, "2")
		requireCopies(c, "automatic", 3, "2")
		requireCopies(c, "pair", 2, "")
		requireCopies(c, "chosen", 3, "1")
		c.ExpectCommand(0, "health", "healthy", "1 topic with a single copy: single;")
		c.ExpectCommand(0, "topic delete single pair")

		for id := int32(1); id <= 3; id++ {
			require.NoError(t, c.Nodes[id].Stop())
			during := fmt.Sprint("during-", id)
			produceLine(c, during, "record")
			produceLine(c, "created", "record")
			requireCopies(c, during, 3, "2")
			require.NoError(t, c.Nodes[id].Start())
			c.AwaitInSync()
		}

		leader := c.Leader("automatic", 0)
		require.NoError(t, leader.Stop())
		leader.Wipe("/data/automatic-0")
		require.NoError(t, leader.Start())
		c.AwaitInSync()
		require.Equal(t, []string{"first"}, c.Consume("automatic", 1))

		c.ExpectCommand(0, "broker cordon 3")
		c.ExpectCommand(0, "topic create drained")
		requireCopies(c, "drained", 2, "")
	})
}

func TestChosenDefaultsAndSmallClustersKeepTheirReplicas(t *testing.T) {
	const broker, controller, both = harness.BrokerOnly, harness.ControllerOnly, harness.Combined
	for name, tc := range map[string]struct {
		roles, settings []string
		replicas        int
	}{
		"Kafka's defaults":           {harness.ThreeCombined, []string{"default.replication.factor=1"}, 1},
		"one in sync":                {harness.ThreeCombined, []string{"min.insync.replicas=1"}, 3},
		"three in sync":              {harness.ThreeCombined, []string{"min.insync.replicas=3"}, 3},
		"two nodes":                  {[]string{both, both}, nil, 1},
		"two brokers and a voter":    {[]string{both, both, controller}, nil, 1},
		"one broker and three votes": {[]string{broker, controller, controller, controller}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := harness.NewCluster(t, tc.roles, tc.settings...)
				defer c.Close()
				c.Bootstrap = harness.HostOf(1)
				c.ExpectCommand(0, "topic create created")
				produceLine(c, "automatic", "record")
				requireCopies(c, "created", tc.replicas, "")
				requireCopies(c, "automatic", tc.replicas, "")
			})
		})
	}
}

func TestTopicOfAStartingClusterWaitsForTheThirdBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, nil)
		defer c.Close()
		for id := int32(1); id <= 3; id++ {
			c.Nodes[id] = &harness.Node{Cluster: c, ID: id, Roles: harness.Combined, Disk: memfs.New()}
		}
		c.Bootstrap = harness.HostOf(1)
		c.StartTogether(1, 2)
		c.ExpectCommand(1, "topic create created", "The cluster is still starting")
		cl := c.Client(kgo.SeedBrokers(harness.HostOf(1)+":9092"), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))
		defer cl.Close()
		written := make(chan error, 1)
		cl.Produce(context.Background(), &kgo.Record{Topic: "early"}, func(_ *kgo.Record, err error) { written <- err })
		time.Sleep(5 * time.Second)
		require.NoError(t, c.Nodes[3].Start())
		require.NoError(t, <-written)
		requireCopies(c, "early", 3, "2")
	})
}

func TestLeaderDeletesOnlyWhatAllItsBrokersAllow(t *testing.T) {
	for name, tc := range map[string]struct{ right, wrong string }{
		"age":        {"log.retention.hours=-1", "log.retention.hours=1"},
		"size":       {"log.retention.bytes=-1", "log.retention.bytes=0"},
		"policy":     {"log.cleanup.policy=compact", "log.cleanup.policy=delete"},
		"compaction": {"log.cleanup.policy=delete", "log.cleanup.policy=compact"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := harness.NewCluster(t, harness.ThreeCombined, tc.right, "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000",
					"log.roll.ms=1000", "log.cleaner.max.compaction.lag.ms=1000")
				defer c.Close()
				age, records := map[string]time.Duration{"age": month, "policy": month}[name], []string{"a", "b"}
				placeLedBy(c, "t", 1, 2, 3)
				c.Nodes[1].Restart(tc.wrong)
				c.AwaitInSync()
				c.ExpectCommand(0, "leader elect")
				require.EqualValues(t, 1, c.Leader("t", 0).ID)
				cl := c.Client()
				defer cl.Close()
				for i, value := range records {
					key := []byte(map[bool]string{true: "same", false: fmt.Sprint(i)}[name == "compaction"])
					require.NoError(t, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Key: key, Value: []byte(value), Timestamp: time.Now().Add(-age)}).FirstErr())
				}
				kept := func() bool { return c.ExpectCommand(0, "consume t --offset earliest --until end") == "a\nb\n" }
				time.Sleep(time.Minute)
				require.True(t, kept())

				c.Nodes[2].Restart(tc.wrong)
				c.AwaitInSync()
				require.NoError(t, c.Nodes[3].Stop())
				time.Sleep(time.Minute)
				require.True(t, kept(), "a broker that is down still counts")

				require.NoError(t, c.Nodes[3].Start(tc.wrong))
				time.Sleep(time.Minute)
				require.False(t, kept(), "the new default applies at the end of the rolling restart")
			})
		})
	}
}

func TestDynamicRetentionAppliesWhileABrokerIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined, "log.retention.hours=-1", "log.retention.check.interval.ms=1000")
		defer c.Close()
		placeLedBy(c, "t", 1, 2, 3)
		produceLine(c, "t", "record")
		require.NoError(t, c.Nodes[2].Stop())
		c.ExpectCommand(0, "config alter broker default --set log.retention.ms=1000")
		time.Sleep(time.Minute)
		require.Empty(t, c.ExpectCommand(0, "consume t --offset earliest --until end"))
	})
}

// The leader goes on acknowledging for a moment after its followers have lost it, as it does just before a pause.
func TestPauseWithinTheSessionLosesNoLeaderAcks(t *testing.T) {
	for _, controller := range []bool{false, true} {
		t.Run(fmt.Sprint("active controller ", controller), func(t *testing.T) {
			withWatchedCluster(t, func(c *harness.Cluster, active, victim *harness.Node) {
				if controller {
					victim = active
				}
				others := otherNodes(victim.ID)
				if controller {
					tickOutOfStep(c, c.Nodes[others[0]])
				}
				placeLedBy(c, "paused", victim.ID, others[0], others[1])
				placeLedBy(c, "safe", victim.ID, others[0], others[1])
				leaderOf := func(topic string) int32 {
					return c.Nodes[others[0]].Node.Parts().Broker.Image().Topic(topic).Partitions[0].Leader
				}
				var safeLeader int32
				time.AfterFunc(time.Second, func() { separate(c, []int32{victim.ID}, others) })
				time.AfterFunc(7*time.Second, func() { safeLeader = leaderOf("safe"); c.Net.HealAll() })
				got := writeWithLeaderAcks(c, "paused", victim.ID, 9*time.Second)
				c.AwaitInSync()
				served := c.Serves(c.Leader("paused", 0), "paused", kgo.ReadUncommitted()).Values
				require.Empty(c, slices.DeleteFunc(got.keys, func(key string) bool { _, ok := served[key]; return ok }), "lost")
				require.Zero(c, got.refused)
				require.Contains(c, others, safeLeader, "other topics fail over early")

				time.Sleep(11 * time.Minute)
				require.Empty(c, active.Node.Parts().Broker.Image().Broker(victim.ID).EarlyAcks)
			}, "auto.leader.rebalance.enable=false")
		})
	}
}

func TestLeaderWithLeaderAcksIsReplacedWhenItHasEnded(t *testing.T) {
	for name, tc := range map[string]struct {
		fault  func(*harness.Node)
		within time.Duration
	}{"dies": {(*harness.Node).KillProcess, time.Second}, "freezes": {(*harness.Node).Isolate, 10 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			withWatchedCluster(t, func(c *harness.Cluster, active, victim *harness.Node) {
				placeLedBy(c, "fast", victim.ID, active.ID)
				writeWithLeaderAcks(c, "fast", victim.ID, time.Second)
				tc.fault(victim)
				time.Sleep(tc.within)
				require.Equal(c, active.ID, active.Node.Parts().Broker.Image().Topic("fast").Partitions[0].Leader)
			})
		})
	}
}

func TestOffsetsExpireOnlyWhenAllTheirBrokersAllow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wrong = "offsets.retention.minutes=1"
		c := harness.NewCluster(t, harness.ThreeCombined, "offsets.retention.check.interval.ms=5000", "offsets.topic.num.partitions=1")
		defer c.Close()
		c.ExpectCommand(0, "topic create t")
		c.CommitOffset("idle", "t", 7)
		first := c.Coordinator("idle")
		first.Restart(wrong)
		c.ExpectCommand(0, "leader elect")
		require.Equal(t, first.ID, c.Coordinator("idle").ID)
		time.Sleep(90 * time.Second)
		require.EqualValues(t, 7, c.CommittedOffset("idle", "t").At)

		for _, id := range otherNodes(first.ID) {
			c.Nodes[id].Restart(wrong)
		}
		time.Sleep(20 * time.Second)
		require.NotContains(t, c.ExpectCommand(0, "group list"), "idle", "the new value applies at the end of the rolling restart")
	})
}

func TestPlanForTwoReplicasSaysHowToKeepWritingDuringRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined)
		defer c.Close()
		c.ExpectCommand(0, "topic create t")
		const plan, blocked = "reassign plan t --replication-factor ", "fail whenever one of its brokers restarts"
		require.NotContains(t, c.ExpectCommand(0, plan+"1"), blocked)
		c.Follow(c.ExpectCommand(0, plan+"2", blocked), "topic alter [^']+")
		require.NotContains(t, c.ExpectCommand(0, plan+"2"), blocked)
	})
}
