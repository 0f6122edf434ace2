package operations

import (
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

const (
	// Each batch of effectRig.put gets a segment of its own.
	tinySegments   = "segment.ms=1 "
	compactEagerly = tinySegments + "cleanup.policy=compact min.cleanable.dirty.ratio=0 max.compaction.lag.ms=" + harness.DistantDeadline + " "
)

// topicEffects are tried as a topic config and as the broker default behind it.
var topicEffects = []keyEffect{
	{change: "cleanup.policy=compact", topic: tinySegments, prepare: overwriteKey, shows: firstRecordRemoved},
	{change: "compression.type=gzip", shows: func(r *effectRig) bool { return r.storeDocuments().Codec() == record.Gzip }},
	{change: "compression.gzip.level=1", topic: "compression.type=gzip", prepare: measureDocuments, shows: documentsSizeChanged},
	{change: "compression.lz4.level=17", topic: "compression.type=lz4", prepare: measureDocuments, shows: documentsSizeChanged},
	{change: "compression.zstd.level=1", topic: "compression.type=zstd", prepare: measureDocuments, shows: documentsSizeChanged, realTime: true},
	{change: "delete.retention.ms=1000", topic: compactEagerly, shows: func(r *effectRig) bool {
		r.put("k", "a=1", "b=1")
		return firstRecordRemoved(r)
	}},
	{change: "file.delete.delay.ms=0", topic: tinySegments + "retention.ms=1", shows: func(r *effectRig) bool {
		overwriteKey(r)
		require.True(r, firstRecordRemoved(r))
		return len(r.files(".log.deleted"))+len(r.files("index.deleted")) == 0
	}},
	{change: "flush.messages=1", brokers: harness.Unsynced, shows: func(r *effectRig) bool { r.put("k=1"); return survivesPowerFailure(r) }},
	{change: "flush.ms=1000", brokers: harness.Unsynced, prepare: overwriteKey, shows: survivesPowerFailure},
	{change: "follower.replication.throttled.replicas=*", brokers: "follower.replication.throttled.rate=1", nodes: 2, shows: reassignmentStalls},
	{change: "index.interval.bytes=0", topic: "segment.index.bytes=24", shows: rollsSoon},
	{change: "internal.segment.bytes=100", shows: rollsSoon},
	{change: "leader.replication.throttled.replicas=*", brokers: "leader.replication.throttled.rate=1", nodes: 2, shows: reassignmentStalls},
	{change: "max.compaction.lag.ms=500", topic: "cleanup.policy=compact", prepare: overwriteKey, shows: firstRecordRemoved},
	{change: "max.decompressed.message.bytes=100", shows: refuses(kerr.InvalidRecord, 0)},
	{change: "max.message.bytes=70", shows: refuses(kerr.MessageTooLarge, 0)},
	{change: "message.timestamp.after.max.ms=1000", shows: refuses(kerr.InvalidTimestamp, time.Minute)},
	{change: "message.timestamp.before.max.ms=1000", shows: refuses(kerr.InvalidTimestamp, -time.Minute)},
	{change: "message.timestamp.type=LogAppendTime", shows: func(r *effectRig) bool { return r.storeDocuments().IsLogAppendTime() }},
	{change: "min.cleanable.dirty.ratio=0.01", topic: tinySegments + "cleanup.policy=compact", shows: firstRecordRemoved, prepare: func(r *effectRig) {
		r.put("k="+harness.Noise(2000), "a=1")
		time.Sleep(effectWait)
		overwriteKey(r)
	}},
	{change: "min.compaction.lag.ms=0", topic: compactEagerly, brokers: "log.cleaner.min.compaction.lag.ms=3600000", prepare: overwriteKey, shows: firstRecordRemoved},
	{change: "min.insync.replicas=2", nodes: 2, prepare: stopFollower, shows: refuses(kerr.NotEnoughReplicas, 0)},
	{change: "retention.bytes=1", topic: tinySegments, prepare: overwriteKey, shows: firstRecordRemoved},
	{change: "retention.ms=1", prepare: overwriteKey, shows: firstRecordRemoved},
	{change: "segment.bytes=1048576", shows: func(r *effectRig) bool {
		large := "k=" + strings.Repeat("x", 600_000)
		r.put(large, large)
		return len(r.files(".log")) > 1
	}},
	{change: "segment.index.bytes=24", topic: "index.interval.bytes=0", shows: rollsSoon},
	{change: "segment.jitter.ms=600000", topic: "segment.ms=600000", shows: func(r *effectRig) bool {
		require.NoError(r, r.send(gzipBatchAt(time.Now().Truncate(time.Hour))))
		require.NoError(r, r.send(gzipBatchAt(time.Now().Truncate(time.Hour).Add(10*time.Minute)))) // any jitter makes this too old
		return len(r.files(".index")) > 0
	}},
	{change: "segment.ms=500", shows: rollsSoon},
	{change: "unclean.leader.election.enable=true", nodes: 2, prepare: loseOnlyInSyncReplica, shows: func(r *effectRig) bool {
		time.Sleep(effectWait)
		return r.state().Leader == 1
	}},
}

var brokerEffects = []keyEffect{
	{change: "compaction.coordination.replica.timeout.ms=1000", topic: compactEagerly + "delete.retention.ms=0", nodes: 2, shows: firstRecordRemoved,
		prepare: func(r *effectRig) {
			stopFollower(r)
			r.put("k", "a=1", "b=1")
		}},
	{change: "compaction.coordination.interval.ms=200", topic: compactEagerly, brokers: "broker.session.timeout.ms=600000 replica.lag.time.max.ms=1000",
		nodes: 2, shows: exchangeRetriesOften},
	{change: "follower.replication.throttled.rate=1", topic: "follower.replication.throttled.replicas=*", nodes: 2, shows: reassignmentStalls},
	{change: "leader.replication.throttled.rate=1", topic: "leader.replication.throttled.replicas=*", nodes: 2, shows: reassignmentStalls},
	{change: "log.cleaner.backoff.ms=100", topic: compactEagerly, brokers: "log.cleaner.backoff.ms=3600000", shows: func(r *effectRig) bool {
		time.Sleep(time.Second)
		overwriteKey(r)
		return firstRecordRemoved(r)
	}},
	{change: "log.cleaner.dedupe.buffer.size=1048577", topic: compactEagerly, brokers: "log.cleaner.io.buffer.load.factor=0.1", shows: needsSeveralPasses},
	{change: "log.cleaner.io.buffer.load.factor=0.1", topic: compactEagerly, brokers: "log.cleaner.dedupe.buffer.size=1048576", shows: needsSeveralPasses},
	// Raising the rate must also release a pass that is already waiting.
	{change: "log.cleaner.io.max.bytes.per.second=1000000", topic: compactEagerly, brokers: "log.cleaner.io.max.bytes.per.second=0.01",
		prepare: overwriteKey, shows: firstRecordRemoved},
	{change: "log.cleaner.threads=2", topic: compactEagerly, partitions: 2, prepare: occupyCleaner, shows: firstRecordRemoved},
	{change: "max.connection.creation.rate=1", shows: limitsConnections},
	{change: "max.connections=5", shows: limitsConnections},
	{change: "max.connections.per.ip=5", shows: limitsConnections},
	{change: "max.connections.per.ip.overrides=" + busyClient + ":5", shows: limitsConnections},
	{change: "num.recovery.threads.per.data.dir=1", partitions: 2, shows: recoversOneByOne},
	{change: "replica.alter.log.dirs.io.max.bytes.per.second=1", brokers: "log.dirs=/data,/other", shows: dirMoveStalls},
	{change: "transaction.partition.verification.enable=false", shows: func(r *effectRig) bool {
		b := record.NewBuilder(record.Options{Idempotent: true, Transactional: true, ProducerID: 77})
		b.Add(time.Now().UnixMilli(), nil, nil)
		return r.send(b) == nil
	}},
}

func overwriteKey(r *effectRig) { r.put("k=1", "k=2", "k=3", "k=4") }

func firstRecordRemoved(r *effectRig) bool {
	time.Sleep(effectWait)
	batches := r.batches()
	return len(batches) == 0 || batches[0].BaseOffset() > 0 || batches[0].Count() == 0
}

func rollsSoon(r *effectRig) bool {
	overwriteKey(r)
	return len(r.files(".log")) > 1
}

// refuses probes with a compressed batch whose time is off by skew.
func refuses(code error, skew time.Duration) func(*effectRig) bool {
	return func(r *effectRig) bool {
		err := r.send(gzipBatchAt(time.Now().Add(skew)))
		if !errors.Is(err, code) {
			require.NoError(r, err)
		}
		return err != nil
	}
}

func measureDocuments(r *effectRig) { r.baseline = len(r.storeDocuments()) }

func documentsSizeChanged(r *effectRig) bool { return len(r.storeDocuments()) != r.baseline }

func survivesPowerFailure(r *effectRig) bool {
	time.Sleep(effectWait)
	disk, segment := r.Nodes[1].Disk.CrashClone(1, 0), r.files(".log")[0]
	files, err := journal.List(disk, filepath.Dir(filepath.Dir(segment)))
	require.NoError(r, err)
	_, err = journal.Replay(files, []*journal.Target{{FS: disk, Dir: filepath.Dir(segment)}}, func(_ int, only func(int)) { only(0) })
	require.NoError(r, err)
	info, err := disk.Stat(segment)
	return err == nil && info.Size() > 0
}

func stopFollower(r *effectRig) {
	r.Assign(1, 2)
	r.AwaitInSync()
	require.NoError(r, r.Nodes[2].Stop())
}

func loseOnlyInSyncReplica(r *effectRig) {
	r.Assign(2)
	r.Await("the move", func() bool { return r.state().Leader == 2 })
	require.NoError(r, r.Nodes[2].Stop())
	r.Assign(2, 1)
}

// putSeveralFetches writes more than replication or a move copies in one step.
func putSeveralFetches(r *effectRig) {
	large := "k=" + strings.Repeat("x", 600_000)
	r.put(large, large, large)
}

func reassignmentStalls(r *effectRig) bool {
	putSeveralFetches(r)
	r.Assign(1, 2)
	time.Sleep(effectWait)
	return len(r.state().ISR) < 2
}

func dirMoveStalls(r *effectRig) bool {
	putSeveralFetches(r)
	from, to := "/data", "/other"
	if _, err := r.Nodes[1].Disk.Stat("/other/t-0"); err == nil {
		from, to = to, from
	}
	r.MoveTo(r.Nodes[1], to)
	time.Sleep(effectWait)
	_, err := r.Nodes[1].Disk.Stat(from + "/t-0")
	return err == nil
}

// needsSeveralPasses writes more keys than a map of 1 MiB holds at a load of 0.1.
func needsSeveralPasses(r *effectRig) bool {
	b := record.NewBuilder(record.Options{})
	for i := range 20_000 {
		b.Add(time.Now().UnixMilli(), []byte(strconv.Itoa(i)), []byte{})
	}
	require.NoError(r, r.send(b))
	r.put("k=1")
	time.Sleep(effectWait)
	return r.logs.FilterMessage("log compacted").Len() >= 4
}

func exchangeRetriesOften(r *effectRig) bool {
	r.Assign(1, 2)
	r.AwaitInSync()
	r.Nodes[2].Kill(1, 100)
	overwriteKey(r)
	require.NoError(r, r.Nodes[1].Stop()) // a new leader asks every replica for its progress
	// Earlier failures do not count. There are some only if the kill came before the first exchange.
	r.logs.TakeAll()
	r.startFirst()
	time.Sleep(effectWait)
	// The default doubles its pause from 1 s and tries 4 times. A short interval tries whenever the connection does, once a second.
	return r.logs.FilterMessage("compaction offsets were not exchanged").Len() > 10
}

// occupyCleaner keeps one cleaner thread busy with partition 1, then gives partition 0 work.
func occupyCleaner(r *effectRig) {
	r.onOpen(func(name string) {
		if strings.Contains(name, "t-1/") && strings.HasSuffix(name, ".cleaned") {
			<-r.finished
		}
	})
	r.partition = 1
	r.put("large=" + harness.Noise(600_000)) // A small log would not take a thread.
	overwriteKey(r)
	r.partition = 0
	overwriteKey(r)
}

// Tiny logs are recovered together whatever the limit, because their time is spent waiting for the disk.
func TestTinyLogsAreRecoveredTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newEffectRig(t, &keyEffect{brokers: "num.recovery.threads.per.data.dir=1", partitions: 2})
		defer r.Close()
		defer close(r.finished)
		require.False(t, recoversInTurn(r, "1"))
	})
}

func recoversOneByOne(r *effectRig) bool { return recoversInTurn(r, harness.Noise(20_000)) }

// recoversInTurn needs a restart, as in Kafka: only a start recovers logs.
func recoversInTurn(r *effectRig, value string) bool {
	r.SetTopicConfigs("t", "flush.messages="+harness.KafkasFlushDefault) // A replay of the journal would open the logs too.
	for r.partition = range int32(2) {
		r.put("k=" + value)
	}
	r.Nodes[1].Kill(1, 100)
	r.onOpen(func(name string) {
		if strings.HasPrefix(name, "/data/t-") && strings.HasSuffix(name, ".log") {
			time.Sleep(time.Minute)
		}
	})
	start := time.Now()
	r.startFirst()
	return time.Since(start) >= 2*time.Minute
}

const busyClient = "127.0.0.99"

// limitsConnections reports whether one host fails to open 20 connections within a second.
func limitsConnections(r *effectRig) bool {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	for range 20 {
		cl := r.Client(kgo.Dialer(r.Net.Host(busyClient).Dial))
		defer cl.Close()
		if cl.Ping(ctx) != nil {
			return true
		}
	}
	return false
}
