package logstore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// The log of the test of pairs has work for every kind of job. Each batch has one record, and each segment three batches:
//
//	0 1 2        expired; 0 is large and lies below the log start
//	3 4 5        in the tier
//	6 7 8        7 has the key of 10
//	9 10 11      the leader has compacted 9
//	12 13 14
//	15 16 17     active; 17 is not committed, and durable only in the journal
const (
	pairStart   = 1
	pairRecords = 18
)

var firstTopic, secondTopic, pairTier = model.UUID{1}, model.UUID{2}, model.UUID{9}

// pairJobs has the real job of each kind, or for those of other packages the calls that they make.
var pairJobs = [jobKinds]struct {
	run  func(*pairWorld, *Log) error
	done func(*pairWorld, *partition.Partition) bool
	// removes lists the offsets that the job may take from the disk.
	removes []int64
}{
	Upkeep: {
		run: func(w *pairWorld, l *Log) error {
			upkeep(w.t.Context(), l)
			return nil
		},
		done: func(w *pairWorld, _ *partition.Partition) bool {
			return !strings.Contains(w.fs.String(), "19.log.deleted")
		},
	},
	Scrub: {run: (*pairWorld).scrub, done: whole},
	Retention: {
		run: func(w *pairWorld, l *Log) error {
			w.leads.Store(true)
			l.retain(w.t.Context())
			return nil
		},
		done:    droppedBelow(3),
		removes: []int64{1, 2},
	},
	Tier: {
		run: asJob(Tier, func(_ context.Context, l *Log) (err error) {
			if err = l.Partition().NoteTier(pairTier, 1, 6); err == nil {
				_, err = l.Partition().DropLocal(6)
			}
			return err
		}),
		done:    droppedBelow(6),
		removes: []int64{1, 2, 3, 4, 5},
	},
	Trim: {
		run: underRole(asJob(Trim, func(_ context.Context, l *Log) error {
			defer l.BoundsChanged()
			return l.Partition().By(removal.LeaderStart(4)).SetLogStartOffset(4)
		})),
		done:    func(_ *pairWorld, p *partition.Partition) bool { return p.LogStartOffset() == 4 },
		removes: []int64{1, 2, 3},
	},
	Truncation: {
		run: underRole(asJob(Truncation, func(_ context.Context, l *Log) error {
			defer l.s.Checkpoint()
			defer l.BoundsChanged()
			return l.Partition().By(removal.None()).Truncate(17)
		})),
		done: lacks(17), removes: []int64{17},
	},
	Reconfigure: {
		run: underRole(func(_ *pairWorld, l *Log) error {
			cfg := *l.Partition().Config()
			cfg.CleanupCompact = false
			l.SetConfig(&cfg)
			return nil
		}),
		done: func(_ *pairWorld, p *partition.Partition) bool { return !p.Config().CleanupCompact },
	},
	Compaction: {
		run:     asJob(Compaction, compact),
		done:    func(w *pairWorld, p *partition.Partition) bool { return lacks(7)(w, p) || w.has(Reconfigure) },
		removes: []int64{7},
	},
	Reclaim: {
		run: func(w *pairWorld, l *Log) error {
			l.cutFirstSegment(w.t.Context())
			return nil
		},
		done: func(_ *pairWorld, p *partition.Partition) bool { return p.Size() < 10_000 },
	},
	Download: {
		run: asJob(Download, download),
		done: func(w *pairWorld, p *partition.Partition) bool {
			return p.LocalStart() == p.LogStartOffset() || w.has(Tier)
		},
	},
	Verification: {run: asJob(Verification, verifyAgainstLeader), done: lacks(9), removes: []int64{9}},
	Repair:       {run: (*pairWorld).repair, done: whole},
	Move:         {run: (*pairWorld).move, done: moved},
	Swap:         {run: (*pairWorld).swap, done: moved},
	Reopen:       {run: (*pairWorld).reopen, done: func(_ *pairWorld, p *partition.Partition) bool { return p.Err() == nil }},
	Deletion:     {run: (*pairWorld).recreate, done: whole},
}

