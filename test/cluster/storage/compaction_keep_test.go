package storage

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// keepDay is delete.retention.ms in these tests. Only the timers and the size of a segment differ from the defaults.
const keepDay = 10 * time.Second

// keepRoom is segment.bytes, and so the room for tombstones.
const keepRoom = 1 << 20

var keepConfigs = []string{"cleanup.policy=compact", "delete.retention.ms=10000", "segment.ms=2000", fmt.Sprint("segment.bytes=", keepRoom)}

// withDefaults has a topic without max.compaction.lag.ms that names no group.
func withDefaults(t *testing.T, brokers int, test func(r *holdRig), settings ...string) {
	withHolds(t, brokers, func(r *holdRig) {
		r.ExpectCommand(0, "config alter topic t --delete max.compaction.lag.ms --delete compaction.coordination.groups")
		r.SetTopicConfigs("t", keepConfigs...)
		test(r)
	}, append([]string{fmt.Sprint("offsets.topic.replication.factor=", brokers)}, settings...)...)
}

// onDiskAndInTheTier runs a test on both kinds of topics.
func onDiskAndInTheTier(t *testing.T, test func(r *holdRig)) {
	t.Run("disk", func(t *testing.T) { withDefaults(t, 2, test) })
	t.Run("tier", func(t *testing.T) {
		long.Test(t)
		harness.WithCompactedTier(t, 2, "", func(c *harness.Cluster) {
			r := newHoldRig(c)
			defer r.SharedClient.Close()
			r.ExpectCommand(0, "config alter topic t --delete max.compaction.lag.ms")
			r.SetTopicConfigs("t", keepConfigs...)
			test(r)
		}, "remote.log.delete.grace.ms=2000", "remote.log.manager.task.interval.ms=1000")
	})
}

// stayBusy overwrites one key for a time, which causes a pass every few seconds.
func (r *holdRig) stayBusy(d time.Duration) {
	cl := r.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(3 * time.Second) {
		for range 2 {
			require.NoError(r, cl.ProduceSync(r.Context(), kgo.KeySliceRecord([]byte("busy"), make([]byte, 500))).FirstErr())
		}
	}
}

// deleteMany writes tombstones of about a kilobyte each, for keys that begin with a prefix.
func (r *holdRig) deleteMany(prefix string, n int) { r.writeMany(prefix, n, nil) }

func (r *holdRig) writeMany(prefix string, n int, value []byte) {
	cl := r.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(50_000))
	defer cl.Close()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Key: fmt.Appendf(nil, "%s%01000d", prefix, i), Value: value}
	}
	require.NoError(r, cl.ProduceSync(r.Context(), records...).FirstErr())
}

// tombstones counts those that the leader serves for keys that begin with a prefix.
func (r *holdRig) tombstones(prefix string) (n int) {
	for _, line := range r.Serves(r.Leader("t", 0), "t", kgo.ReadUncommitted()).Records {
		if _, record, _ := strings.Cut(line, " "); strings.HasPrefix(record, prefix) && !strings.Contains(record, "=") {
			n++
		}
	}
	return n
}

func (r *holdRig) described() compaction.Partition {
	var found []compaction.Partition
	require.NoError(r, json.Unmarshal([]byte(r.ExpectCommand(0, "compaction describe t --json")), &found))
	return found[0]
}

// S2, S4
func TestTombstoneOfABusyTopicStaysForThirtyTimesItsRetention(t *testing.T) {
	onDiskAndInTheTier(t, func(r *holdRig) {
		r.PutAndWait(0, "k=v", "k")
		deleted := time.Now()
		r.stayBusy(10 * keepDay)
		r.crash(r.Leader("t", 0))
		r.stayBusy(time.Until(deleted.Add(29 * keepDay)))
		require.Equal(r, 1, r.tombstones("k"))
		p := r.described()
		require.Equal(r, "for readers", p.Stays)
		require.WithinRange(r, p.StaysUntil.Time, deleted.Add(31*keepDay), deleted.Add(34*keepDay))
		require.Zero(r, p.SafeFrom)
		r.ExpectCommand(0, "compaction describe t", "for readers until "+p.StaysUntil.String())

		r.stayBusy(7 * keepDay)
		require.Zero(r, r.tombstones("k"))
	})
}

