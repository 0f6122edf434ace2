package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// ownReader keeps its own offset. It fetches one batch at a time, each over a new connection.
type ownReader struct {
	r  *holdRig
	id string
}

func (o ownReader) fetchAt(n *harness.Node, offset int64) error {
	o.r.Helper()
	cl := o.r.Client(kgo.ClientID(o.id))
	defer cl.Close()
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	req.MinBytes, req.MaxWaitMillis = 1, 500
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: n.Node.Parts().Metadata.Image().Topic("t").ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	for range 5 {
		resp, err := req.RequestWith(o.r.Context(), cl.Broker(int(n.ID)))
		require.NoError(o.r, err)
		if got := resp.Topics[0].Partitions[0]; got.ErrorCode != 0 || len(got.RecordBatches) > 0 {
			return kerr.ErrorForCode(got.ErrorCode)
		}
	}
	return errors.New("no records")
}

func (o ownReader) fetch(offset int64) error { return o.fetchAt(o.r.Leader("t", 0), offset) }

// search returns the first offset at or after a time, or what a special timestamp stands for.
func (o ownReader) search(timestamp int64) int64 {
	o.r.Helper()
	cl := o.r.Client(kgo.ClientID(o.id))
	defer cl.Close()
	listed, err := kadm.NewClient(cl).ListOffsetsAfterMilli(o.r.Context(), timestamp, "t")
	require.NoError(o.r, err)
	require.NoError(o.r, listed.Error())
	return listed["t"][0].Offset
}

// requireReports compares the readers that kbroker compaction describe lists, once all reports have settled.
func (r *holdRig) requireReports(want ...string) {
	r.Helper()
	time.Sleep(untilCompacted)
	var found []compaction.Partition
	require.NoError(r, json.Unmarshal([]byte(r.ExpectCommand(0, "compaction describe t --json")), &found))
	var got []string
	for _, g := range slices.Concat(found[0].Unread.Readers, found[0].Unread.Clients) {
		got = append(got, fmt.Sprint(g.Group, g.ClientID, " ", g.State, map[bool]string{true: " and resumed"}[g.Resumed]))
	}
	require.ElementsMatch(r, want, got)
}

// Dynamic keys: compaction.coordination.ignored.readers
func TestReaderWithItsOwnOffsetIsReportedButAFirstReadIsNot(t *testing.T) {
	withHolds(t, 3, func(r *holdRig) {
		r.Configure(kmsg.ConfigResourceTypeBroker, "", "compaction.coordination.ignored.readers=*-viewer")
		away, first := ownReader{r, "away"}, ownReader{r, "first"}
		r.PutAndWait(0, "k=v", "a=1", "b=1")
		require.NoError(r, away.fetch(0))
		r.PutAndWait(untilRemoved, "k", "c=1")
		require.NoError(r, errors.Join(first.fetch(0), away.fetch(3), ownReader{r, "a-viewer"}.fetch(2), ownReader{r, "current"}.fetch(4)))
		r.requireReports("away missed and resumed")
		lines := r.logs.FilterMessageSnippet("a client has resumed").All()
		require.Len(r, lines, 1)
		require.Subset(r, lines[0].ContextMap(), map[string]any{"client_id": "away", "topic": "t", "offset": int64(3)})

		r.crash(r.Leader("t", 0))
		time.Sleep(time.Minute)
		for id := range int32(3) {
			require.NoError(r, first.fetchAt(r.Nodes[id+2], 2))
		}
		r.requireReports("away missed and resumed")
		require.Equal(r, 1, r.ScrapeAll()["compaction_stale_clients t"])
		r.ExpectFinding(0, "tombstones-missed", fmt.Sprintf(`client "away" on %s has missed tombstones of t`, lines[0].ContextMap()["host"]))
		r.ExpectCommand(0, "compaction describe t", "kbroker compaction acknowledge t --client away")
		r.ExpectCommand(2, "compaction acknowledge t", "--all")
		r.ExpectCommand(0, "compaction acknowledge t --client away", "acknowledged 1 report")
		r.ExpectHealthyWithout("tombstones-missed", "tombstones-wait-for-replica")
		r.requireReports()
	})
}

