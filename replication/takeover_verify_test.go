package replication

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// markedFollower is a follower in a cluster from Apache Kafka. Its marks are offsets plus one.
type markedFollower struct {
	follower
	mark, durable atomic.Int64
	fs            vfs.FS
	dir           *logdir.Dir // for saved values
}

func (*markedFollower) TrustedFrom() (int64, bool)      { return 0, false }
func (f *markedFollower) UnverifiedFrom() (int64, bool) { n := f.mark.Load(); return n - 1, n > 0 }
func (f *markedFollower) SyncUnverified() error         { f.durable.Store(f.mark.Load()); return nil }
func (f *markedFollower) SetUnverifiedFrom(offset int64, ok bool) {
	if !ok {
		offset = -1
	}
	f.mark.Store(offset + 1)
}

// hastyLeader has a real log from which it removes tombstones and markers without waiting for its follower.
type hastyLeader struct {
	*testing.T
	mu       sync.Mutex
	log      *partition.Partition
	follower *markedFollower
	// before runs ahead of each fetch. Its error is a lost connection.
	before    func(offset int64) error
	clearBits bool
	sequences map[int64]int32
	// open lists the offsets of each open transaction, and aborted those of all aborted ones.
	open    map[int64][]int64
	aborted []int64
	// The follower's assignment. This log is that of broker 1.
	leader, epoch int32
	incarnation   int64
	peers         Peers
	// sent counts the bytes of all batches but the last, which a follower also fetches to learn the high watermark.
	sent atomic.Int64
}

func openTinyLog(t *testing.T, fs vfs.FS) *partition.Partition {
	cfg, err := config.Default().Topic(nil)
	require.NoError(t, err)
	tiny := *cfg
	tiny.CleanupCompact, tiny.SegmentBytes, tiny.DeleteRetention = true, 400, 0
	require.NoError(t, vfs.MkdirAllDurable(fs, "t-0", 0o755))
	log, err := partition.Open(t.Context(), partition.Options{FS: fs, Dir: "t-0", Config: &tiny, Files: segment.NewCache(50), ProducerIDExpiration: time.Hour})
	require.NoError(t, err)
	return log
}

func newHastyLeader(t *testing.T, followers vfs.FS) *hastyLeader {
	l := &hastyLeader{T: t, log: openTinyLog(t, memfs.New()), follower: new(markedFollower).open(t, followers),
		before: func(int64) error { return nil }, sequences: map[int64]int32{}, open: map[int64][]int64{},
		leader: 1, incarnation: coord.KRaftIncarnation}
	l.peers = l
	return l
}

// write appends one batch. A lower-case letter is a key with a value, a capital its tombstone. Producer 0 has no transactions.
func (l *hastyLeader) write(producer int64, keys string) {
	b := record.NewBuilder(record.Options{Idempotent: producer > 0, Transactional: producer > 0, ProducerID: producer, BaseSequence: l.sequences[producer],
		Codec: []record.Codec{0, record.Snappy}[len(l.aborted)%2]})
	for i, k := range []byte(keys) {
		var value []byte
		if k >= 'a' {
			value = []byte{k}
		}
		b.Add(time.Now().UnixMilli(), []byte{k | ' '}, value)
		l.open[producer] = append(l.open[producer], l.log.LogEndOffset()+int64(i))
	}
	l.sequences[producer] += int32(len(keys))
	batch, err := b.Finish()
	require.NoError(l, err)
	_, err = l.log.AppendAsLeader(batch, 0, partition.AppendOptions{ProduceVersion: 9, OnlyReplica: true})
	require.NoError(l, err)
}

func (l *hastyLeader) end(producer int64, commit bool) {
	_, err := l.log.AppendMarker(model.Marker{ProducerID: producer, Commit: commit}, 0)
	require.NoError(l, err)
	l.log.SetHighWatermark(l.log.LogEndOffset())
	if !commit {
		l.aborted = append(l.aborted, l.open[producer]...)
	}
	delete(l.open, producer)
}

// clean runs one pass that stamps tombstones and markers, and one that removes them.
func (l *hastyLeader) clean() {
	_, err := l.log.Roll()
	require.NoError(l, err)
	limits := coord.Limits{TombstonesBelow: math.MaxInt64}
	for range 2 {
		a, err := cleaner.Assess(l.log, 0, time.Now())
		require.NoError(l, err)
		res, err := cleaner.Run(l.Context(), l.log, a, limits, time.Now(), cleaner.Settings{MapBytes: 1 << 16, LoadFactor: 0.9,
			KeepTransactional: !l.clearBits, Throttle: func(context.Context, int) error { return nil }})
		require.NoError(l, err)
		limits.MarkersBelow = res.TxnFreeUpTo
	}
}