// S1, compaction.K1
func TestTombstonesOfAQuietTopicStayEvenBeyondTheirRoom(t *testing.T) {
	onDiskAndInTheTier(t, func(r *holdRig) {
		r.PutAndWait(0, "k=v")
		r.deleteMany("old", 3000)
		r.PutAndWait(3*time.Second, "z=1")
		r.PutAndWait(5*keepDay, "z=2")
		require.Positive(r, r.described().Tombstones)
		r.crash(r.Leader("t", 0))
		time.Sleep(time.Minute)
		passes := r.ScrapeAll()["compaction_passes_total"]
		requests, _ := holdTraffic(r.Cluster, r)
		time.Sleep(40 * keepDay)
		requestsLater, _ := holdTraffic(r.Cluster, r)
		require.Equal(r, []any{passes, requests}, []any{r.ScrapeAll()["compaction_passes_total"], requestsLater})
		require.Equal(r, 3000, r.tombstones("old"))
		require.Equal(r, "until the next pass", r.described().Stays)
	})
}

// S2, S3, S5. The group stands still before all tombstones.
func TestEveryGroupHoldsTombstonesBeyondTheirRoomForSevenTimesTheRetention(t *testing.T) {
	onDiskAndInTheTier(t, func(r *holdRig) {
		r.SetTopicConfigs("t", "min.cleanable.dirty.ratio=0")
		r.PutAndWait(0, "k=v")
		r.commit("away", 1)
		r.deleteMany("old", 1500)
		r.stayBusy(keepDay)
		r.deleteMany("new", 200)
		r.stayBusy(5 * keepDay)
		require.Equal(r, 1500, r.tombstones("old"))
		p := r.described()
		require.Equal(r, "for a group", p.Stays)
		require.WithinRange(r, p.StaysUntil.Time, time.Now(), time.Now().Add(3*keepDay))
		require.Zero(r, r.ScrapeAll()["compaction_waits_for_groups group"])
		r.requireReaders()

		r.stayBusy(4 * keepDay)
		require.Less(r, r.tombstones("old"), 800)
		require.Equal(r, 200, r.tombstones("new"), "the newest fit the room")
		r.requireReaders("away missed from 1")
	})
}

func TestGroupThatReadsOnEndsItsHoldAtOnce(t *testing.T) {
	withDefaults(t, 1, func(r *holdRig) {
		r.SetTopicConfigs("t", "min.cleanable.dirty.ratio=0")
		r.PutAndWait(0, "k=v")
		r.commit("away", 1)
		r.deleteMany("old", 1500)
		r.stayBusy(3 * keepDay)
		require.Equal(r, 1500, r.tombstones("old"))
		r.commit("away", 1501)
		require.InDelta(r, 500, r.tombstones("old"), 50, "half of the room is left")
		r.requireReaders()
	})
}

// A queue writes each key once and deletes it.
func TestQueueDoesNotGrowWithoutBound(t *testing.T) {
	long.Test(t)
	const perDay = 400
	for name, disturb := range map[string]func(r *holdRig) (eachDay func()){
		"an abandoned group": func(*holdRig) func() { return func() {} },
		"a stuck group":      func(r *holdRig) func() { return func() { r.commit("g", 1) } },
		"a dead coordinator": func(r *holdRig) func() {
			down := r.coordinator("g")
			require.NoError(r, down.Stop())
			r.Reorder(5 - down.ID)
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDefaults(t, 2, func(r *holdRig) {
				r.PutAndWait(0, "k=v")
				r.commit("g", 1)
				eachDay, most := disturb(r), int64(0)
				for day := range 45 {
					next := time.Now().Add(keepDay)
					r.writeMany(fmt.Sprint(day, "-"), perDay, []byte("v"))
					r.deleteMany(fmt.Sprint(day, "-"), perDay)
					eachDay()
					time.Sleep(time.Until(next))
					most = max(most, r.TierCompaction().Tombstones)
				}
				require.Less(r, most, int64(13*perDay), "one day until the horizon, seven of the hold, and the days between two passes")
				require.Greater(r, most, int64(7*perDay))
			}, "offsets.topic.replication.factor=1")
		})
	}
}

