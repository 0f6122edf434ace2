package quorum

import (
	"time"

	"go.uber.org/zap"
)

// snapshotResult is what the snapshot writer found.
type snapshotResult struct {
	at    position
	bytes int64
	took  time.Duration
	err   error
}

// smallLog is how many bytes a log may have before there is any need for a snapshot. Its entries take twice as much in memory.
const smallLog = 256 << 10

// maybeSnapshot starts a snapshot once the log has grown by twice the size of the last one. That keeps memory and start time in
// proportion to the cluster's size instead of its history. It waits until the node has caught up, because an earlier snapshot
// would cover only a prefix.
func (q *Quorum) maybeSnapshot() {
	l := &q.loop
	if l.snapshotting || l.sinceSnapshot < min(q.opts.SnapshotBytes, max(smallLog, 2*l.snapshotBytes)) || l.applied.index <= l.storage.snap.index || !q.pub.opened() {
		return
	}
	l.snapshotting, l.sinceSnapshot = true, 0
	s := &snapshot{position: l.applied, conf: l.conf, image: q.Image()}
	q.group.Go("metadata snapshot", func() {
		begin := time.Now()
		n, err := writeSnapshot(q.opts.FS, q.opts.Dir, s)
		q.finishedSnapshot.Store(&snapshotResult{at: s.position, bytes: n, took: time.Since(begin), err: err})
		q.wake.Wake()
	})
}

// keepBytes is how much of the log that a snapshot covers is kept for lagging nodes. A node that lacks more than a snapshot's
// size is better served by the snapshot.
func (q *Quorum) keepBytes() uint64 {
	if q.alone() && len(q.loop.observers) == 0 {
		return 0
	}
	return uint64(min(q.opts.SnapshotBytes/4, q.loop.snapshotBytes))
}

// snapshotDone drops the log that a finished snapshot covers. A failed snapshot is retried after more log is written; until then
// the log is merely longer.
func (q *Quorum) snapshotDone(r snapshotResult) error {
	l := &q.loop
	l.snapshotting = false
	if r.err != nil {
		q.log.Error("could not write a snapshot of the cluster metadata", zap.Error(r.err))
		return nil //nolint:nilerr // the node can go on without it
	}
	if r.at.index <= l.storage.snap.index {
		return nil // the leader sent a newer one meanwhile
	}
	q.log.Debug("wrote a snapshot of the cluster metadata", zap.Uint64("index", r.at.index), zap.Int64("bytes", r.bytes),
		zap.Duration("took", r.took))
	l.snapshotBytes = r.bytes
	l.storage.compact(r.at, q.keepBytes())
	q.snapshotForNewMembers()
	if err := l.wal.roll(&appended{hard: l.hard}); err != nil {
		return err
	}
	if err := l.wal.removeBefore(r.at.index); err != nil {
		return err
	}
	return removeSnapshotsBefore(q.opts.FS, q.opts.Dir, r.at)
}
