package partition

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
)

// editor is a log together with the authority for what is removed from it (authority.go). Its methods only describe changes for commit. They
// are in the files of those changes, and the methods of Partition in this file pass a call on to them.
type editor struct {
	*Partition
	by removal.Authority
}

// By returns the log with an authority for Truncate, TruncateFullyAndStartAt, RestartAt, SetLogStartOffset, Retain, CutFirstSegment,
// LeaveTier and Replace. Committed records that it does not cover stay in the log, or are set aside (Options.SetAside).
func (p *Partition) By(a removal.Authority) editor { return editor{p, a} }

// unstated is for a call that names no authority. A broker's log, which can set records aside, then has none. A program that opens a
// log for itself is its operator.
func (p *Partition) unstated() editor {
	if p.setAside != nil {
		return p.By(removal.None())
	}
	return p.By(removal.Operator("a program's call"))
}

// Truncate removes everything from an offset on, durably, and forgets what the producers did there. All bounds become at
// most the new end. A caller that has saved a higher RecoveryPoint must save it again before the next append.
func (p *Partition) Truncate(to int64) error { return p.unstated().Truncate(to) }

// TruncateFullyAndStartAt drops the whole log and starts over at an offset.
func (p *Partition) TruncateFullyAndStartAt(offset int64) error {
	return p.unstated().TruncateFullyAndStartAt(offset)
}

// RestartAt durably drops the whole log and starts over at a StartPoint.
func (p *Partition) RestartAt(start StartPoint) error { return p.unstated().RestartAt(start) }

// SetLogStartOffset moves the log start up, to at most the high watermark, and drops the segments that lie below it whole.
// An offset below the log start changes nothing. The move itself becomes durable with the next log start checkpoint.
func (p *Partition) SetLogStartOffset(to int64) error { return p.unstated().SetLogStartOffset(to) }

// Retain deletes whole segments below the high watermark by retention.ms and retention.bytes, and returns the bytes freed.
// Unless cleanup.policy includes delete, it deletes only segments below the log start. If all records have expired, an
// empty segment remains at the log end. While the oldest records are only in tiered storage, the log start stays.
func (p *Partition) Retain(now time.Time) (freed int64, err error) {
	return p.unstated().Retain(now)
}

// CutFirstSegment frees the part of the first segment that lies below the log start, or that retention.ms and
// retention.bytes allow to delete. It does nothing unless the rest of that segment fits into room bytes. It returns the
// bytes freed. The caller must keep the cleaner away, and a Flush should follow.
func (p *Partition) CutFirstSegment(now time.Time, room int64) (freed int64, err error) {
	return p.unstated().CutFirstSegment(now, room)
}

// LeaveTier gives up the offsets that are only in the tier, and removes the mark. The disk keeps all that it has, so the
// caller must see to it that no replica which ends below FetchFloor goes on with this log.
func (p *Partition) LeaveTier() error { return p.unstated().LeaveTier() }

// Replace durably swaps old segments for cleaned ones; see seglog.Log.Replace. seglog.ErrChanged means that the log was
// truncated or lost some of old, and nothing was changed. seglog.ErrInterrupted takes the partition offline. The next Open
// then completes the swap. A *DamageError means that there is damage in or before old.
func (p *Partition) Replace(generation uint64, old, new []*segment.Segment) error {
	return p.unstated().Replace(generation, old, new)
}

// Files is the handle for other files that the caller keeps in the log's folder (partition.P13).
func (p editor) Files() *vfs.Revocable { return p.log.fs() }