func TestGroupsWithRandomIDsExpireAndAlertNobody(t *testing.T) {
	withDefaults(t, 1, func(r *holdRig) {
		r.PutAndWait(0, "k=v", "a=1")
		for i := range 5 {
			r.commit(fmt.Sprint("cache-", i), 2)
		}
		r.PutAndWait(0, "k")
		r.stayBusy(35 * keepDay)
		require.Zero(r, r.tombstones("k"))
		groups, err := r.Adm.ListGroups(r.Context())
		require.NoError(r, err)
		require.Empty(r, groups)
		r.requireReports()
		require.Empty(r, r.Findings())
	}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=10000")
}

// The limits rise with every pass, so the notes about old rises are soon forgotten.
func TestTimeoutAndMetricOfAHoldOnABusyTopic(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.SetTopicConfigs("t", "delete.retention.ms=5000", "compaction.coordination.group.timeout.ms=60000")
		r.PutAndWait(0, "k=v")
		r.commit("held", 1)
		r.PutAndWait(0, "k")
		busy := func(seconds int) {
			for i := range seconds / 2 {
				r.PutAndWait(2*time.Second, fmt.Sprint("other", seconds, "-", i))
			}
		}
		busy(50)
		require.Equal(r, 1, r.tombstones("k"))
		require.InDelta(r, 42, r.ScrapeAll()["consumer_tombstone_hold_seconds held t"], 4)
		busy(30)
		require.Zero(r, r.tombstones("k"))
	})
}

func TestCompactionRunCanKeepTombstonesAndWaitsForNoIgnoredGroup(t *testing.T) {
	withDefaults(t, 1, func(r *holdRig) {
		r.SetTopicConfigs("t", "compaction.coordination.ignored.readers=cache-*")
		r.PutAndWait(0, "a=1", "a", "z=1")
		r.commit("cache-1", 1)
		r.ExpectCommand(0, "compaction run t --wait --keep-tombstones")
		time.Sleep(40 * keepDay)
		require.Equal(r, []string{"1 a", "2 z=1"}, r.Serves(r.Leader("t", 0), "t", kgo.ReadCommitted()).Records)

		r.PutAndWait(0, "b", "z=2")
		r.ExpectCommand(0, "compaction run t --wait")
		time.Sleep(2 * keepDay)
		require.Zero(r, r.tombstones(""))
	})
}

// S6
func TestCompactionRunRemovesTombstonesUnlessAGroupHoldsThem(t *testing.T) {
	onDiskAndInTheTier(t, func(r *holdRig) {
		r.PutAndWait(0, "a=1", "b=1", "a", "b")
		r.commit("away", 3)
		r.stayBusy(3 * keepDay)
		r.PutAndWait(0, "c", "z=1")
		r.ExpectCommand(0, "compaction run t --wait")
		require.Equal(r, []int{1, 1}, []int{r.tombstones("b"), r.tombstones("c")})
		if r.TierCompaction().Reason != "end of the tier" { // A tier is not searched for a group between two tombstones of one pass.
			require.Zero(r, r.tombstones("a"), "it was due, and is gone when the command returns")
		}
		r.crash(r.Nodes[2])
		r.crash(r.Nodes[3])
		r.commit("away", 1000)
		time.Sleep(2 * keepDay)
		require.Zero(r, r.tombstones(""))
	})
}

// S7. The second tombstone is the last record of the log.
func TestTombstoneOfAnErasedKeyStaysForReadersAndGoesWithoutAWrite(t *testing.T) {
	onDiskAndInTheTier(t, func(r *holdRig) {
		erase := func(key string) time.Time {
			var rc keys.Receipt
			out := r.ExpectCommand(0, "key erase t "+key+" --yes --wait --json")
			require.NoError(r, json.Unmarshal([]byte(out[strings.Index(out, "{"):]), &rc))
			by := rc.Topics[0].TombstonesRemovedBy
			require.Contains(r, rc.TombstoneNote, "removed by "+by.Format(time.RFC3339))
			require.WithinRange(r, by, time.Now().Add(25*keepDay), time.Now().Add(35*keepDay+time.Minute))
			return by
		}
		r.PutAndWait(0, "alice=1", "bob=1", "carol=1")
		erase("alice")
		time.Sleep(3 * keepDay)
		by := erase("bob")
		r.crash(r.Nodes[2])
		r.crash(r.Nodes[3])
		time.Sleep(10 * keepDay)
		require.Equal(r, 2, r.tombstones(""))
		time.Sleep(time.Until(by))
		require.Zero(r, r.described().Tombstones)
		r.PutAndWait(untilCompacted, "dave=1")
		r.requireLog("2 carol=1, 5 dave=1")
	})
}

func TestTombstonesStayUnderKafkasControllersToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewKRaftCluster(t, []string{harness.BrokerOnly, harness.ControllerOnly}, "log.cleaner.backoff.ms=1000")
		defer c.Close()
		c.CreateTopic("t", 1, 1)
		c.SetTopicConfigs("t", keepConfigs...)
		r := newHoldRig(c.Cluster)
		defer r.SharedClient.Close()
		r.PutAndWait(0, "k=v", "k")
		r.stayBusy(29 * keepDay)
		require.Equal(r, 1, r.tombstones("k"))
		time.Sleep(10 * keepDay)
		require.Equal(r, 1, r.tombstones("k"), "the topic is quiet")
		r.stayBusy(keepDay)
		require.Zero(r, r.tombstones("k"))
	})
}

