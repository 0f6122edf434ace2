package logstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/storage/tailcache"
	"github.com/kbroker/kbroker/partition/segment"
)

// Options are the dependencies of a Store. All are required unless noted.
type Options struct {
	// Dirs are the claimed log directories, at least one. The caller closes them after the Store.
	Dirs []*logdir.Dir
	// Files limits the open files of all logs together.
	Files *segment.Cache
	// Config returns the settings in force.
	Config func() *config.Config
	Logger *zap.Logger
	// Loops runs the background work. The caller waits for it before Close.
	Loops *loop.Group
	// Background paces the sync after a roll. It may be nil.
	Background *throttle.Background
	// DirFailed is called once for a directory that fails, after all logs in it have gone offline.
	DirFailed func(*logdir.Dir)
	// Damaged is called when a log has new holes. It may run under the locks of the log and must not block. It may be nil.
	Damaged func(Owner)
	// ProducersAdded is that of partition.Options, and is also told of the producers that a start has loaded. It may be nil.
	ProducersAdded func(n int)
	// InUse reports whether the owner of an active log answers for it. It does not while the log waits for Delete. Nil means always.
	InUse func(*Log) bool
	// LossesSaved reports whether the owners' reports of losses are durable. Nil means always.
	LossesSaved func() bool
	// ClockTrusted reports whether producers may be forgotten for their age.
	ClockTrusted func(now time.Time) bool
	// SyncTimes receives the seconds of each Flush, with the path of the directory as its label. It may be nil.
	SyncTimes *prometheus.HistogramVec
}

// Store holds the logs of one broker. Calls of Repair, Open, Reopen, Activate, Release and Delete must not overlap. The other methods are safe for
// concurrent use.
type Store struct {
	o         Options
	dirs      []*dir
	tails     *tailcache.Cache
	unclaimed unclaimed
	moves     dirMoves
	repair    *repair   // nil unless one is under way
	gone      []goneLog // since the last Activate
	// leaving holds the deleted logs whose folders still have their names, by name, and deletions the goroutines that rename them.
	leaving   sync.Map
	deletions sync.WaitGroup
	// loaded is set by the first Activate: every log from before the start has been looked for.
	loaded atomic.Bool
	// journals and stampedJournals are set by EnableJournals.
	journals, stampedJournals atomic.Bool
	// whenLoaded is closed at that moment.
	whenLoaded chan struct{}
	// rare logs what a shortage repeats for every write or every log.
	rare        *zap.Logger
	interrupted loop.Hint
	// scrubbed and rebuilt are the results of Scrubbed.
	scrubbed, rebuilt atomic.Int64
	bypassed          bypassCounts
	// recoveryProgress is the result of RecoveryProgress, or nil.
	recoveryProgress atomic.Pointer[string]
	// openVolume is a field so that tests can supply a volume in memory.
	openVolume func(*dir) (v volume, release func())

	mu struct {
		sync.Mutex
		logs []*Log
		// preferred holds the directories requested for replicas that this broker does not have yet.
		preferred map[model.TopicPartition]*dir
	}
}

// dir is a log directory with its checkpoints and queues.
type dir struct {
	*logdir.Dir
	folders atomic.Int64 // live partition folders
	suspect atomic.Bool  // a log has failed here since the last probe
	flusher *flusher
	journal *dirJournal
	joiner  *joiner
	points  *pointKeeper
	upkeep  *loop.WorkQueue[*Log]
	trash   trash
	gates   readGates
	// inMemory is set on tmpfs, where a journal would only take memory.
	inMemory bool
	// incoming is the size of the logs that are being copied here. Only the worker of the moves uses it.
	incoming int64
	// checkpointsBehind is set while the last write of some checkpoint has failed.
	checkpointsBehind atomic.Bool

	// checkpointing is held while a checkpoint is collected and written.
	checkpointing sync.Mutex
	checkpoints   [kindCount]checkpointFile

	// skippedChanged is set when a log with unverified batches has been opened, and scrubDue then wakes the scrubber.
	skippedChanged atomic.Bool
	scrubDue       loop.Hint
}