func (l *hastyLeader) Peer(int32) Peer { return l }
func (*hastyLeader) Close()            {}

// Do answers with one batch, and slowly.
func (l *hastyLeader) Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	time.Sleep(300 * time.Millisecond)
	l.mu.Lock()
	defer l.mu.Unlock()
	if q, ok := req.(*kmsg.ListOffsetsRequest); ok {
		return (&leader{start: l.log.LogStartOffset(), end: l.log.LogEndOffset()}).listOffsets(q), nil
	}
	offset := req.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset
	if mark := l.follower.durable.Load(); mark > 0 {
		assert.Less(l, offset, l.log.HighWatermark(), "an unverified follower would join the ISR")
		assert.Less(l, l.follower.log.HighWatermark(), mark, "it serves what is not verified")
	}
	if err := errors.Join(ctx.Err(), l.before(offset)); err != nil {
		return nil, err
	}
	p := kmsg.NewFetchResponseTopicPartition()
	read, err := l.log.Read(partition.ReadRequest{Offset: offset, MinOneBatch: true, UpTo: partition.LogEnd})
	p.ErrorCode, p.HighWatermark, p.LogStartOffset = protocol.CodeOf(err), read.HighWatermark, read.LogStartOffset
	if read.Records != nil {
		p.RecordBatches, _ = read.Records.ReadAll()
	}
	read.Release()
	if offset < l.log.LogEndOffset()-1 {
		l.sent.Add(int64(len(p.RecordBatches)))
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: topicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
}

// replicate runs the follower until it is in sync, or for the given time.
func (l *hastyLeader) replicate(limit time.Duration) {
	cfg := config.Default()
	f := New(Options{NodeID: 2, Epoch: func() int64 { return 5 }, Config: func() *config.Replication { return &cfg.Replication }, Peers: l.peers,
		Link: LinksOver(l.peers), Logger: zap.NewNop(), Truncated: func() {}})
	defer f.Close()
	f.Change(nil, []Assignment{{Key: Key{Topic: topicID}, Leader: l.leader, LeaderEpoch: l.epoch, Incarnation: l.incarnation,
		Replica: l.follower, Abilities: l.follower, Resumable: l.follower}})
	for start := time.Now(); time.Since(start) < limit && l.follower.log.HighWatermark() < l.log.LogEndOffset(); {
		time.Sleep(time.Second + time.Microsecond)
	}
}

// committed returns the offset of each key's newest value, as a read_committed consumer finds it.
func (l *hastyLeader) committed(log *partition.Partition) map[string]int64 {
	values, decoder := map[string]int64{}, record.NewDecoder(1<<20)
	defer decoder.Release()
	var index []segment.Aborted
	for _, s := range log.Segments() {
		list, err := s.Aborted()
		require.NoError(l, err)
		index = append(index, list...)
	}
	for _, a := range index {
		require.Contains(l, l.aborted, a.FirstOffset, "a committed transaction is listed as aborted")
	}
	for _, s := range log.Segments() {
		_, err := s.Scan(0, nil, func(b record.Batch, _ int64) error {
			if b.IsControl() || b.BaseOffset() < log.LogStartOffset() || (b.IsTransactional() && slices.ContainsFunc(index, func(a segment.Aborted) bool {
				return a.ProducerID == b.ProducerID() && a.FirstOffset <= b.BaseOffset() && b.BaseOffset() < a.LastOffset
			})) {
				return nil
			}
			for r, err := range b.Records(decoder) {
				require.NoError(l, err)
				require.NotContains(l, l.aborted, r.Offset, "aborted data is committed")
				values[string(r.Key)] = r.Offset
				if r.Value == nil {
					delete(values, string(r.Key))
				}
			}
			return nil
		})
		require.NoError(l, err)
	}
	return values
}

func (l *hastyLeader) requireSameData() {
	l.Helper()
	l.replicate(time.Hour)
	require.Equal(l, l.log.Offsets(), l.follower.log.Offsets())
	require.Equal(l, l.committed(l.log), l.committed(l.follower.log))
}

