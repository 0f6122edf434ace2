package logstore

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/checkpoint"
)

// A checkpoint file holds one number for each log of a directory. Periodic writes are enough while the offsets only grow. Otherwise a
// start after a crash would apply them to other records: it could refuse a log as damaged where it was never synced, or hide its first
// records. logstore.L2 names the cases that need an immediate write.

// kind identifies one of the checkpoint files.
type kind uint8

const (
	highWatermarks kind = iota
	logStarts
	recoveryPoints
	compacted
	cleaned // the same offsets for Apache Kafka, in case the directory goes back to it
	trusted
	unverified
	doubtfulEnds
	incarnations // written last, because it makes a log count (logstore.L1)
	kindCount
)

var (
	fileNames = [kindCount]logdir.Kind{
		logdir.HighWatermarks, logdir.LogStarts, logdir.RecoveryPoints, logdir.Compacted, logdir.Cleaned, logdir.Verified, logdir.Unverified,
		logdir.DoubtfulEnds, logdir.Incarnations,
	}
	offsetKinds = []kind{highWatermarks, logStarts, recoveryPoints, compacted, cleaned, trusted, unverified, doubtfulEnds}
)

// optional reports whether a missing entry means something else than offset 0. Such a file is not written while it would stay empty.
func (k kind) optional() bool { return k == trusted || k == unverified || k == doubtfulEnds }

type checkpointFile struct {
	// dirty is set when the file may be out of date. An idle broker writes nothing.
	dirty atomic.Bool
	saved atomic.Pointer[checkpoint.Offsets]
	// uncertain is set after a failed write, which may have replaced the file. dir.checkpointing guards it.
	uncertain bool
	// outdated is set until a file is replaced that is damaged or lacks its checksum. dir.checkpointing guards it.
	outdated bool
	// checked and damaged describe the file that the start has found.
	checked, damaged bool
}

// saved returns the contents of a checkpoint file, nil if it is missing or damaged. The caller must not change them.
func (d *dir) saved(k kind) checkpoint.Offsets {
	if o := d.checkpoints[k].saved.Load(); o != nil {
		return *o
	}
	return nil
}

// afterKafka reports whether Apache Kafka may have used the directory last. A takeover removes the list of incarnations.
func (d *dir) afterKafka() bool {
	return d.saved(incarnations) == nil && !d.checkpoints[incarnations].damaged
}

// savedIncarnation returns 0 for a replica that the directory does not list.
func (d *dir) savedIncarnation(tp model.TopicPartition) int64 {
	n, _ := d.saved(incarnations).Get(tp)
	return n
}

// savedCompactedOffset returns how far kbroker has compacted a log. If Apache Kafka's file disagrees, Kafka has had the log since, and
// nothing is known.
func (d *dir) savedCompactedOffset(tp model.TopicPartition) int64 {
	ours, _ := d.saved(compacted).Get(tp)
	if kafkas, _ := d.saved(cleaned).Get(tp); kafkas != ours {
		return 0
	}
	return ours
}

func (d *dir) hasOffsetsOf(tp model.TopicPartition) bool {
	return slices.ContainsFunc(offsetKinds, func(k kind) bool { _, ok := d.saved(k).Get(tp); return ok })
}

// readCheckpoints tolerates damaged files, as Kafka does. The logs are then scanned from their start, and deleted records may reappear.
func (s *Store) readCheckpoints(d *dir) error {
	for k, name := range fileNames {
		offsets, checked, err := d.ReadChecked(name)
		f := &d.checkpoints[k]
		f.checked, f.damaged = checked, errors.Is(err, checkpoint.ErrDamaged)
		f.outdated = f.damaged || !checked && (kind(k) == incarnations || kind(k) != cleaned && offsets.Len() > 0)
		f.dirty.Store(f.outdated)
		if f.damaged {
			d.NoteDamagedFile(string(name))
			s.o.Logger.Warn("checkpoint file is damaged and not used; the next checkpoint replaces it", zap.String("dir", d.Path()), zap.Error(err))
		} else if err != nil {
			return err
		}
		f.saved.Store(&offsets)
	}
	return nil
}