func (d *dir) offline() bool { return d.Err() != nil }

// rareLines is how often in a minute Store.rare repeats a message.
const rareLines = 3

// New lists the folders of the directories, reads their checkpoints and replays their journals. A directory that cannot be read goes
// offline. New fails only if none is left, or for a reason that passes (logstore.L7).
func New(o Options) (*Store, error) {
	s := &Store{o: o, whenLoaded: make(chan struct{}), interrupted: loop.NewHint()}
	s.tails = tailcache.New(o.Config().Log.MaxTailCacheBytes())
	s.openVolume = openVolume
	s.rare = logging.Limit(o.Logger, time.Minute, rareLines)
	s.moves.queue = loop.NewWorkQueue(o.Loops, loop.WorkOptions[*dirMove]{
		Name: "moves between log directories", Run: s.stepMove, FirstRetry: time.Second, LongestRetry: moveRetry,
	})
	s.mu.preferred = map[model.TopicPartition]*dir{}
	s.unclaimed.live, s.unclaimed.copies = folders{}, folders{}
	s.unclaimed.ignoringCase = map[model.PartitionID][]logdir.Found{}
	for _, ld := range o.Dirs {
		d := &dir{Dir: ld, flusher: newFlusher("flusher of "+ld.Path(), o.Loops), gates: newReadGates(), scrubDue: loop.NewHint()}
		d.journal = &dirJournal{s: s, d: d, requested: loop.NewHint(), sealHint: loop.NewHint()}
		d.joiner = &joiner{s: s, d: d, requested: loop.NewHint()}
		d.points = &pointKeeper{s: s, d: d, due: loop.NewHint(), transactionsDue: loop.NewHint()}
		if o.SyncTimes != nil {
			d.flusher.times = o.SyncTimes.WithLabelValues(ld.Path())
		}
		d.upkeep = loop.NewWorkQueue(o.Loops, loop.WorkOptions[*Log]{Name: "log upkeep in " + d.Path(), Run: upkeep, Grain: upkeepInterval})
		d.trash.WorkQueue = loop.NewWorkQueue(o.Loops, loop.WorkOptions[*pendingDelete]{
			Name: "folder removal in " + d.Path(), Grain: upkeepInterval,
			Run: func(ctx context.Context, f *pendingDelete) { s.removeFolder(ctx, d, f) },
		})
		s.inspectVolume(d)
		s.dirs = append(s.dirs, d)
	}
	for _, step := range []func(*dir) error{s.scan, s.replayAtStart} {
		if err := s.loadDirs(step); err != nil {
			return nil, err
		}
	}
	for _, d := range s.dirs {
		d.SetReserve(o.Config().Log.ReserveBytes, d.folders.Load())
	}
	return s, nil
}

// loadDirs runs one step of New for each directory that is online.
func (s *Store) loadDirs(step func(*dir) error) error {
	var errs []error
	for _, d := range s.dirs {
		if d.offline() { // it was logged then
			errs = append(errs, d.Err())
		} else if err := step(d); vfs.IsFileLimit(err) || vfs.IsNoSpace(err) {
			return err
		} else if err != nil {
			d.Fail(err)
			errs = append(errs, err)
			s.o.Logger.Error("log directory is offline", zap.String("dir", d.Path()), zap.Error(err))
			s.unclaimed.dropLive(d)
		}
	}
	if len(errs) == len(s.dirs) {
		return fmt.Errorf("no log directory can be used: %w", errors.Join(errs...))
	}
	return nil
}

