package clients

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/requestgen"
)

// untilRefused repeats an attempt, and returns how many succeeded and the error code of the first that did not.
func untilRefused(t *testing.T, attempt func(i int) int16) (int, int16) {
	t.Helper()
	for i := range 2000 {
		if code := attempt(i); code != 0 {
			return i, code
		}
	}
	require.Fail(t, "no limit")
	return 0, 0
}

func commitCode(w *harness.World, group string, partition int32) int16 {
	return ask(w, &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition}}},
	}}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func requireWarning(w *harness.World, key string) {
	w.Helper()
	require.NotEmpty(w, w.Logs().FilterMessageSnippet(key).All(), key)
}

// limitWarning returns what health says about limits that are almost reached.
func limitWarning(w *harness.World) string { return harness.ProblemsOf(w.Node)["limit-almost-reached"] }

func TestEachDocumentedLimitOnStateHasGauges(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/limits.md")
	require.NoError(t, err)
	var documented []string
	for _, row := range regexp.MustCompile("\\*.*\\| `(.*)` \\|").FindAllStringSubmatch(string(page), -1) {
		documented = append(documented, "kbroker_limit_used "+row[1], "kbroker_limit_max "+row[1])
	}
	require.NotEmpty(t, documented)
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 1)
		defer w.Stop()
		families, err := w.Node.Parts().Options.Registry.Gather()
		require.NoError(t, err)
		var shown []string
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if strings.HasPrefix(f.GetName(), "kbroker_limit_") {
					shown = append(shown, f.GetName()+" "+m.GetLabel()[1].GetValue())
				}
			}
		}
		require.ElementsMatch(t, documented, shown)
		require.Empty(t, limitWarning(w))
	})
}

func TestGroupStateIsLimited(t *testing.T) {
	const limit = 40_000
	for name, create := range map[string]func(w *harness.World, i int) int16{
		"offsets": func(w *harness.World, i int) int16 { return commitCode(w, fmt.Sprint("g", i), 0) },
		"members of a classic group": func(w *harness.World, i int) int16 {
			join := requestgen.Plausible(int16(kmsg.JoinGroup), 3).(*kmsg.JoinGroupRequest)
			join.Group, join.Protocols[0].Metadata = fmt.Sprint("g", i), make([]byte, 5000)
			return ask(w, join).(*kmsg.JoinGroupResponse).ErrorCode
		},
		"members of one consumer group": func(w *harness.World, i int) int16 {
			join := requestgen.Plausible(int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
			join.Group, join.MemberID, join.RackID = "g0", fmt.Sprint(i), new(strings.Repeat("r", 1000))
			return ask(w, join).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := startWithState(t, 1, fmt.Sprint("group.coordinator.max.bytes=", limit))
				defer func() { w.Stop() }()
				before := w.Node.Parts().Groups.Stats().Bytes
				n, code := untilRefused(t, func(i int) int16 { return create(w, i) })
				require.Greater(t, n, 3)
				require.Contains(t, []int16{kerr.GroupMaxSizeReached.Code, kerr.InvalidCommitOffsetSize.Code}, code)
				require.InDelta(t, limit*5/4, w.Node.Parts().Groups.Stats().Bytes, limit/4)
				requireWarning(w, "group.coordinator.max.bytes")
				require.Contains(t, limitWarning(w), "group.coordinator.max.bytes")
				require.Contains(t, harness.ProblemsOf(w.Node)["group-coordinator-full"], "group.coordinator.max.bytes")
				require.Zero(t, commitCode(w, "t", 0), "an existing group goes on")

				time.Sleep(2 * time.Minute) // the members time out
				for i := range n {
					ask(w, &kmsg.DeleteGroupsRequest{Groups: []string{fmt.Sprint("g", i)}})
				}
				require.Equal(t, before, w.Node.Parts().Groups.Stats().Bytes)
				require.Empty(t, w.Node.Parts().Problems.Problems())
				require.Zero(t, create(w, 0))

				w.Settings = append(w.Settings, "group.coordinator.max.bytes=1")
				w.Restart()
				time.Sleep(time.Second)
				require.Zero(t, commitCode(w, "t", 0), "state above the limit loads and works")
			})
		})
	}
}