func asJob(kind Kind, fn func(context.Context, *Log) error) func(*pairWorld, *Log) error {
	return func(w *pairWorld, l *Log) error {
		err := l.Do(w.t.Context(), kind, func(ctx context.Context) error { return fn(ctx, l) })
		l.HandleError(err)
		return err
	}
}

func underRole(run func(*pairWorld, *Log) error) func(*pairWorld, *Log) error {
	return func(w *pairWorld, l *Log) error {
		w.role.RLock()
		defer w.role.RUnlock()
		return run(w, l)
	}
}

func whole(w *pairWorld, p *partition.Partition) bool { return len(w.records(p)) > 0 }
func moved(_ *pairWorld, p *partition.Partition) bool { return p.Dir() == "b/t-0" }

// droppedBelow allows for the segments that a compaction or a move has merged, or that a download has brought back.
func droppedBelow(offset int64) func(*pairWorld, *partition.Partition) bool {
	return func(w *pairWorld, p *partition.Partition) bool {
		return w.has(Download) && p.LocalStart() == pairStart || len(p.Segments()) == 1 || p.Segments()[1].Base() > offset
	}
}

func lacks(offset int64) func(*pairWorld, *partition.Partition) bool {
	return func(w *pairWorld, p *partition.Partition) bool { return w.records(p)[offset] == "" }
}

func compact(ctx context.Context, l *Log) error {
	log := l.Partition().By(removal.Compaction())
	if _, sealed := log.NextSegment(10); !sealed { // a move has merged the segments
		log.SetHighWatermark(pairRecords)
		if _, err := l.Roll(); err != nil {
			return err
		}
	}
	a, err := cleaner.Assess(log, 0, time.Now())
	if err == nil && log.Config().CleanupCompact {
		_, err = cleaner.Run(ctx, log, a, coord.Limits{}, time.Now(), cleaner.Settings{
			MapBytes: 4096, LoadFactor: 0.9, Throttle: func(ctx context.Context, _ int) error { return ctx.Err() },
		})
	}
	return err
}

func download(ctx context.Context, l *Log) error {
	from, to, err := l.Partition().MissingFromDisk()
	if err != nil || from >= to {
		return err
	}
	return l.Partition().Prepend(partition.Download{
		Tier: pairTier, From: from, To: to, Written: time.Now(), BeforeCommit: func(int64) error { return ctx.Err() },
		Read: func(visit func(record.Batch, bool) error) (err error) {
			for offset := from; offset < to && err == nil; offset++ {
				err = visit(pairBatch(l.topicID, offset), false)
			}
			return err
		},
	})
}

func verifyAgainstLeader(ctx context.Context, l *Log) error {
	if err := l.StoreVerification([]byte("begun")); err != nil {
		return err
	}
	log := l.Partition().By(removal.Verification())
	c := cleaner.Comparison{Verification: coord.Verification{First: 12, Due: true, GapsEnd: 12}}
	for c.NextReading() {
		if err := c.Read(ctx, log, pairLeader{}); err != nil {
			return err
		}
	}
	if err := cleaner.CorrectAborted(ctx, log, c.First); err != nil {
		return err
	}
	return errors.Join(l.Partition().ReloadProducers(), l.StoreVerification(nil))
}

type pairLeader struct{}

func (pairLeader) KeepUp(ctx context.Context) error                 { return ctx.Err() }
func (pairLeader) LogStart() int64                                  { return 0 }
func (pairLeader) SaveValues(context.Context, []record.Batch) error { return nil }

func (pairLeader) Read(_ context.Context, from int64) (batches []record.Batch, _ error) {
	for ; from < pairRecords; from++ {
		if from != 9 {
			batches = append(batches, pairBatch(firstTopic, from))
		}
	}
	return batches, nil
}

func pairValue(topic model.UUID, offset int64) string {
	if offset == 0 {
		return strings.Repeat("x", 20_000)
	}
	return fmt.Sprintf("%d:%02d", topic[0], offset)
}