// missEverything lets the follower miss a tombstone, an ABORT before a COMMIT, a COMMIT before an ABORT, and a producer's last marker.
func (l *hastyLeader) missEverything() {
	l.clearBits = true
	l.write(0, "kz")
	l.write(1, "pZ")
	l.write(2, "c")
	l.write(3, "s")
	l.replicate(time.Hour)
	l.write(0, "K")
	l.end(1, false)
	l.end(2, true)
	l.end(3, true)
	l.write(0, "f")
	l.clean()
	l.write(1, "g")
	l.end(1, true)
	l.write(2, "x")
	l.end(2, false)
}

func TestVerificationSurvivesACrashAtEveryFileOperation(t *testing.T) {
	long.Test(t)
	for at, more := int64(1), true; more; at++ {
		synctest.Test(t, func(t *testing.T) {
			disk := memfs.New()
			faults := faultfs.New(disk, 1)
			l := newHastyLeader(t, faults)
			l.missEverything()
			require.NoError(t, l.follower.log.Flush())
			var left *memfs.FS
			var operations atomic.Int64
			restarted := &markedFollower{}
			faults.SetHook(func(faultfs.Call) error {
				if operations.Add(1) == at {
					left = disk.CrashClone(uint64(at), 50)
					restarted.mark.Store(l.follower.durable.Load())
				}
				return nil
			})
			l.replicate(time.Hour)
			if more = left != nil; more {
				l.follower = restarted.open(t, left)
			}
			l.requireSameData()
			require.Equal(t, map[string]int64{"z": 1, "c": 4, "s": 5, "f": 10, "g": 11}, l.committed(l.follower.log), "operation %d", at)
			require.Equal(t, "kp", l.savedKeys(), "operation %d", at)
		})
	}
}

// The leader shows a value in the second reading, and then removes it with its tombstone, which the follower has.
func TestVerificationKeepsADeletionThatTheLeaderForgetsMeanwhile(t *testing.T) {
	for producer := range int64(2) {
		synctest.Test(t, func(t *testing.T) {
			l := newHastyLeader(t, memfs.New())
			l.clearBits = true
			l.write(0, "k")
			l.write(producer, "K")
			l.replicate(time.Hour)
			l.end(1, true)
			ahead := record.NewBuilder(record.Options{})
			ahead.Add(time.Now().UnixMilli(), []byte("f"), []byte("f"))
			batch, err := ahead.Finish()
			require.NoError(t, err)
			batch.SetBaseOffset(10)
			_, err = l.log.AppendAsFollower(batch, 0) // a gap that it has copied from an earlier leader
			require.NoError(t, err)
			l.log.SetHighWatermark(11)
			l.before = func(offset int64) error {
				if offset == 1 {
					l.clean()
				}
				return nil
			}
			l.requireSameData()
			require.Equal(t, map[string]int64{"f": 10}, l.committed(l.follower.log))
		})
	}
}

func TestVerificationFollowsTheLeadersLogStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHastyLeader(t, memfs.New())
		l.missEverything()
		l.before = func(offset int64) error {
			if offset == 0 {
				return l.log.SetLogStartOffset(5)
			}
			return nil
		}
		l.requireSameData()
	})
}

// The leader writes and cleans between any two requests. Connections break, and the follower stops and starts.
func TestSlowCopyFromALeaderThatCleansMeanwhile(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, r, left := newHastyLeader(t, memfs.New()), rand.New(rand.NewPCG(seed, 1)), 100
				l.clearBits = seed%2 == 0
				l.before = func(int64) error {
					for n := r.IntN(5); n > 0 && left > 0; n, left = n-1, left-1 {
						l.doAnything(r)
					}
					if r.IntN(20) == 0 {
						return errors.New("connection lost")
					}
					return nil
				}
				for left > 0 {
					l.doAnything(r)
					l.replicate(time.Duration(r.IntN(15)) * time.Second)
				}
				l.end(1, true)
				l.end(2, false)
				l.requireSameData()
			})
		})
	}
}

func (l *hastyLeader) doAnything(r *rand.Rand) {
	const keys = "abcdefghABCDEFGH"
	switch x := r.IntN(10); {
	case x < 6:
		l.write(r.Int64N(3), string([]byte{keys[r.IntN(len(keys))], keys[r.IntN(len(keys))]}))
	case x < 9:
		l.end(1+r.Int64N(2), r.IntN(2) == 0)
	default:
		l.clean()
	}
}
