package logstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition"
)

// Spec describes a replica whose log is to be opened.
type Spec struct {
	Name        model.TopicPartition
	TopicID     model.UUID
	Incarnation int64
	// AssignedDir is the directory that the controller has on record, or a reserved id.
	AssignedDir model.UUID
	// ReplaceLost lets an empty log take the place of a lost one, without a new incarnation.
	ReplaceLost bool
	// InSync is set if the controller believes that the replica has the committed records.
	InSync bool
	// NewCopy is set if this incarnation has never been in sync, and may replace an earlier one. A folder then has to prove its number.
	NewCopy bool
	// Lost, if set, is told of the offsets that the log had at its clean shutdown and lacks now. It may be called from any goroutine.
	Lost func(from, to int64)
	// EndInDoubt, if set, is told the log end if a damaged journal may have held later records. It may be called from any goroutine.
	EndInDoubt func(end int64)
	// Config returns the settings of the topic. An error leaves the log offline. It may be called from any goroutine.
	Config func() (*config.Topic, error)
	Owner  Owner
}

// Open finds or creates the logs of replicas and returns them in the same order. A log that cannot be opened is returned offline
// (Log.Err), so that the others can be served. The first call must name every replica of the broker. Activate must follow.
func (s *Store) Open(ctx context.Context, specs []Spec) []*Log {
	logs := make([]*Log, len(specs))
	shared := s.newRecovery(specs)
	var lost atomic.Int64
	s.inParallel(len(specs), func(i int) {
		spec := &specs[i]
		l := s.newLog(spec)
		h, err := s.claim(spec)
		var p *partition.Partition
		if err == nil {
			l.staleCheckpoint = h.movedFrom != nil || ((h.isNew || h.repaired) && h.dir.hasOffsetsOf(l.name))
			p, err = l.open(ctx, spec, h, shared)
		}
		if l.opened(h, p, err); err != nil {
			if !errors.Is(err, errLost) || lost.Add(1) <= maxLostLines {
				l.offlineLogger().Error("partition is offline on this broker; the others are served", zap.String("partition", l.name.String()), zap.Error(err))
			}
		}
		logs[i] = l
		shared.finished(l)
	})
	if more := lost.Load() - maxLostLines; more > 0 {
		s.o.Logger.Error("more partitions are offline on this broker for the same reason", zap.Int64("count", more), zap.Error(errLost))
	}
	return logs
}

func (s *Store) newLog(spec *Spec) *Log {
	l := &Log{s: s, owner: spec.Owner, name: spec.Name, topicID: spec.TopicID, incarnation: spec.Incarnation}
	l.state.Store(&state{phase: opening})
	return l
}

// maxLostLines keeps a replaced disk from logging an error for each of its partitions.
const maxLostLines = 3

// open opens the log in its folder.
func (l *Log) open(ctx context.Context, spec *Spec, h home, shared *recovery) (*partition.Partition, error) {
	cfg, err := spec.Config()
	if err != nil {
		return nil, err
	}
	o := partition.Options{Config: cfg, CleanShutdown: h.isNew || h.dir.CleanShutdown().Clean, NeedsUpkeep: l.needsUpkeep} // mutant: skip-recovery
	if h.isNew || h.repaired {
		o.CleanShutdown = h.isNew
	} else {
		o.RecoveryPoint, _ = h.dir.saved(recoveryPoints).Get(l.name)
		from := h.dir
		if !l.s.loaded.Load() { // later, the former directory has forgotten the log
			from = cmp.Or(h.movedFrom, from)
		}
		o.LogStartOffset, _ = from.saved(logStarts).Get(l.name)
		o.HighWatermark, _ = from.saved(highWatermarks).Get(l.name)
		o.AfterKafka = from.afterKafka()
		l.compacted.Store(from.savedCompactedOffset(l.name))
		l.savedStart.Store(o.LogStartOffset)
		l.trustedFrom.set(from.saved(trusted).Get(l.name))
		l.unverifiedFrom.set(from.saved(unverified).Get(l.name))
	}
	doubtFrom, doubtful := h.dir.saved(doubtfulEnds).Get(l.name)
	doubtful = doubtful && !h.isNew
	o.Recoveries, o.Progress = shared.slots, shared.progressOf(l.name)
	o.EndInDoubt = doubtful && doubtFrom == unopenedEnd && spec.EndInDoubt != nil
	p, err := l.openFolder(ctx, h.dir, h.path, o)
	if err == nil {
		l.doubtOpenedStart(p, &o)
	}
	if doubtful {
		l.noteEndDoubt(doubtFrom, p, spec.EndInDoubt)
	}
	if err == nil && o.CleanShutdown && !h.isNew {
		l.compareWithShutdown(spec, h.dir, p, &o)
	}
	return p, err
}

