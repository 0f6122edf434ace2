package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
)

// franz-go members read while the leader of the data is killed and the share coordinator is restarted.
func TestShareGroupReadsThroughLeaderChanges(t *testing.T) {
	withShareGroup(t, 3, func(r *shareRig) {
		_, err := r.adm.CreatePartitions(r.Context(), 3, "t")
		require.NoError(r, err)
		r.set("share.auto.offset.reset=earliest")
		var mu sync.Mutex
		var members sync.WaitGroup
		seen, confirmed := map[string]bool{}, map[string]bool{}
		ctx, cancel := context.WithCancel(r.Context())
		defer members.Wait()
		defer cancel()
		for range 5 {
			var failed atomic.Bool
			cl := r.client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(5), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(time.Second),
				kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { failed.CompareAndSwap(false, !results.Ok()) }))
			members.Go(func() {
				defer cl.Close()
				for ctx.Err() == nil {
					records := cl.PollFetches(ctx).Records()
					mu.Lock()
					repeated := slices.ContainsFunc(records, func(rec *kgo.Record) bool { return confirmed[string(rec.Key)] })
					mu.Unlock()
					time.Sleep(300 * time.Millisecond)
					failed.Store(false)
					cl.MarkAcks(kgo.AckAccept, records...)
					ok := cl.FlushAcks(ctx) == nil && !failed.Load()
					if repeated && ok { // Records that the client fetched ahead from a lost leader cannot be acknowledged.
						r.Error("an accepted record was delivered again")
					}
					mu.Lock()
					for _, rec := range records {
						key := string(rec.Key)
						seen[key], confirmed[key] = true, confirmed[key] || ok
					}
					mu.Unlock()
				}
			})
		}
		const rounds, each = 24, 20
		for round := range rounds {
			var keys []string
			for i := range each {
				keys = append(keys, fmt.Sprint(round, "/", i))
			}
			switch r.produce(int32(round%4), keys...); round {
			case 12:
				n := r.leader("t", 0)
				time.Sleep(500 * time.Millisecond)
				n.kill(1, 100)
				time.Sleep(15 * time.Second)
				require.NoError(r, n.start())
				r.awaitInSync()
			case 18:
				n := r.leader(model.ShareGroupStateTopic, 0)
				require.NoError(r, errors.Join(n.stop(), n.start()))
			}
		}
		time.Sleep(time.Minute)
		require.Regexp(r, `g: Stable, simple, epoch \d+, 5 members, coordinator \d, lag 0\n`, r.command("describe g"))
		require.Contains(r, r.command("delete g"), "has members")
		cancel()
		members.Wait()
		require.Len(r, seen, rounds*each)
		r.command("reset g --all-topics --shift-by -3 --execute")
		require.Contains(r, r.command("describe g"), "lag 12\n")
		require.Regexp(r, `g +Empty +share`, r.command("list --type share"))
		require.Equal(r, "deleted group g\n", r.command("delete g"))
	})
}

// sharefetch.H9, sharefetch.H10
func TestShareLeaderThatIsDeposedDeliversNothing(t *testing.T) {
	withShareGroup(t, 3, func(r *shareRig) {
		r.produce(0, "a", "b", "c")
		r.rewind()
		old, stale := r.leader("t", 0), r.session("stale")
		stale.expect("0-2#1")
		stale.ack(1, 1, inflight.Accept, "")
		stale.ack(2, 2, inflight.Release, "")
		r.separate([]int32{old.id}, 1)
		r.await("another leader", func() bool { return r.leader("t", 0) != old })
		time.Sleep(time.Second)
		moved := r.session("stale")
		moved.req.ShareSessionEpoch = 3
		moved.ack(0, 0, inflight.Accept, "SHARE_SESSION_NOT_FOUND")
		moved.req.ShareSessionEpoch = 0
		moved.expect("0-0#1 2-2#2")
		moved.ack(2, 2, inflight.Accept, "")
		resp, err := stale.Request(r.Context(), &stale.req)
		require.NoError(r, err)
		for _, topic := range resp.(*kmsg.ShareFetchResponse).Topics {
			require.Empty(r, topic.Partitions[0].AcquiredRecords)
		}
	})
}