func pairBatch(topic model.UUID, offset int64) []byte {
	written, key := time.Now().Truncate(time.Hour), offset
	if offset < 3 {
		written = written.AddDate(0, -1, 0)
	} else if offset == 7 {
		key = 10
	}
	b := record.NewBuilder(record.Options{})
	b.Add(written.UnixMilli(), fmt.Append(nil, key), []byte(pairValue(topic, offset)))
	batch, _ := b.Finish()
	binary.BigEndian.PutUint64(batch, uint64(offset))
	binary.BigEndian.PutUint32(batch[12:], 0) // the leader epoch
	return batch
}

// pairWorld is a store with one log. It is the log's Owner, and takes the locks that a broker takes.
type pairWorld struct {
	*fixture
	kinds    []Kind
	log      atomic.Pointer[Log]
	leads    atomic.Bool
	failures atomic.Int32
	// swapping lets the move of a Swap go on to its last step.
	swapping func()

	applying sync.Mutex
	role     struct {
		sync.RWMutex
		retired bool
	}
}

func (w *pairWorld) has(kind Kind) bool { return slices.Contains(w.kinds, kind) }
func (w *pairWorld) LogFailed()         { w.failures.Add(1) }

func (w *pairWorld) RetentionAuthority() (removal.Authority, time.Time) {
	if w.leads.Load() {
		return removal.Retention(true), time.Now()
	}
	return removal.None(), time.Now()
}

func (w *pairWorld) SwapLog(swap func() error) error {
	w.role.Lock()
	defer w.role.Unlock()
	if w.role.retired {
		return ErrMoveCanceled
	}
	return swap()
}

func openPair(t *testing.T, disk *memfs.FS, kinds []Kind, topic model.UUID) *pairWorld {
	w := &pairWorld{kinds: kinds, fixture: start(t, disk, "log.cleanup.policy=compact,delete", "log.segment.delete.delay.ms=0",
		"cordoned.log.dirs=b", "log.initial.task.delay.ms=3600000", "log.dir.reserve.bytes=0")}
	require.NoError(t, w.host(w.Open(t.Context(), w.specs(topic))))
	return w
}

func (w *pairWorld) specs(topic model.UUID) []Spec {
	return []Spec{{Name: model.TopicPartition{Topic: "t"}, TopicID: topic, Incarnation: 1, Owner: w,
		Config: func() (*config.Topic, error) { return w.o.Config().Topic(nil) }}}
}

func (w *pairWorld) host(logs []*Log) error {
	w.Activate(logs)
	w.log.Store(logs[0])
	return logs[0].Err()
}

// fill appends up to an offset. It rolls before every offset that is a multiple of perSegment.
func fill(l *Log, end, perSegment int64) (err error) {
	p := l.Partition()
	for offset := p.LogEndOffset(); offset < end && err == nil; offset++ {
		if offset%perSegment == 0 {
			_, err = p.Roll()
		}
		if err == nil {
			_, err = p.AppendAsFollower(pairBatch(l.topicID, offset), 0)
		}
	}
	return errors.Join(err, p.Flush())
}

// pairDisk returns the disk of a store that has the log.
func pairDisk(t *testing.T) *memfs.FS {
	w := openPair(t, startEmpty(t).fs.KillClone(), nil, firstTopic)
	l := w.log.Load()
	require.NoError(t, fill(l, pairRecords-1, 3))
	l.Partition().SetHighWatermark(pairRecords - 1)
	require.NoError(t, l.Partition().By(removal.LeaderStart(pairStart)).SetLogStartOffset(pairStart))
	w.stop()
	_, err := w.Close()
	require.NoError(t, err)
	return w.fs
}

// damaged returns the offset of the damaged batch, or -1. It lies in a segment that the other job changes, unless it would stop that.
func (w *pairWorld) damaged() int64 {
	switch {
	case !w.has(Repair) && !w.has(Scrub):
		return -1
	case w.has(Truncation):
		return 16
	case w.has(Compaction) || w.has(Verification) || w.has(Reclaim) || w.has(Download):
		return 13
	}
	return 1
}