// The read ends at offset 3, after the marker. Flink resumes at 2, after the last record that it got.
func TestResumeBeforeTheLastMarkerIsReported(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		job, browser := ownReader{r, "job"}, ownReader{r, "browser"}
		producer := r.Client(kgo.TransactionalID("writer"), kgo.DefaultProduceTopic("t"))
		defer producer.Close()
		require.NoError(r, producer.BeginTransaction())
		require.NoError(r, producer.ProduceSync(r.Context(), harness.RecordOf("k=v"), harness.RecordOf("a=1")).FirstErr())
		require.NoError(r, producer.EndTransaction(r.Context(), kgo.TryCommit))
		time.Sleep(time.Second)
		require.NoError(r, errors.Join(job.fetch(0), browser.fetch(0)))
		r.PutAndWait(untilRemoved, "k", "c=1")
		require.NoError(r, errors.Join(job.fetch(2), browser.fetch(1)))
		r.requireReports("job missed and resumed", "browser possibly-missed")
	})
}

// C7
func TestBrowsingGivesOneNoticeButAResumeAfterARestartIsReported(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		kcat, indexer := ownReader{r, "rdkafka"}, ownReader{r, "indexer"}
		r.PutAndWait(0, "k=v", "a=1", "b=1")
		require.NoError(r, errors.Join(kcat.fetch(0), indexer.fetch(0)))
		r.PutAndWait(untilRemoved, "k", "c=1")
		require.NoError(r, kcat.fetch(2))
		for page := range 5 {
			require.NoError(r, ownReader{r, fmt.Sprint("ui-", page)}.fetch(3))
			time.Sleep(time.Second)
		}
		time.Sleep(untilCompacted)
		r.ExpectHealthyWithout("tombstones-missed", "tombstones-wait-for-replica")
		require.Zero(r, r.ScrapeAll()["compaction_stale_clients t"])
		require.Equal(r, 1, strings.Count(r.ExpectCommand(0, "compaction describe t", "Browsing a topic does that"), "ui-"))

		r.crash(r.Nodes[1])
		require.NoError(r, errors.Join(indexer.fetch(3), ownReader{r, "app-StreamThread-1-restore-consumer"}.fetch(2)))
		time.Sleep(untilCompacted)
		require.Equal(r, 2, r.ScrapeAll()["compaction_stale_clients t"])
	})
}

// For a windowed store without a saved offset, Kafka Streams looks at the last record, and then seeks to the oldest live window.
func TestStreamsThatSkipsExpiredWindowsIsNotReported(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(time.Second, "k=v", "a=1")
		windowStart := time.Now().UnixMilli()
		r.PutAndWait(untilRemoved, "b=1", "c=1", "k", "d=1")
		fresh, old, tool := ownReader{r, "fresh-restore-consumer"}, ownReader{r, "old-restore-consumer"}, ownReader{r, "tool"}
		require.NoError(r, fresh.fetch(5))
		require.EqualValues(r, 2, fresh.search(windowStart))
		require.NoError(r, fresh.fetch(2))
		require.Zero(r, old.search(-2))
		require.NoError(r, old.fetch(2))
		require.NoError(r, tool.fetch(tool.search(windowStart)), "another client may keep a time in the place of an offset")
		r.requireReports("old-restore-consumer missed and resumed", "tool possibly-missed")

		r.crash(r.Nodes[1])
		require.NoError(r, fresh.fetch(3))
		r.requireReports("old-restore-consumer missed and resumed", "tool possibly-missed")

		r.PutAndWait(untilRemoved, "b", "e=1")
		require.NoError(r, fresh.fetch(6))
		r.requireReports("fresh-restore-consumer missed and resumed", "old-restore-consumer missed and resumed", "tool possibly-missed")
	})
}

func TestReaderThatStopsJustBeforeItsBrokerIsRemembered(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		indexer := ownReader{r, "indexer"}
		r.PutAndWait(0, "k=v", "a=1", "b=1")
		require.NoError(r, indexer.fetch(0))
		r.Leader("t", 0).Restart()
		r.PutAndWait(untilRemoved, "k", "c=1")
		require.NoError(r, indexer.fetch(3))
		time.Sleep(untilCompacted)
		require.Equal(r, 1, r.ScrapeAll()["compaction_stale_clients t"])
	})
}