// sharefetch.H9
func TestShareAcknowledgementFailsUntilItIsStored(t *testing.T) {
	withShareGroup(t, 3, func(r *shareRig) {
		r.produce(0, "a")
		r.rewind()
		s, leader := r.session("m"), r.leader("t", 0).id
		s.expect("0-0#1")
		for _, other := range r.replicasOfFirstPartition("t")[1:] {
			r.separate([]int32{leader}, other)
		}
		s.ack(0, 0, inflight.Accept, "COORDINATOR_NOT_AVAILABLE")
		r.net.HealAll()
		time.Sleep(10 * time.Second)
		require.Contains(r, r.command("describe g"), "lag 0\n")
	}, "failure.detection.enable=false") // the leader that nobody reaches must stay, with the acknowledgement in its memory
}

// Dynamic keys: share.record.lock.duration.ms, share.renew.acknowledge.enable, share.partition.max.record.locks
func TestShareLocks(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		r.produce(0, "a")
		r.rewind()
		a, b := r.session("a"), r.session("b")
		a.expect("0-0#1")
		b.expect("")
		r.session("c").expect("SHARE_SESSION_LIMIT_REACHED")
		require.Equal(r, []int{1, 1}, []int{r.metric("kbroker_share_locks", "g"), r.metric("kbroker_share_lag", "g")})
		r.set("share.record.lock.duration.ms=15000")
		a.req.MaxWaitMillis = 60_000
		_, err := a.Send(&a.req)
		require.NoError(r, errors.Join(err, a.Close()))
		b.expect("0-0#2") // A closed connection frees its records, even while a fetch waits.

		r.heartbeat("b", 0)
		r.heartbeat("b", -1) // Leaving the group does not.
		time.Sleep(10 * time.Second)
		b.ack(0, 0, inflight.Renew, "")
		renewed, c := time.Now(), r.session("c")
		c.req.MaxWaitMillis = 20_000
		c.expect("0-0#3")
		require.InDelta(r, 15, time.Since(renewed).Seconds(), 0.1)
		b.ack(0, 0, inflight.Accept, "INVALID_RECORD_STATE")
		require.Equal(r, 2, r.metric("kbroker_share_records_total", "redelivered"))

		r.set("share.renew.acknowledge.enable=false", "share.partition.max.record.locks=100")
		c.ack(0, 0, inflight.Renew, "INVALID_RECORD_STATE")
		for range 3 {
			r.produce(0, make([]string, 60)...)
		}
		b.expect("1-120#1")
		b.ack(1, 120, inflight.Accept, "")
		b.expect("")
		c.ack(0, 0, inflight.Accept, "")
		b.expect("121-180#1")
	}, "group.share.max.share.sessions=2", "group.share.max.size=2")
}

func TestShareFetchHonorsSizesAndQuotas(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		r.rewind()
		s, large := r.session("m"), strings.Repeat("k", 30_000)
		s.req.MaxWaitMillis, s.req.MinBytes = 10_000, 100
		began := time.Now()
		go func() { r.produce(0, "a"); r.produce(0, "b") }()
		s.expect("0-1#1")
		require.Less(r, time.Since(began), 3*time.Second)
		require.Equal(r, len(s.last.Topics[0].Partitions[0].Records), r.metric("kbroker_topic_bytes_out_total", "t"))

		setQuota(r.T, r.client(), "client-id", new("m"), "consumer_byte_rate", 1000)
		r.produce(0, large)
		r.produce(0, large)
		s.expect("2-2#1")
		require.Greater(r, s.last.ThrottleMillis, int32(10_000))
	})
}