// Start runs the background work until ctx ends.
func (s *Store) Start(ctx context.Context) {
	loops := s.o.Loops
	s.moves.queue.Start(ctx)
	loops.Go("tail cache", func() {
		for loops.Sleep(ctx, loop.Forever, s.tails.InUse()) && loops.Sleep(ctx, tailcache.SweepInterval, nil) {
			s.tails.Sweep()
		}
	})
	loops.Go("file cache", func() {
		for loops.Sleep(ctx, loop.Forever, s.o.Files.Overfull()) {
			s.o.Files.Trim()
		}
	})
	for _, d := range s.dirs {
		loops.Go("checkpoints of "+d.Path(), func() { s.checkpointLoop(ctx, d) })
		loops.Go("retention in "+d.Path(), func() { s.retentionLoop(ctx, d) })
		loops.Go("space in "+d.Path(), func() { s.spaceLoop(ctx, d) })
		loops.Go("scrubber of "+d.Path(), func() { s.scrubLoop(ctx, d) })
		loops.Go("journal of "+d.Path(), func() { d.journal.writeLoop(ctx) })
		loops.Go("journal checkpoints of "+d.Path(), func() { d.journal.checkpointLoop(ctx) })
		loops.Go("journal joins of "+d.Path(), func() { d.joiner.run(ctx) })
		loops.Go("durable points of "+d.Path(), func() { d.points.run(ctx) })
		loops.Go("transactions of "+d.Path(), func() { d.points.syncTransactions(ctx) })
		d.upkeep.Start(ctx)
		d.trash.Start(ctx)
		d.flusher.Start(ctx)
	}
}

// TailCacheUsage returns the memory that the recent batches of all logs take, and its limit.
func (s *Store) TailCacheUsage() (used, limit int64) { return s.tails.Usage() }

// logs returns a snapshot of the active logs.
func (s *Store) logs() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.mu.logs)
}

// openLogsIn returns the active logs of a directory that could be opened.
func (s *Store) openLogsIn(d *dir) []*Log {
	return slices.DeleteFunc(s.logs(), func(l *Log) bool { return l.dir() != d || l.Partition() == nil })
}

// logWorkers is the number of logs that are opened, created or closed at a time. They mostly wait for syncs, and a disk serves many of
// those together.
const logWorkers = 32

// inParallel calls fn for 0 to n-1 and waits for all calls. A goroutine for each call would spend much of its time growing its stack.
func (s *Store) inParallel(n int, fn func(i int)) {
	var workers sync.WaitGroup
	var taken atomic.Int64
	for range min(n, s.o.Loops.Parallelism(logWorkers)) {
		workers.Go(func() {
			for i := int(taken.Add(1)); i <= n; i = int(taken.Add(1)) {
				fn(i - 1)
			}
		})
	}
	workers.Wait()
}

// Close closes every log and writes the checkpoints. It reports which directories need no recovery at the next start. The loops must
// have ended, and the owners must have stopped appending.
func (s *Store) Close() (clean map[*logdir.Dir]bool, err error) {
	clean = map[*logdir.Dir]bool{}
	s.deletions.Wait()
	s.moves.close()
	for _, d := range s.dirs {
		d.trash.closeLogs(d.FS())
		// A store that opened no log leaves the directory as it found it, recovered or not.
		clean[d.Dir] = !d.offline() && (s.loaded.Load() || d.CleanShutdown().Clean)
	}
	var open []*Log
	for _, l := range s.logs() {
		if l.Partition() != nil {
			l.rewriteAfterFailedSync(context.Background())
			open = append(open, l)
		} else if !l.Lost() { // the next start must scan it, or it would overlook the damage
			clean[l.Dir()] = false
		}
	}
	errs := make([]error, len(open))
	s.beginClose(open)
	s.inParallel(len(open), func(i int) { errs[i] = open[i].Partition().Close() })
	failed := map[*dir][]*Log{}
	for i, l := range open {
		if errs[i] != nil || l.Err() != nil { // an offline log may have been closed before
			failed[l.dir()] = append(failed[l.dir()], l)
		}
	}
	for _, d := range s.dirs {
		err := d.journal.close(failed[d])
		clean[d.Dir], errs = clean[d.Dir] && err == nil && len(failed[d]) == 0, append(errs, err)
	}
	s.rewriteCheckpoints()
	return clean, errors.Join(errs...)
}