// Dynamic keys: compaction.coordination.reset.clients
func TestReaderThatATopicNamesStartsOverOnce(t *testing.T) {
	long.Test(t)
	test := func(r *holdRig) {
		r.Configure(kmsg.ConfigResourceTypeBroker, "", "compaction.coordination.reset.clients=*-restore,*-restore-consumer")
		r.PutAndWait(3*time.Minute, "k=v", "a=1", "b=1", "k", "c=1")
		table, stubborn := ownReader{r, "table-restore"}, ownReader{r, "stubborn-restore"}
		require.ErrorIs(r, table.fetch(3), kerr.OffsetOutOfRange)
		r.requireReports("table-restore reset")
		require.NoError(r, table.fetch(0))
		r.crash(r.Leader("t", 0))
		require.NoError(r, table.fetch(3))
		for range 5 {
			require.ErrorIs(r, stubborn.fetch(3), kerr.OffsetOutOfRange)
		}
		require.NoError(r, stubborn.fetch(3))
		time.Sleep(time.Minute)
		require.NoError(r, ownReader{r, "at-least-once-restore-consumer"}.fetch(3))
		r.requireReports("table-restore reset", "stubborn-restore missed and resumed", "at-least-once-restore-consumer missed and resumed")

		r.PutAndWait(3*time.Minute, "a", "d=1")
		require.ErrorIs(r, table.fetch(5), kerr.OffsetOutOfRange, "it was away again")
	}
	t.Run("disk", func(t *testing.T) { withHolds(t, 2, test) })
	t.Run("tier", func(t *testing.T) {
		harness.WithCompactedTier(t, 2, "compaction.coordination.groups=held", func(c *harness.Cluster) {
			r := newHoldRig(c)
			defer r.SharedClient.Close()
			test(r)
		})
	})
}

// member returns a consumer that has read its first records and has not committed.
func (r *holdRig) member(group string, opts ...kgo.Opt) *kgo.Client {
	cl := r.Client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())...)
	require.NoError(r, cl.PollFetches(r.Context()).Err())
	return cl
}

// G13
func TestReaderHoldsBeforeItsFirstCommit(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "k=v")
		classic, modern := r.member("held classic"), r.member("held consumer", kgo.ServerSideBalancer())
		defer classic.Close()
		defer modern.Close()
		r.PutAndWait(untilRemoved, "k", "a=1")
		r.crash(r.Nodes[1])
		r.requireReports("held classic held", "held consumer held")
		require.NoError(r, classic.CommitRecords(r.Context(), &kgo.Record{Topic: "t", Offset: 2}))
		r.requireReports("held consumer held")
		r.requireLog("1 k, 2 a=1")
		modern.LeaveGroup()
		r.requireReports()
		r.requireLog("2 a=1")
	})
}

// readers.D4
func TestReaderKeepsItsHoldAndItsMissWhenOffsetsExpire(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "k=v", "a=1")
		r.commit("abandoned", 2)
		r.commit("back", 2)
		r.PutAndWait(untilRemoved, "k", "b=1")
		r.commit("back", 4)
		r.commit("held", 4)
		time.Sleep(3 * time.Minute)
		r.PutAndWait(untilRemoved, "a", "c=1")
		r.crash(r.Nodes[1])
		groups, err := r.Adm.ListGroups(r.Context())
		require.NoError(r, err)
		require.Equal(r, []string{"held"}, groups.Groups())
		r.requireLog("3 b=1, 4 a, 5 c=1")
		r.requireReports("held held", "abandoned missed", "back missed and resumed")
		require.NotContains(r, r.ExpectFinding(0, "tombstones-missed", `group "back"`), "abandoned")
		metrics := r.ScrapeAll()
		require.Equal(r, []int{1, 0}, []int{metrics["consumer_stale_partitions back t"], metrics["consumer_stale_partitions abandoned t"]})
		r.ExpectCommand(0, "compaction acknowledge t --all", "acknowledged 2 reports")
		r.requireReports("held held")
	}, "offsets.retention.minutes=2", "offsets.retention.check.interval.ms=10000")
}