// Dynamic keys: share.auto.offset.reset, share.heartbeat.interval.ms, share.session.timeout.ms
// Dynamic keys: share.assignment.interval.ms, group.share.assignment.interval.ms
func TestShareGroupStartsAndAssignsAsConfigured(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		r.produce(0, "old")
		time.Sleep(2 * time.Minute)
		r.produce(0, "new")
		s := r.session("m") // It outlives each group, and must not keep the old state alive.
		for _, c := range [][2]string{{"earliest", "0-1#1"}, {"by_duration:PT1M0.5S", "1-1#1"}, {"by_duration:P999999999999D", "0-1#1"}, {"latest", ""}} {
			r.set("share.auto.offset.reset=" + c[0])
			r.heartbeat("m", 0)
			r.session(c[0]).expect(c[1])
			s.expect("")
			r.heartbeat("m", -1)
			require.Equal(r, "deleted group g\n", r.command("delete g"))
		}
		r.configure(kmsg.ConfigResourceTypeBroker, "", "group.share.assignment.interval.ms=15000")
		r.heartbeat("m", 0)
		time.Sleep(5 * time.Second)
		require.Empty(r, r.heartbeat("m", 2).Assignment.TopicPartitions)
		r.set("share.assignment.interval.ms=0", "share.heartbeat.interval.ms=7000", "share.session.timeout.ms=60000")
		require.Len(r, r.heartbeat("m", 2).Assignment.TopicPartitions, 1)
		time.Sleep(55 * time.Second)
		require.EqualValues(r, 7000, r.heartbeat("m", 3).HeartbeatIntervalMillis)

		_, err := r.adm.CreatePartitions(r.Context(), 1, "t")
		require.NoError(r, err)
		r.cl.ForceMetadataRefresh()
		time.Sleep(time.Second)
		r.produce(1, "before the group noticed")
		r.heartbeat("m", 3)
		s = r.session("added")
		s.req.Topics[0].Partitions[0].Partition = 1
		s.expect("0-0#1")
		time.Sleep(65 * time.Second)
		require.Equal(r, kerr.UnknownMemberID.Code, r.heartbeat("m", 4).ErrorCode)
	})
}

// Dynamic keys: share.isolation.level
func TestShareGroupIsolation(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		producer := r.client(kgo.TransactionalID("x"))
		defer producer.Close()
		for i, commit := range []kgo.TransactionEndTry{false, true, false, true} {
			require.NoError(r, producer.BeginTransaction())
			require.NoError(r, producer.ProduceSync(r.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			if i < 3 {
				require.NoError(r, producer.EndTransaction(r.Context(), commit))
			}
		}
		r.rewind()
		r.session("all").expect("0-0#1 2-2#1 4-4#1 6-6#1")
		r.set("share.isolation.level=read_committed")
		r.rewind()
		s := r.session("committed")
		s.expect("2-2#1")
		require.NoError(r, producer.EndTransaction(r.Context(), kgo.TryCommit))
		s.expect("6-6#1")
		s.ack(6, 6, inflight.Accept, "")
		require.Contains(r, r.command("describe g"), "lag 1\n")
	})
}

func TestShareGroupSkipsWhatTheLogHasLostAndPrunesItsState(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		r.rewind()
		for _, key := range []string{"deleted", "x", "kept", "x"} {
			r.produce(0, key)
		}
		s := r.session("m")
		s.expect("0-3#1")
		s.ack(0, 3, inflight.Release, "")
		_, err := r.adm.DeleteRecords(r.Context(), kadm.OffsetsList{{Topic: "t", At: 1}}.Offsets())
		require.NoError(r, err)
		r.produce(0, "x")
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy=compact", "max.compaction.lag.ms=1000")
		time.Sleep(3 * time.Minute)
		starts, err := r.adm.ListStartOffsets(r.Context(), model.ShareGroupStateTopic)
		require.NoError(r, err)
		require.Positive(r, starts[model.ShareGroupStateTopic][0].Offset)
		require.NoError(r, errors.Join(r.nodes[1].stop(), r.nodes[1].start()))
		s = r.session("m")
		s.expect("2-2#2 4-4#1")
		s.ack(2, 2, inflight.Accept, "")
		s.ack(4, 4, inflight.Accept, "")
		require.Contains(r, r.command("describe g"), "lag 0\n")

		refused, err := r.adm.AlterTopicConfigs(r.Context(), []kadm.AlterConfig{{Name: "retention.bytes", Value: new("1")}}, model.ShareGroupStateTopic)
		require.NoError(r, err)
		require.ErrorIs(r, refused[0].Err, kerr.InvalidConfig)
	}, "share.coordinator.state.topic.prune.interval.ms=30000", "share.coordinator.cold.partition.snapshot.interval.ms=30000")
}