// entry returns the value of a log in a checkpoint file, and whether the file needs to list it.
func (l *Log) entry(k kind) (value int64, listed bool) {
	p := l.Partition()
	switch {
	case k == incarnations:
		return l.incarnation, l.created()
	case p == nil: // keep the saved offsets for a start that can open the log
		return l.dir().saved(k).Get(l.name)
	case k == highWatermarks:
		return p.HighWatermark(), true
	case k == logStarts: // unlike in Kafka, also where the name of the first segment gives it (logstart.go)
		start, _ := l.ConfirmedLogStart()
		return start, start > 0 || start < p.LocalStart() && start == p.LogStartOffset()
	case k == doubtfulEnds:
		return l.doubtEntry()
	case k == trusted:
		return l.TrustedFrom()
	case k == unverified:
		return l.UnverifiedFrom()
	case k == recoveryPoints:
		return p.RecoveryPoint(), true
	}
	offset := l.CompactedOffset()
	return offset, offset > 0
}

// markDirty schedules checkpoints in every directory. The write also reveals a failed disk whose own logs are idle.
func (s *Store) markDirty(kinds ...kind) {
	for _, d := range s.dirs {
		for _, k := range kinds {
			if dirty := &d.checkpoints[k].dirty; !dirty.Load() { // a load keeps the cache line shared between cores
				dirty.Store(true)
			}
		}
	}
}

// Checkpoint writes all offsets that have changed and returns when they are durable. Call it between a truncation and the next append (logstore.L2).
func (s *Store) Checkpoint() {
	for _, d := range s.dirs {
		s.checkpointDir(d, offsetKinds...)
	}
}

func (s *Store) rewriteCheckpoints() {
	s.markDirty(offsetKinds...)
	s.Checkpoint()
}

func (s *Store) checkpointDir(d *dir, kinds ...kind) {
	for _, k := range kinds {
		_ = s.save(d, k) // logged, and retried by the next checkpoint
	}
}

// SyncLogStart makes the current log start durable (logstore.L6), or fails with KAFKA_STORAGE_ERROR. One write covers all logs of the directory.
// The call costs a few atomic loads if the start has not moved. The caller must not hold the lock of Owner.SwapLog.
func (l *Log) SyncLogStart() error {
	if l.Partition().LogStartOffset() == l.SavedLogStart() {
		return nil
	}
	d := l.dir()
	d.checkpoints[logStarts].dirty.Store(true)
	if err := l.s.save(d, logStarts); err != nil {
		return fmt.Errorf("%s: the new log start cannot be saved in %s: %w: %w", l.name, d.Path(), kerr.KafkaStorageError, err)
	}
	return nil
}

// save brings one checkpoint file up to date. A failure is logged, and a permanent one takes the directory offline.
func (s *Store) save(d *dir, k kind) error {
	if d.offline() || !s.loaded.Load() { // logstore.L3
		return d.Err()
	}
	err := s.saveIfDirty(d, k)
	if err != nil {
		s.rare.Error("checkpoint cannot be written", zap.String("dir", d.Path()), zap.String("file", string(fileNames[k])), zap.Error(err))
		if !vfs.IsTransient(err) {
			s.failDir(d, err) // mutant: ignore-failed-directory
		}
	}
	return err
}

func (s *Store) saveIfDirty(d *dir, k kind) error {
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	if !d.checkpoints[k].dirty.Swap(false) {
		return nil
	}
	logs := slices.DeleteFunc(s.logs(), func(l *Log) bool { return l.dir() != d })
	room := len(logs)
	if d.saved(k).Len() < room/2 { // most logs are not listed, and the block stays in memory
		room = 0
	}
	offsets, values := checkpoint.NewBuilder(len(d.saved(k)), room), make([]int64, len(logs))
	for i, l := range logs {
		var listed bool
		if values[i], listed = l.entry(k); listed {
			offsets.Set(l.name, values[i])
		}
	}
	if err := d.writeLocked(k, offsets.Offsets()); err != nil {
		return err
	}
	if k == logStarts {
		for i, l := range logs {
			l.savedStart.Store(values[i])
		}
	}
	return nil
}

// writeLocked replaces a checkpoint file. Requests wait for log starts and incarnations, so those are skipped when they are unchanged.
func (d *dir) writeLocked(k kind, offsets checkpoint.Offsets) error {
	f := &d.checkpoints[k]
	current := !f.uncertain && !f.outdated
	if old := d.saved(k); (k == logStarts || k == incarnations) && current && old != nil && old.Equal(offsets) {
		return nil
	}
	if k.optional() && current && d.saved(k).Len()+offsets.Len() == 0 {
		return nil
	}
	err := d.WriteCheckpoint(fileNames[k], offsets)
	f.uncertain = err != nil
	d.checkpointsBehind.Store(slices.ContainsFunc(offsetKinds, func(k kind) bool { return d.checkpoints[k].uncertain }))
	if f.uncertain {
		f.dirty.Store(true)
		return err
	}
	f.outdated = false
	f.saved.Store(&offsets)
	return nil
}
