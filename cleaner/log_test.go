package cleaner_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

const dir = "/data/t-0"

// everybody stands for a partition whose replicas have all compacted everything.
var everybody = coord.Limits{TombstonesBelow: math.MaxInt64, MarkersBelow: math.MaxInt64}

// lab is a real log in memory that a test writes and cleans.
type lab struct {
	testing.TB
	mem   *memfs.FS
	fs    vfs.FS
	dir   string
	cfg   config.Topic
	log   *partition.Partition
	now   time.Time
	clean int64 // what the last passes have cleaned
	seq   map[int64]int32
	codec record.Codec
	keys  int64 // bytes for the map
	held  cleaner.Retained
	// helpers work on a pass beside its own goroutine.
	helpers int
	// epoch is the leader epoch of what put and end write.
	epoch int32
}

func newLab(t testing.TB, change ...func(*config.Topic)) *lab {
	t.Helper()
	mem := memfs.New()
	require.NoError(t, mem.MkdirAll(dir, 0o755))
	require.NoError(t, mem.SyncDir("/data"))
	require.NoError(t, mem.SyncDir("/"))
	base, err := config.Default().Topic(nil)
	require.NoError(t, err)
	l := &lab{TB: t, mem: mem, fs: mem, dir: dir, cfg: *base, now: time.UnixMilli(1_700_000_000_000), seq: map[int64]int32{}, keys: 1 << 20}
	l.cfg.CleanupCompact, l.cfg.CleanupDelete, l.cfg.SegmentBytes = true, false, 600
	for _, c := range change {
		c(&l.cfg)
	}
	require.NoError(t, l.open(true))
	t.Cleanup(func() { _ = l.log.Close() })
	return l
}

func (l *lab) open(clean bool) error {
	o := partition.Options{FS: l.fs, Dir: l.dir, TP: model.TopicPartition{Topic: "t"}, Config: &l.cfg, Files: segment.NewCache(8), CleanShutdown: clean,
		ProducerIDExpiration: 24 * time.Hour}
	if l.log != nil {
		o.RecoveryPoint, o.LogStartOffset, o.HighWatermark = l.log.RecoveryPoint(), l.log.LogStartOffset(), l.log.HighWatermark()
	}
	p, err := partition.Open(context.Background(), o)
	if err == nil {
		l.log = p
	}
	return err
}

// put writes records "key=value" as one batch, "key" alone is a tombstone. pid is a transactional producer, 0 for none.
func (l *lab) put(pid int64, records ...string) {
	l.Helper()
	o := record.Options{Codec: l.codec}
	if pid > 0 {
		o.Idempotent, o.Transactional, o.ProducerID, o.BaseSequence = true, true, pid, l.seq[pid]
		l.seq[pid] += int32(len(records))
	}
	b := record.NewBuilder(o)
	for _, r := range records {
		key, value, set := strings.Cut(r, "=")
		v := []byte(value)
		if !set {
			v = nil
		}
		b.Add(l.now.UnixMilli(), []byte(key), v)
	}
	batch, err := b.Finish()
	require.NoError(l, err)
	_, err = l.log.AppendAsLeader(batch, l.epoch, partition.AppendOptions{ProduceVersion: 9})
	require.NoError(l, err)
	l.log.SetHighWatermark(l.log.LogEndOffset())
}

func (l *lab) end(pid int64, commit bool) {
	l.Helper()
	_, err := l.log.AppendMarker(model.Marker{ProducerID: pid, Commit: commit}, l.epoch)
	require.NoError(l, err)
	l.log.SetHighWatermark(l.log.LogEndOffset())
}

func (l *lab) settings() cleaner.Settings {
	return cleaner.Settings{MapBytes: l.keys, LoadFactor: 0.9, Helpers: l.helpers, SwapBytes: 2000,
		Throttle: func(context.Context, int) error { return nil }}
}

// pass cleans as far as possible.
func (l *lab) pass(limits coord.Limits) (cleaner.Result, error) {
	l.Helper()
	a, err := cleaner.Assess(l.log, l.clean, l.now)
	require.NoError(l, err)
	r, err := cleaner.Run(context.Background(), l.log, a, limits, l.now, l.settings())
	if err == nil {
		l.clean, l.held = r.CleanUpTo, r.Retained
	}
	return r, err
}

func (l *lab) mustPass(limits coord.Limits) cleaner.Result {
	l.Helper()
	r, err := l.pass(limits)
	require.NoError(l, err)
	return r
}

// survey counts what the clean part retains, as a broker does after a restart.
func (l *lab) survey() cleaner.Retained {
	l.Helper()
	a, err := cleaner.Assess(l.log, l.clean, l.now)
	require.NoError(l, err)
	s := l.settings()
	s.ReadOnly = true
	r, err := cleaner.Run(context.Background(), l.log, a, coord.Limits{}, l.now, s)
	require.NoError(l, err)
	return r.Retained
}

// view is the log's records as a read_committed consumer gets them.
type view struct {
	newest map[string]string // without deleted keys
	lines  []string          // everything that is there, for a look
}

func (l *lab) read(bound partition.Isolation) view {
	l.Helper()
	v := view{newest: map[string]string{}}
	from := l.log.LogStartOffset()
	for {
		res, err := l.log.Read(partition.ReadRequest{Offset: from, MaxBytes: 400, MinOneBatch: true, UpTo: bound, WithAborted: bound == partition.LastStable})
		require.NoError(l, err)
		data, err := res.Records.ReadAll()
		require.NoError(l, err)
		aborted := slices.Clone(res.Aborted)
		slices.SortFunc(aborted, func(a, b partition.AbortedTxn) int { return int(a.FirstOffset - b.FirstOffset) })
		res.Release()
		if len(data) == 0 {
			return v
		}
		open := map[int64]bool{}
		for len(data) > 0 {
			b, err := record.ParseBatch(data)
			if err != nil {
				break // the last one may be cut
			}
			require.NoError(l, b.VerifyCRC())
			for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() { // as Kafka's consumer does
				open[aborted[0].ProducerID] = true
				aborted = aborted[1:]
			}
			v.batch(l, b, from, open)
			from, data = b.NextOffset(), data[len(b):]
		}
	}
}

func (v *view) batch(l *lab, b record.Batch, from int64, aborted map[int64]bool) {
	if b.IsControl() {
		commit, _, ok, err := record.ParseEndTxnMarker(b)
		require.NoError(l, err)
		v.lines = append(v.lines, fmt.Sprintf("%d marker of %d commit=%t empty=%t", b.BaseOffset(), b.ProducerID(), commit, !ok))
		if ok && !commit {
			aborted[b.ProducerID()] = false
		}
		return
	}
	if b.Count() == 0 {
		v.lines = append(v.lines, fmt.Sprintf("%d..%d remnant of %d", b.BaseOffset(), b.LastOffset(), b.ProducerID()))
		return
	}
	d := record.NewDecoder(1 << 20)
	defer d.Release()
	for r, err := range b.Records(d) {
		require.NoError(l, err)
		if r.Offset < from || b.IsTransactional() && aborted[b.ProducerID()] {
			continue
		}
		mark := ""
		if b.IsTransactional() {
			mark = " txn"
		}
		if r.Value == nil {
			delete(v.newest, string(r.Key))
			v.lines = append(v.lines, fmt.Sprintf("%d %s deleted%s", r.Offset, r.Key, mark))
			continue
		}
		v.newest[string(r.Key)] = string(r.Value)
		v.lines = append(v.lines, fmt.Sprintf("%d %s=%s%s", r.Offset, r.Key, r.Value, mark))
	}
}