// Dynamic keys: share.delivery.count.limit, errors.deadletterqueue.topic.name, errors.deadletterqueue.copy.record.enable
// Dynamic keys: errors.deadletterqueue.group.enable, errors.deadletterqueue.topic.name.prefix, errors.deadletterqueue.auto.create.topics.enable
func TestShareDeadLetters(t *testing.T) {
	withShareGroup(t, 3, func(r *shareRig) {
		r.produce(0, "0", "1", "2", "3", "4", "5", strings.Repeat("6", 2000), "7")
		r.rewind()
		s := r.session("m")
		s.expect("0-7#1")
		reject := func(offset int64, written, failed int) {
			r.Helper()
			s.ack(offset, offset, inflight.Reject, "")
			time.Sleep(time.Second)
			require.Equal(r, []int{written, failed}, []int{r.metric("kbroker_share_dead_letters_total", "written"), r.metric("kbroker_share_dead_letters_total", "failed")})
		}
		r.set("errors.deadletterqueue.topic.name=dlq.t", "share.delivery.count.limit=2")
		reject(0, 0, 1)
		r.configure(kmsg.ConfigResourceTypeBroker, "", "errors.deadletterqueue.auto.create.topics.enable=true", "errors.deadletterqueue.topic.name.prefix=other")
		reject(1, 0, 2)
		r.configure(kmsg.ConfigResourceTypeBroker, "", "errors.deadletterqueue.topic.name.prefix=dlq")
		reject(2, 1, 2)
		r.configure(kmsg.ConfigResourceTypeTopic, "dlq.t", "errors.deadletterqueue.group.enable=false")
		reject(3, 1, 3)
		r.configure(kmsg.ConfigResourceTypeTopic, "dlq.t", "errors.deadletterqueue.group.enable=true", "max.message.bytes=1000")
		r.set("errors.deadletterqueue.copy.record.enable=true")
		_, err := r.adm.AlterPartitionAssignments(r.Context(), kadm.AlterPartitionAssignmentsReq{"dlq.t": {0: r.replicasOfFirstPartition("t")[1:2]}})
		require.NoError(r, err)
		time.Sleep(5 * time.Second) // The remaining letters go to another broker.
		s.ack(4, 7, inflight.Release, "")
		s.expect("4-7#2")
		s.ack(4, 7, inflight.Release, "")
		s.expect("")

		reader := r.client(kgo.ConsumeTopics("dlq.t"))
		defer reader.Close()
		var letters []string
		for _, rec := range reader.PollFetches(r.Context()).Records() {
			letters = append(letters, fmt.Sprintf("%s#%s %s=%s", rec.Headers[2].Value, rec.Headers[4].Value, rec.Key, rec.Value))
		}
		require.Equal(r, []string{"2#1 =", "4#2 4=v", "5#2 5=v", "6#2 =", "7#2 7=v"}, letters)
		require.Contains(r, r.command("describe g"), "lag 0\n")
	})
}

func TestShareFetchOfZeroBytesAcquiresNothing(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		r.produce(0, "a")
		r.rewind()
		s := r.session("m")
		s.req.MaxBytes = 0
		s.expect("")
		s.req.MaxBytes = 1
		s.expect("0-0#1")
	})
}

func TestShareRecordsThatAreDeletedWhileLocked(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		r.configure(kmsg.ConfigResourceTypeBroker, "", "errors.deadletterqueue.auto.create.topics.enable=true")
		r.set("errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
		r.produce(0, "0", "1", "2", "3", "4", "5")
		r.produce(0, "6", "7")
		r.rewind()
		s := r.session("m")
		s.expect("0-7#1")
		_, err := r.adm.DeleteRecords(r.Context(), kadm.OffsetsList{{Topic: "t", At: 5}}.Offsets())
		require.NoError(r, err)
		s.ack(0, 2, inflight.Release, "")
		s.ack(3, 6, inflight.Reject, "")
		time.Sleep(time.Second)
		require.Contains(r, r.command("describe g"), "lag 1\n", "only the locked record counts")

		reader := r.client(kgo.ConsumeTopics("dlq.t"))
		defer reader.Close()
		var letters []string
		for _, rec := range reader.PollFetches(r.Context()).Records() {
			letters = append(letters, fmt.Sprintf("%s %s=%s", rec.Headers[2].Value, rec.Key, rec.Value))
		}
		require.Equal(r, []string{"3 =", "4 =", "5 5=v", "6 6=v"}, letters)
	})
}