// readers.D5
func TestReaderIsStillReportedBesideManyExpiredGroups(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "k=v", "a=1")
		for i := range 1100 {
			require.NoError(r, r.Adm.CommitAllOffsets(r.Context(), fmt.Sprint("cache-", i), kadm.Offsets{"t": {0: {Topic: "t", At: 2, LeaderEpoch: -1}}}))
		}
		r.PutAndWait(4*time.Minute, "k", "b=1")
		groups, err := r.Adm.ListGroups(r.Context())
		require.NoError(r, err)
		require.Empty(r, groups)
		r.ExpectHealthyWithout("tombstones-missed", "tombstone-reports-dropped", "reader-tracking-incomplete")

		indexer := ownReader{r, "indexer"}
		require.NoError(r, indexer.fetch(0))
		r.Leader("t", 0).Restart()
		r.PutAndWait(untilRemoved, "a", "c=1")
		require.NoError(r, indexer.fetch(4))
		time.Sleep(untilCompacted)
		r.ExpectFinding(0, "tombstones-missed", `client "indexer"`)
		require.Equal(r, 1, strings.Count(r.ExpectCommand(0, "compaction describe t", "At least 1024 groups"), "cache-"))

		r.commit("cache-999", 6)
		r.ExpectCommand(0, "compaction describe t", "At least 1023 groups", "Group cache-999 has missed tombstones")
	}, "offsets.retention.minutes=2", "offsets.retention.check.interval.ms=10000")
}

func TestReaderInAGroupIsReportedOnceAndAcknowledgedWhileItRuns(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "k=v", "a=1")
		r.commit("away", 2)
		r.PutAndWait(untilRemoved, "k", "b=1")
		r.commit("new", 2)
		away, successor := r.member("away"), r.member("new", kgo.ClientID("successor"))
		defer away.Close()
		successor.Close()
		require.NoError(r, away.CommitUncommittedOffsets(r.Context()))
		r.requireReports("away missed and resumed")
		require.Zero(r, r.logs.FilterMessageSnippet("a client has resumed").Len())
		r.ExpectCommand(0, "compaction acknowledge t --group away", "acknowledged 1 report")
		r.crash(r.Nodes[1])
		r.requireReports()
		r.SetTopicConfigs("t", "compaction.coordination.ignored.readers=new")
		r.PutAndWait(untilRemoved, "a", "c=1")
		r.requireReaders("away missed from 4")
	})
}

func TestOwnTopicConfigsAreReadOnlyForToolsThatCopyThem(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		var own, readOnly []string
		for _, k := range config.Keys(kmsg.ConfigResourceTypeTopic) {
			if k.Own {
				require.True(r, k.Hidden, "%s would be listed for every topic", k.Name)
				own = append(own, k.Name)
				r.SetTopicConfigs("t", k.Name+"="+*k.Default)
			}
		}
		resp, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}}}).RequestWith(r.Context(), r.SharedClient)
		require.NoError(r, err)
		for _, c := range resp.Resources[0].Configs {
			if c.ReadOnly {
				readOnly = append(readOnly, c.Name)
				require.Equal(r, kmsg.ConfigSourceDynamicTopicConfig, c.Source)
			}
		}
		require.Equal(r, own, readOnly)
		require.NotRegexp(r, `"readOnly": *true`, r.ExpectCommand(0, "config describe topic t --json", metadata.HeldGroupsKey))
	})
}

func TestReaderWhoseCopyIsRightPagesNobody(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "k=v", "a=1", "b=1")
		r.commit("rebuilt", 3)
		r.commit("wrong", 3)
		r.PutAndWait(untilCompacted, "k", "c=1")
		r.commit("slow", 2)
		r.commit("cache", 5)
		time.Sleep(10 * time.Second)
		r.commit("cache", 2)
		time.Sleep(untilRemoved)
		r.commit("rebuilt", 2)
		for _, group := range []string{"slow", "cache", "rebuilt", "wrong"} {
			r.commit(group, 5)
		}
		r.commit("wrong", 2)
		r.crash(r.Nodes[1])
		r.requireReports("slow possibly-missed", "rebuilt possibly-missed", "wrong missed and resumed")
		r.ExpectFinding(0, "tombstones-missed")
		require.Len(r, r.Findings(), 1)

		r.PutAndWait(untilRemoved, "a", "d=1")
		r.commit("slow", 7)
		r.requireReports("slow missed and resumed", "cache missed", "rebuilt missed", "wrong missed and resumed")
	})
}
