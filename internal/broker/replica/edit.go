package replica

import (
	"context"

	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/partition"
)

// Move is a set of changes of a log. Host.Moved decides who hears of each.
type Move uint16

const (
	// Committed means that the high watermark or the last stable offset has moved.
	Committed Move = 1 << iota
	// Synced means that a sync has ended.
	Synced
	// Rolled means that a new segment was begun.
	Rolled
	// Truncated means that records were cut off the end, so that their offsets will be used again.
	Truncated
	// Start means that the log start has moved.
	Start
	// Segments means that the disk has lost or gained segments.
	Segments
	// Deleted means that somebody has asked for the records below the log start to be deleted.
	Deleted
	// Maintained means that the log store has applied retention, or has ended a move to another directory.
	Maintained
	// StartConfirmed means that the log start is no longer in doubt (logstart.go).
	StartConfirmed
)

// Any reports whether the sets have a change in common.
func (m Move) Any(of Move) bool { return m&of != 0 }

// seenByReaders are the changes that a waiting fetch cannot count in bytes. Without a new read, an idle follower would keep records
// that are deleted, and a consumer would wait at an offset that is gone.
const seenByReaders = Truncated | Start | Maintained | StartConfirmed

// bounds is the part of a log that Edit compares.
type bounds struct {
	generation        uint64
	start, localStart int64
	segments          int
}

func boundsOf(log *partition.Partition) bounds {
	return bounds{log.Generation(), log.LogStartOffset(), log.LocalStart(), len(log.Segments())}
}

func (after bounds) since(before bounds) (m Move) {
	if after.generation != before.generation {
		m |= Truncated
	}
	if after.start != before.start {
		m |= Start
	}
	if after.localStart != before.localStart || after.segments != before.segments {
		m |= Segments
	}
	return m
}

// Edit lets a writer change the log in another way than by an append. It compares the log before and after, so the writer does not
// choose who hears of it. A change that fails halfway is announced too.
func (r *Replica) Edit(w Writer, epoch int32, change func(*partition.Partition) error) (moved Move, err error) {
	err = r.IfAdmitted(w, epoch, func() error {
		log := r.Log()
		before := boundsOf(log)
		err := change(log)
		moved = boundsOf(log).since(before)
		return err
	})
	r.Stored.HandleError(err)
	// A deletion counts if it has failed after it moved the start, and also if it has succeeded where retention had got first.
	if (w == Deleter || w == Mirror) && (err == nil || moved.Any(Start)) {
		moved |= Deleted | Start
	}
	r.Announce(moved)
	return moved, err
}

// EditAlone is for a change of the log's tier, which no writer may meet half done. It may alter any bound.
func (r *Replica) EditAlone(change func(*partition.Partition)) {
	r.role.Lock()
	log := r.Log()
	change(log)
	r.role.Unlock()
	r.Stored.HandleError(log.Err())
	r.Announce(Start | Segments)
}

// Announce passes on a change that was made without the role's lock, by a job of the log that may take long. Call it without locks.
func (r *Replica) Announce(m Move) {
	r.host.Moved(m)
	if m.Any(seenByReaders) {
		r.WakeReaders()
	}
}

// RunTruncation implements replication.LogOwner.
func (r *Replica) RunTruncation(fn func() error) error { return r.runJob(logstore.Truncation, fn) }

// RunTrim implements replication.LogOwner.
func (r *Replica) RunTrim(fn func() error) error { return r.runJob(logstore.Trim, fn) }

// runJob runs a change of the log that is too short to be canceled.
func (r *Replica) runJob(kind logstore.Kind, fn func() error) error {
	return r.Stored.Do(context.Background(), kind, func(context.Context) error { return fn() })
}