// restoreAt fetches as the restore consumer of Kafka Streams does with exactly-once.
func (r *holdRig) restoreAt(id string, offset int64) error {
	cl := r.Client(kgo.ClientID(id + "-restore-consumer"))
	defer cl.Close()
	n := r.Leader("t", 0)
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	req.MinBytes, req.MaxWaitMillis, req.IsolationLevel = 1, 500, 1
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: n.Node.Parts().Metadata.Image().Topic("t").ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	for {
		resp, err := req.RequestWith(r.Context(), cl.Broker(int(n.ID)))
		require.NoError(r, err)
		if got := resp.Topics[0].Partitions[0]; got.ErrorCode != 0 || len(got.RecordBatches) > 0 {
			return kerr.ErrorForCode(got.ErrorCode)
		}
	}
}

// Without exactly-once, Streams reads the changelog into its old store, even if it uses read_committed.
func TestRestoreConsumerWithExactlyOnceStartsOverByDefault(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		r.PutAndWait(untilRemoved, "k=v", "a=1", "k", "b=1")
		require.ErrorIs(r, r.restoreAt("doubtful", 2), kerr.OffsetOutOfRange)
		require.NoError(r, r.restoreAt("doubtful", 0))

		producer := r.Client(kgo.TransactionalID("app"), kgo.DefaultProduceTopic("t"))
		defer producer.Close()
		require.NoError(r, producer.BeginTransaction())
		require.NoError(r, producer.ProduceSync(r.Context(), harness.RecordOf("c=1")).FirstErr())
		require.NoError(r, producer.EndTransaction(r.Context(), kgo.TryCommit))
		require.ErrorIs(r, r.restoreAt("app", 2), kerr.OffsetOutOfRange)
		require.NoError(r, r.restoreAt("app", 0))
		require.NoError(r, r.restoreAt("app", 2))
		r.requireReports("app-restore-consumer reset", "doubtful-restore-consumer missed and resumed")
	})
}

func (r *holdRig) writeAs(id string, records ...string) {
	cl := r.Client(kgo.ClientID(id), kgo.DefaultProduceTopic("t"))
	defer cl.Close()
	for _, record := range records {
		require.NoError(r, cl.ProduceSync(r.Context(), harness.RecordOf(record)).FirstErr())
	}
	time.Sleep(time.Second)
}

// C8. Instance a writes its changelog and stops, b takes over and deletes a key, and a returns with its old state.
func TestOwnerOfAChangelogThatResumesAfterItsLastWriteIsReported(t *testing.T) {
	for _, resumeAt := range []int64{2, 3} { // Quix Streams resumes at its last record, and Goka after it.
		withHolds(t, 1, func(r *holdRig) {
			r.writeAs("a", "k=v", "x=1", "y=1")
			r.writeAs("b", "k", "z=1")
			time.Sleep(untilRemoved)
			r.crash(r.Nodes[1])
			time.Sleep(time.Minute)
			require.NoError(r, ownReader{r, "a"}.fetch(resumeAt))
			r.requireReports("a missed and resumed")
		})
	}
}

func TestBrowsingWithinOnesOwnLastBatchIsNotReported(t *testing.T) {
	withHolds(t, 1, func(r *holdRig) {
		cl := r.Client(kgo.ClientID("rdkafka"), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
		defer cl.Close()
		var batch []*kgo.Record
		for _, text := range []string{"a=1", "b=1", "k", "z=1"} {
			batch = append(batch, harness.RecordOf(text))
		}
		require.NoError(r, cl.ProduceSync(r.Context(), batch...).FirstErr())
		time.Sleep(untilRemoved)
		require.Zero(r, r.tombstones("k"))
		require.NoError(r, ownReader{r, "rdkafka"}.fetch(1))
		time.Sleep(time.Minute)
		r.ExpectCommand(0, "compaction describe t --json", `"possibly-missed"`)
	})
}

func TestWritersThatDoNotReadLeaveNoNotes(t *testing.T) {
	for _, ids := range [][]string{slices.Repeat([]string{"a", "b"}, 3), {"a", "b", "c", "d", "e"}} {
		withHolds(t, 1, func(r *holdRig) {
			for _, id := range ids {
				r.writeAs(id, "k=v")
			}
			time.Sleep(time.Minute)
			require.Zero(r, r.Nodes[1].Node.Parts().Metadata.Image().ReaderNoteCount())
		})
	}
}