func TestFullGroupIsLoggedWithItsProperty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 1, "group.consumer.max.size=1")
		defer w.Stop()
		_, code := untilRefused(t, func(i int) int16 {
			join := requestgen.Plausible(int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
			join.MemberID = fmt.Sprint(i)
			return ask(w, join).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode
		})
		require.Equal(t, kerr.GroupMaxSizeReached.Code, code)
		requireWarning(w, "group.consumer.max.size")
	})
}

func TestTransactionalIDsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 1, "transaction.coordinator.max.bytes=10000", "transactional.id.expiration.ms=600000",
			"transaction.remove.expired.transaction.cleanup.interval.ms=60000")
		defer w.Stop()
		initID := func(i int) int16 {
			req := requestgen.Plausible(int16(kmsg.InitProducerID), 4).(*kmsg.InitProducerIDRequest)
			req.TransactionalID = new(fmt.Sprint("id", i))
			return ask(w, req).(*kmsg.InitProducerIDResponse).ErrorCode
		}
		n, code := untilRefused(t, initID)
		require.Equal(t, []any{24, kerr.PolicyViolation.Code}, []any{n, code})
		requireWarning(w, "transaction.coordinator.max.bytes")
		require.Contains(t, limitWarning(w), "transaction.coordinator.max.bytes")
		require.Zero(t, initID(0), "a known id goes on")
		time.Sleep(15 * time.Minute)
		require.Zero(t, initID(n), "expired ids make room")
	})
}

func TestProducerIDsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 2, "producer.id.max.count=1100", "producer.id.expiration.ms=600000")
		defer w.Stop()
		produce := func(partition int32, producer int, sequence int32) int16 {
			b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: int64(producer), BaseSequence: sequence})
			b.Add(time.Now().UnixMilli(), nil, []byte("v"))
			batch, err := b.Finish()
			require.NoError(t, err)
			return ask(w, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
			}}).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
		}
		n, code := untilRefused(t, func(i int) int16 {
			require.Equal(t, i >= 880, limitWarning(w) != "", "with %d ids", i)
			return produce(0, i, 7)
		})
		require.Equal(t, []any{1100, kerr.PolicyViolation.Code}, []any{n, code})
		require.Zero(t, produce(0, 0, 8), "a known producer goes on")
		time.Sleep(time.Minute)
		require.Zero(t, produce(1, n, 0), "so do other partitions")
		requireWarning(w, "producer.id.max.count")
		require.Contains(t, limitWarning(w), "producer.id.max.count (1101 of 1100; t-0 has the most)")

		storeTransactionRecord(w, "job", kmsg.TxnMetadataValue{ProducerID: 5, ProducerEpoch: math.MaxInt16 - 2, TimeoutMillis: 60_000,
			LastUpdateTimestamp: time.Now().UnixMilli()})
		w.Restart()
		require.Contains(t, limitWarning(w), "1101 of 1100", "the ids are counted at once, without a new producer")
		requireRotatingProducerGoesOn(w, "job")
		require.Equal(t, kerr.PolicyViolation.Code, produce(0, n, 0))

		time.Sleep(30 * time.Minute)
		require.Empty(t, limitWarning(w))
		require.Zero(t, produce(0, n, 0), "expired producers make room")
	})
}

// requireRotatingProducerGoesOn commits to t-0 with the last epoch of a producer id, and then with the next id.
func requireRotatingProducerGoesOn(w *harness.World, transactionalID string) {
	cl := w.Client(kgo.TransactionalID(transactionalID), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	var epochs []int16
	for range 2 {
		require.NoError(w, cl.BeginTransaction())
		written, err := cl.ProduceSync(w.Context(), &kgo.Record{Topic: "t"}).First()
		require.NoError(w, err)
		require.NoError(w, cl.EndTransaction(w.Context(), kgo.TryCommit))
		epochs = append(epochs, written.ProducerEpoch)
	}
	require.Equal(w, []int16{math.MaxInt16 - 1, 0}, epochs)
}

func TestWarningAboutFetchSessionsEndsWhenTheyExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 1, "max.incremental.fetch.session.cache.slots=5")
		defer w.Stop()
		for range 4 {
			require.Empty(t, limitWarning(w))
			req := requestgen.Plausible(int16(kmsg.Fetch), 12).(*kmsg.FetchRequest)
			req.SessionID, req.SessionEpoch = 0, 0
			ask(w, req)
		}
		require.Contains(t, limitWarning(w), "80% of max.incremental.fetch.session.cache.slots (4 of 5)")
		time.Sleep(6 * time.Minute)
		require.Empty(t, limitWarning(w))
	})
}

func TestPartitionsOfFetchSessionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 1, "max.incremental.fetch.session.cache.partitions=10")
		defer w.Stop()
		fetch := func(session, epoch int32, topic string, partitions int32) *kmsg.FetchResponse {
			req := requestgen.Plausible(int16(kmsg.Fetch), 12).(*kmsg.FetchRequest)
			req.SessionID, req.SessionEpoch, req.Topics = session, epoch, []kmsg.FetchRequestTopic{{Topic: topic}}
			for p := range partitions {
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: p})
			}
			return ask(w, req).(*kmsg.FetchResponse)
		}
		require.Zero(t, fetch(0, 0, strings.Repeat("t", 250), 1).SessionID)
		session := fetch(0, 0, "t", 6).SessionID
		require.NotZero(t, session)
		refused := fetch(0, 0, "t", 6)
		require.Equal(t, []any{int32(0), 6}, []any{refused.SessionID, len(refused.Topics[0].Partitions)}, "it is served without a session")
		requireWarning(w, "max.incremental.fetch.session.cache.partitions")
		require.Zero(t, fetch(session, 1, "u", 4).ErrorCode)
		require.Contains(t, limitWarning(w), "max.incremental.fetch.session.cache.partitions (10 of 10)")
		require.Equal(t, kerr.FetchSessionIDNotFound.Code, fetch(session, 2, "v", 1).ErrorCode)
		require.NotZero(t, fetch(0, 0, "t", 6).SessionID)
	})
}

// Each broker is the preferred leader of one partition of both topics, so the one that inherits a partition holds 140% of its limit.
func TestStoppedBrokerPushesNoOtherOverALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined, "transaction.coordinator.max.bytes=20000", "group.coordinator.max.bytes=40000",
			"transaction.state.log.num.partitions=3", "offsets.topic.num.partitions=3")
		defer c.Close()
		c.CreateTopic("t", 1, 3)
		cl := c.Client()
		defer cl.Close()
		names := 0
		newName := func() string {
			names++
			return fmt.Sprint("name", names)
		}
		addID := func() {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID = new(newName())
			req.TransactionTimeoutMillis = 1000
			resp, err := req.RequestWith(t.Context(), cl)
			require.NoError(t, err)
			require.NoError(t, kerr.ErrorForCode(resp.ErrorCode))
		}
		addGroup := func() { c.CommitOffset(newName(), "t", 1) }
		fill := func(add func(), usage func() (used, limit int64)) {
			for used, limit := usage(); used < limit*68/100; used, limit = usage() {
				add()
			}
		}
		fill(addID, c.Nodes[3].Node.Parts().Txns.Usage)
		fill(addGroup, c.Nodes[3].Node.Parts().Groups.Usage)

		require.NoError(t, c.Nodes[3].Stop())
		for _, add := range []func(){addID, addGroup} {
			for range 6 {
				add()
			}
		}
		for _, n := range c.Running() {
			require.NotContains(t, harness.ProblemsOf(n.Node), "limit-almost-reached")
		}
	})
}

func TestGroupWhoseRecordIsTooLargeIsNamedWithItsRemedy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 1)
		defer w.Stop()
		join := requestgen.Plausible(int16(kmsg.JoinGroup), 3).(*kmsg.JoinGroupRequest)
		join.Group = "large"
		join.Protocols[0].Metadata = make([]byte, 1_300_000)
		form := func() int16 {
			joined := ask(w, join).(*kmsg.JoinGroupResponse)
			join.MemberID = joined.MemberID
			req := &kmsg.SyncGroupRequest{Version: 3, Group: join.Group, Generation: joined.Generation, MemberID: joined.MemberID}
			return ask(w, req).(*kmsg.SyncGroupResponse).ErrorCode
		}
		require.Equal(t, kerr.UnknownServerError.Code, form())
		warnings := w.Logs().FilterMessageSnippet("raise max.message.bytes of __consumer_offsets").All()
		require.Len(t, warnings, 1)
		require.Equal(t, "large", warnings[0].ContextMap()["group"])

		cl := w.Client()
		defer cl.Close()
		require.NoError(t, harness.SetConfigVia(t, cl, kmsg.ConfigResourceTypeTopic, "__consumer_offsets", "max.message.bytes", "2000000"))
		require.Zero(t, form())
	})
}