// compareWithShutdown notices the segments that a log has lost since its clean shutdown, even if its manifest went with them.
func (l *Log) compareWithShutdown(spec *Spec, d *dir, p *partition.Partition, saved *partition.Options) {
	listed := d.CleanShutdown().ExactStarts && d.checkpoints[incarnations].checked && d.saved(logStarts) != nil
	if listed && p.LogStartOffset() > saved.LogStartOffset && spec.Lost != nil {
		spec.Lost(saved.LogStartOffset, p.LogStartOffset())
	}
	if p.LogEndOffset() < saved.HighWatermark {
		if l.lostEnd = saved.HighWatermark; spec.Lost != nil {
			spec.Lost(p.LogEndOffset(), l.lostEnd)
		}
	}
}

// Shortened reports whether the log was opened without its last committed records, and has not reached their end again.
func (l *Log) Shortened() bool { return l.lostEnd > 0 && l.Partition().LogEndOffset() < l.lostEnd }

// openFolder opens the log, or a copy of it, and fills in the options that both share.
func (l *Log) openFolder(ctx context.Context, d *dir, path string, o partition.Options) (*partition.Partition, error) {
	o.FS, o.Dir, o.TP, o.Files, o.Tails = d.FS(), path, l.name, l.s.o.Files, l.s.tails
	if l.s.o.ClockTrusted(time.Now()) { // otherwise all producers are loaded, and stay until expireProducers may run
		o.ProducerIDExpiration = l.s.o.Config().Log.ProducerIDExpiration
	}
	o.Damaged, o.SetAside, o.PointDue = l.reportDamage, l.setAsideIn(d), d.points.due.Wake
	o.ProducersAdded = l.s.o.ProducersAdded
	return partition.Open(ctx, o)
}

// Activate records opened logs durably (logstore.L1, logstore.L2) and starts to maintain them. Their owners may append once it returns. The first call
// also quarantines the folders that no replica has claimed, and resumes interrupted moves.
func (s *Store) Activate(logs []*Log) {
	defer s.commitRepair()
	first := !s.loaded.Load()
	if len(logs) == 0 && !first {
		return
	}
	s.mu.Lock()
	// A reopened log replaces the old one in a single step, so that no checkpoint leaves it out.
	s.mu.logs = append(slices.DeleteFunc(s.mu.logs, (*Log).Deleted), logs...)
	s.mu.Unlock()
	announceSkipped(logs)
	if first {
		s.quarantineStrays()
		s.markDirty(incarnations) // the lists are those of the last process
		s.loaded.Store(true)
		close(s.whenLoaded)
	}
	if slices.ContainsFunc(logs, func(l *Log) bool { return l.staleCheckpoint }) {
		s.rewriteCheckpoints()
	}
	s.addIncarnations(logs)
	for _, l := range logs {
		switch {
		case l.Partition() == nil:
		case l.dir().offline(): // it may have failed after Open, when the log was not listed yet
			l.fail(l.dir().Err())
		default:
			l.needsUpkeep()
			l.needsPoint()
			if first && s.o.ProducersAdded != nil {
				s.o.ProducersAdded(l.Partition().ProducerCount())
			}
			l.prepareSyncs()
			l.reportDamage()
			if to := l.interruptedMove.Swap(nil); to != nil {
				l.Move(*to)
			}
		}
	}
	if first {
		s.resumeMoves(logs)
	}
}
