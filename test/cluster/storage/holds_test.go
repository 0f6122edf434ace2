package storage

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// compaction.K7, readers.D2
func TestHoldOutlastsFailoversAndEndsWithoutAWrite(t *testing.T) {
	withHolds(t, 3, func(r *holdRig) {
		r.PutAndWait(0, "a=1", "b=1", "c=1")
		r.commit("held", 3)
		r.PutAndWait(untilRemoved, "a", "c=2", "b", "z=1")
		r.requireLog("3 a, 4 c=2, 5 b, 6 z=1")
		r.requireReaders("held holds")
		require.Equal(r, 1, r.ScrapeAll()["compaction_waits_for_groups group"])
		require.Positive(r, r.ScrapeAll()["consumer_tombstone_hold_seconds held t"])

		time.Sleep(harness.UntilStopNoted) // of the reads above
		requests, records := holdTraffic(r.Cluster, r)
		require.Positive(r, requests)
		r.commit("held", 3)
		time.Sleep(time.Minute)
		requestsLater, recordsLater := holdTraffic(r.Cluster, r)
		require.Equal(r, []any{requests, records}, []any{requestsLater, recordsLater}, "a hold causes no traffic")

		r.crash(r.Leader("t", 0))
		r.crash(r.Nodes[1])
		r.requireLog("3 a, 4 c=2, 5 b, 6 z=1")
		r.commit("held", 5)
		r.requireLog("4 c=2, 5 b, 6 z=1")
		require.EqualValues(r, 4, r.release().SafeFrom)

		r.crash(r.coordinator("held"))
		r.requireLog("4 c=2, 5 b, 6 z=1")
		r.commit("held", 6)
		r.requireLog("4 c=2, 6 z=1")
		r.requireReaders()
		require.EqualValues(r, -1, r.release().HeldSince)
	})
}

// Dynamic keys: compaction.coordination.groups, compaction.coordination.group.timeout.ms
func TestHoldEnds(t *testing.T) {
	for name, end := range map[string]func(r *holdRig){
		"the group is deleted": func(r *holdRig) { r.Adm.DeleteGroup(r.Context(), "held") },
		"its offset is deleted": func(r *holdRig) {
			r.Adm.DeleteOffsets(r.Context(), "held", kadm.TopicsSet{"t": {0: {}}})
		},
		"it is no longer named": func(r *holdRig) {
			r.SetTopicConfigs("t", "compaction.coordination.groups=other")
		},
		"the brokers' timeout passes": func(r *holdRig) {
			r.Configure(kmsg.ConfigResourceTypeBroker, "", "compaction.coordination.group.timeout.ms=30000")
			r.requireReaders("held holds for a time")
			r.requireLog("1 b=1, 2 a, 3 z=1")
			time.Sleep(30 * time.Second)
			r.requireReaders("held missed from 2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHolds(t, 1, func(r *holdRig) {
				r.PutAndWait(0, "a=1", "b=1")
				r.commit("held", 2)
				r.PutAndWait(untilRemoved, "a", "z=1")
				r.requireLog("1 b=1, 2 a, 3 z=1")
				end(r)
				time.Sleep(untilCompacted)
				r.requireLog("1 b=1, 3 z=1")
			}, "offsets.retention.minutes=2", "offsets.retention.check.interval.ms=10000")
		})
	}
}

// readers.D3
func TestMissOfAGroupWithoutAHoldIsRecorded(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "a=1", "b=1")
		r.commit("away", 2)
		r.commit("unread", 0)
		r.PutAndWait(0, "a", "c=1")
		r.commit("current", 3)
		r.requireReaders()
		time.Sleep(15 * time.Second)
		r.commit("began late", 2)
		r.requireReaders()
		time.Sleep(15 * time.Second)
		r.requireLog("1 b=1, 3 c=1")
		lines := r.logs.FilterMessageSnippet("a group has missed tombstones").All()
		require.Len(r, lines, 1)
		require.Subset(r, lines[0].ContextMap(), map[string]any{"group": "away", "topic": "t", "partitions": []any{int32(0)}})

		r.commit("began afterwards", 2)
		r.commit("current", 1)
		r.crash(r.Nodes[1])
		r.requireReaders("away missed from 2")
		r.commit("away", 4)
		r.crash(r.Nodes[1])
		r.requireReaders("away missed from 2")
		require.Equal(r, 1, r.ScrapeAll()["consumer_missed_tombstones_partitions away t"])
		require.EqualValues(r, 3, r.release().SafeFrom)
		r.commit("away", 0)
		r.commit("away", 2)
		r.requireReaders()
	})
}

