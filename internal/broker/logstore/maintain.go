package logstore

import (
	"context"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/partition"
)

// task is periodic work. It runs after first, and then at every interval.
type task struct {
	first, interval time.Duration
	run             func()
}

// periodic returns a task whose first run comes after log.initial.task.delay.ms at the latest. Otherwise a broker that restarts more often
// than the interval would never run it.
func (s *Store) periodic(interval time.Duration, run func()) task {
	return task{min(interval, s.o.Config().Log.InitialTaskDelay), interval, run}
}

// runTasks runs tasks one after another until ctx ends. Their clocks start when the logs are loaded, because recovery can outlast the
// first delay.
func (s *Store) runTasks(ctx context.Context, tasks ...task) {
	s.o.Loops.Sleep(ctx, loop.Forever, s.whenLoaded)
	due := make([]time.Time, len(tasks))
	for i, t := range tasks {
		due[i] = time.Now().Add(t.first)
	}
	for s.o.Loops.Sleep(ctx, time.Until(slices.MinFunc(due, time.Time.Compare)), nil) {
		now := time.Now()
		for i, t := range tasks {
			if !due[i].After(now) {
				t.run()
				due[i] = now.Add(t.interval)
			}
		}
	}
}

func (s *Store) checkpointLoop(ctx context.Context, d *dir) {
	c := s.o.Config().Log
	s.runTasks(ctx,
		s.periodic(c.WatermarkInterval, func() { s.checkpointDir(d, highWatermarks, compacted, cleaned, trusted, doubtfulEnds) }),
		s.periodic(c.StartCheckpointInterval, func() { s.checkpointDir(d, logStarts) }),
		s.periodic(c.RecoveryCheckpointInterval, func() { s.checkpointDir(d, recoveryPoints) }))
}

func (s *Store) retentionLoop(ctx context.Context, d *dir) {
	c := s.o.Config().Log
	s.runTasks(ctx,
		s.periodic(c.RetentionCheckInterval, func() { s.applyRetention(ctx, d) }),
		s.periodic(c.ProducerIDCheckInterval, func() { s.expireProducers(d) }))
}

func (s *Store) applyRetention(ctx context.Context, d *dir) {
	for _, l := range s.openLogsIn(d) {
		if ctx.Err() != nil {
			return
		}
		l.retain(ctx)
	}
	s.checkpointDir(d, logStarts, recoveryPoints)
}

func (l *Log) retain(ctx context.Context) {
	var freed int64
	l.HandleError(l.Do(ctx, Retention, func(context.Context) (err error) {
		by, now := l.owner.RetentionAuthority()
		freed, err = l.Partition().By(by).Retain(now)
		return err
	}))
	if freed > 0 {
		l.BoundsChanged()
		l.owner.SegmentsChanged()
		l.s.o.Logger.Info("segments deleted by retention", zap.String("partition", l.name.String()), zap.Int64("bytes", freed),
			zap.Int64("log_start_offset", l.Partition().LogStartOffset()))
	}
}

// ExpireProducers applies producer.id.expiration.ms to all logs now.
func (s *Store) ExpireProducers() {
	for _, d := range s.dirs {
		s.expireProducers(d)
	}
}

func (s *Store) expireProducers(d *dir) {
	now, expiration := time.Now(), s.o.Config().Log.ProducerIDExpiration
	if !s.o.ClockTrusted(now) {
		return
	}
	for _, l := range s.openLogsIn(d) {
		l.Partition().ExpireProducers(now, expiration)
	}
}

// upkeepInterval is the precision of flush.ms and file.delete.delay.ms.
const upkeepInterval = time.Second

func (l *Log) needsUpkeep() {
	if d := l.dir(); d != nil { // otherwise the log is being opened, and Activate follows
		d.upkeep.AddAt(l, time.Now())
	}
}

// sealDamage rolls an active segment that is damaged. An operator may replace that file, which must not cost later records.
func (l *Log) sealDamage() (err error) {
	p := l.Partition()
	segs := p.Segments()
	inActive := func(d partition.Damage) bool { return !d.Unreadable && d.From >= segs[len(segs)-1].Base() }
	if p.Err() == nil && slices.ContainsFunc(p.Damage(), inActive) {
		_, err = l.Roll()
	}
	return err
}

// upkeep removes the files of dropped segments, enforces flush.ms, and repeats a sync that has failed for a reason that passes.
func upkeep(ctx context.Context, l *Log) {
	if l.startConfirmed.Swap(false) {
		_ = l.SyncLogStart() // logged, and repeated by the next checkpoint
	}
	expired := false
	_ = l.Try(ctx, Upkeep, l.needsUpkeep, func(context.Context) error {
		flushDue, more := l.Partition().Upkeep(time.Now())
		syncFailed := l.sync.failure.Load() != nil && l.Err() == nil
		if syncFailed || (flushDue && l.Partition().Config().FlushInterval != math.MaxInt64) {
			l.RequestSync()
		} else if flushDue {
			l.RequestFlush()
		}
		if l.sealDamage() != nil || more {
			l.needsUpkeep()
		}
		expired = expiredAsAWhole(l.Partition())
		return nil
	})
	if expired {
		l.retain(ctx)
	}
}

func onlyDeletedRecords(p *partition.Partition) bool {
	return p != nil && p.LogStartOffset() == p.LogEndOffset() && p.Size() > 0
}

// expiredAsAWhole reports whether the leader's retention has left a follower nothing but an active segment to free. Younger records wait
// for the next check, because some applications delete all of theirs every few seconds.
func expiredAsAWhole(p *partition.Partition) bool {
	if !onlyDeletedRecords(p) || p.Config().Retention < 0 {
		return false
	}
	segments := p.Segments()
	newest, err := p.NewestTime(segments[len(segments)-1])
	return err == nil && time.Since(newest) > p.Config().Retention
}