// prepare creates the work that a restart would not leave.
func (w *pairWorld) prepare(l *Log) {
	t, p := w.t, l.Partition()
	if w.has(Download) {
		require.NoError(t, p.NoteTier(pairTier, 1, 6))
		_, err := p.DropLocal(3)
		require.NoError(t, err)
	}
	if w.has(Upkeep) {
		require.NoError(t, fill(l, pairRecords+2, pairRecords+1))
		require.NoError(t, p.By(removal.None()).Truncate(pairRecords-1))
		p.Segments()[0].SuspectIndex()
	}
	w.join(l)
	_, err := p.AppendAsFollower(pairBatch(l.topicID, pairRecords-1), 0)
	require.NoError(t, errors.Join(err, w.sync(l)))
	require.Less(t, p.RecoveryPoint(), p.Durability().End())
	if w.has(Swap) { // the move has copied everything, and is about to ask for its swap
		resume := make(chan struct{})
		w.swapping = sync.OnceFunc(func() { close(resume) })
		w.faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpSync && strings.Contains(c.Path, "-future/") && strings.HasSuffix(c.Path, ".log") {
				<-resume
			}
			return nil
		})
		l.Move(Target{w.dirs[1]})
	}
	synctest.Wait()
	if offset := w.damaged(); offset >= 0 {
		s := p.Segments()[(offset-p.FirstSegmentBase())/3]
		at, _, err := s.Find(offset)
		require.NoError(t, err)
		f, err := w.fs.Open(s.LogPath(), os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("?"), at.End()-2)
		require.NoError(t, errors.Join(err, f.Sync(), f.Close()))
	}
	if w.has(Repair) {
		require.NoError(t, w.scrub(l))
		require.Len(t, p.Damage(), 1)
	}
}

func (w *pairWorld) scrub(l *Log) error {
	for s := l.BeginScrub(w.t.Context(), 0); ; {
		if res, err := s.Step(w.t.Context(), scrubStepBytes); res.Done {
			return err
		}
	}
}

func (w *pairWorld) repair(l *Log) error {
	source := func(_ context.Context, from, _ int64) ([]byte, int64, error) {
		return pairBatch(l.topicID, from), from + 1, nil
	}
	damage := l.Partition().Damage()
	if len(damage) == 0 {
		return nil
	}
	return asJob(Repair, func(ctx context.Context, l *Log) error {
		defer l.RequestFlush()
		return l.Partition().Repair(ctx, damage[0], partition.RepairOptions{Source: source})
	})(w, l)
}

func (w *pairWorld) move(l *Log) error {
	for l.Move(Target{w.dirs[1]}); l.Moving() && w.t.Context().Err() == nil; {
		loop.Sleep(w.t.Context(), time.Second/2, nil)
	}
	return nil
}

func (w *pairWorld) swap(l *Log) error {
	w.swapping()
	return w.move(l)
}

func (w *pairWorld) reopen(l *Log) (err error) {
	l.fail(syscall.EMFILE)
	for pause := time.Duration(0); !l.Deleted() && loop.Sleep(w.t.Context(), pause, nil); pause = time.Second {
		w.applying.Lock()
		if l.Reopenable() {
			if logs := w.Reopen(w.t.Context(), []*Log{l}, w.specs(l.topicID)); logs[0] != nil {
				err = w.host(logs)
			}
		}
		online := l.Err() == nil // a swap has replaced the failed partition
		if w.applying.Unlock(); online {
			break
		}
	}
	return err
}

// recreate deletes the topic, and fills another of the same name. Its files have the same names too.
func (w *pairWorld) recreate(*Log) error {
	w.applying.Lock()
	defer w.applying.Unlock()
	w.role.Lock()
	w.role.retired = true
	w.role.Unlock()
	w.Delete([]*Log{w.log.Load()})
	if err := w.host(w.Open(w.t.Context(), w.specs(secondTopic))); err != nil {
		return err
	}
	return fill(w.log.Load(), pairRecords, 3)
}