func TestHoldWaitsForACoordinatorThatIsDown(t *testing.T) {
	long.Test(t)
	withHolds(t, 2, func(r *holdRig) {
		r.PutAndWait(0, "a=1", "b=1", "a", "z=1")
		r.commit("held", 3)
		down := r.coordinator("held")
		require.NoError(r, down.Stop())
		r.Reorder(5 - down.ID)
		time.Sleep(untilRemoved)
		r.requireLog("1 b=1, 2 a, 3 z=1")
		require.Contains(r, r.release().Obstacle, "has no leader")
		require.Equal(r, 1, r.ScrapeAll()["compaction_waits_for_groups unreachable"])
		require.NoError(r, down.Start())
		time.Sleep(untilRemoved)
		r.requireLog("1 b=1, 3 z=1")
		require.Empty(r, r.release().Obstacle)
	}, "offsets.topic.replication.factor=1")
}

func TestHoldCountsMembersOfBothProtocolsAndRewinds(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		read := func(group string, opts ...kgo.Opt) {
			cl := r.Client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"))...)
			for atEnd := false; !atEnd; {
				cl.PollFetches(r.Context()).EachPartition(func(p kgo.FetchTopicPartition) {
					require.NoError(r, p.Err)
					p.EachRecord(func(rec *kgo.Record) { atEnd = rec.Offset+1 == p.HighWatermark })
				})
			}
			require.NoError(r, cl.CommitUncommittedOffsets(r.Context()))
			cl.Close()
			time.Sleep(untilCompacted)
		}
		r.PutAndWait(0, "a=1", "b=1", "c=1")
		read("held classic")
		r.PutAndWait(0, "a")
		read("held consumer", kgo.ServerSideBalancer())
		r.PutAndWait(untilRemoved, "b", "z=1")
		r.requireLog("2 c=1, 3 a, 4 b, 5 z=1")
		read("held classic")
		r.requireLog("2 c=1, 4 b, 5 z=1")
		r.commit("held classic", 1)
		read("held consumer", kgo.ServerSideBalancer())
		r.requireLog("2 c=1, 4 b, 5 z=1")
		r.requireReaders("held classic holds")
		read("held classic")
		r.requireLog("2 c=1, 5 z=1")
		r.requireReaders()
	})
}

func TestHoldCountsOffsetsInTransactions(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "a=1", "b=1")
		r.coordinator("held")
		commit := func(offset int64) *harness.RawProducer {
			p := harness.NewRawProducer(r.T, r.SharedClient)
			_, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: "raw", ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: "held"}).RequestWith(r.Context(), r.SharedClient)
			require.NoError(r, err)
			resp, err := (&kmsg.TxnOffsetCommitRequest{TransactionalID: "raw", ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: "held", Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", TopicID: r.Nodes[1].Node.Parts().Metadata.Image().Topic("t").ID,
					Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}}}).RequestWith(r.Context(), r.SharedClient)
			require.NoError(r, err)
			require.Zero(r, resp.Topics[0].Partitions[0].ErrorCode)
			return p
		}
		end := func(p *harness.RawProducer, commit bool, want string) {
			time.Sleep(untilCompacted)
			r.requireLog("1 b=1, 2 a, 3 z=1")
			require.NoError(r, p.End(p.Epoch, commit))
			time.Sleep(untilCompacted)
			r.requireLog(want)
		}
		first := commit(2)
		r.PutAndWait(untilRemoved, "a", "z=1")
		end(first, true, "1 b=1, 2 a, 3 z=1")
		end(commit(3), false, "1 b=1, 2 a, 3 z=1")
		end(commit(3), true, "1 b=1, 3 z=1")
	})
}

func TestHoldOfAStreamsGroup(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "a=1", "b=1")
		r.coordinator("held")
		time.Sleep(time.Second)
		none := []kmsg.TaskIDs{}
		joined, err := (&kmsg.StreamsGroupHeartbeatRequest{Group: "held", MemberID: "m", ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{"t"}}}}}).RequestWith(r.Context(), r.SharedClient.Broker(1))
		require.NoError(r, err)
		require.Zero(r, joined.ErrorCode)
		commit := func(offset int64) {
			resp, err := (&kmsg.OffsetCommitRequest{Group: "held", MemberID: "m", Generation: joined.MemberEpoch,
				Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: r.Nodes[1].Node.Parts().Metadata.Image().Topic("t").ID,
					Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}}).RequestWith(r.Context(), r.SharedClient)
			require.NoError(r, err)
			require.Zero(r, resp.Topics[0].Partitions[0].ErrorCode)
		}
		commit(2)
		r.PutAndWait(untilRemoved, "a", "z=1")
		r.requireLog("1 b=1, 2 a, 3 z=1")
		commit(3)
		time.Sleep(untilCompacted)
		r.requireLog("1 b=1, 3 z=1")
	})
}

func TestHoldAndMissOfAShareGroup(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "a=1", "b=1")
		r.Rewind()
		read := func(first, last int64, want string) {
			s := r.Session("m")
			defer s.Close()
			s.Expect(want)
			s.Ack(first, last, inflight.Accept, "")
			time.Sleep(untilCompacted)
		}
		read(0, 1, "0-1#1")
		r.PutAndWait(untilRemoved, "a", "z=1")
		r.requireLog("1 b=1, 2 a, 3 z=1")
		r.requireReaders("g holds")
		read(2, 3, "2-3#1")
		r.requireLog("1 b=1, 3 z=1")

		r.SetTopicConfigs("t", "compaction.coordination.groups=")
		r.PutAndWait(untilRemoved, "b", "c=1")
		read(5, 5, "5-5#1")
		r.crash(r.Nodes[1])
		r.requireReaders("g missed from 4")
		r.Rewind()
		r.requireReaders()
	})
}

func TestHoldDoesNotStopRetention(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.SetTopicConfigs("t", "cleanup.policy=compact,delete", "retention.ms=60000")
		r.PutAndWait(0, "a=1", "b=1")
		r.commit("held", 2)
		r.PutAndWait(untilRemoved, "a")
		r.commit("held too", 3)
		r.requireReaders("held holds")
		time.Sleep(untilRemoved)
		r.requireReaders("held missed from 2")
		require.Equal(r, []int64{3, -1}, []int64{r.release().SafeFrom, r.release().HeldSince})
	}, "log.retention.check.interval.ms=5000", "log.initial.task.delay.ms=0")
}

func TestHoldAppliesToTheTier(t *testing.T) {
	harness.WithCompactedTier(t, 2, "compaction.coordination.groups=held", func(c *harness.Cluster) {
		r := newHoldRig(c)
		defer r.SharedClient.Close()
		r.PutAndWait(0, "a=1", "b=1")
		r.commit("held", 2)
		r.commit("away", 2)
		r.PutAndWait(2*time.Minute, "a", "c=1")
		r.RequireEverywhere("1 b=1, 2 a, 3 c=1")
		r.requireReaders("held holds")
		r.commit("held", 3)
		r.RequireEverywhere("1 b=1, 3 c=1")
		r.requireReaders("away missed from 2")
	})
}

func TestHoldConfigIsChecked(t *testing.T) {
	refused := func(c *harness.Cluster, value, message string) {
		c.Admin(func(ctx context.Context, a *kadm.Client) {
			created, _ := a.CreateTopic(ctx, 1, 1, map[string]*string{metadata.HeldGroupsKey: &value}, "new")
			require.ErrorIs(c, created.Err, kerr.InvalidConfig)
			require.Contains(c, created.ErrMessage, message)
			change := []kadm.AlterConfig{{Name: metadata.HeldGroupsKey, Value: &value}}
			ofTopic, _ := a.AlterTopicConfigs(ctx, change, "t")
			ofBrokers, _ := a.AlterBrokerConfigs(ctx, change)
			for _, answer := range []kadm.AlterConfigsResponse{ofTopic[0], ofBrokers[0]} {
				require.ErrorIs(c, answer.Err, kerr.InvalidConfig)
				require.Contains(c, answer.ErrMessage, message)
			}
		})
	}
	withHolds(t, 1, func(r *holdRig) { refused(r.Cluster, "a,*b", "a prefix that ends in '*'") })
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewKRaftCluster(t, []string{harness.BrokerOnly, harness.ControllerOnly})
		defer c.Close()
		c.CreateTopic("t", 1, 1)
		refused(c.Cluster, "*", "finish the takeover first")
	})
}
