package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/segment"
)

// Damage is a range of offsets that this replica should hold and cannot read. The rest of the log works. The damage ends when it
// is repaired, or when the log start or a truncation passes it.
type Damage struct {
	// From is the first offset and To the exclusive end.
	From, To int64
	// File is the path of the segment's log, and Cause says what is wrong with it.
	File, Cause string
	// Unreadable is set if the disk has failed to deliver the records, which may still be intact. See Partition.ReadableAgain.
	Unreadable bool
}

// DamageError is the error of a read that has reached damage. It is a CORRUPT_MESSAGE. That ends most consumers, so the broker
// answers KAFKA_STORAGE_ERROR instead while another replica may still have the records.
type DamageError struct{ Damage }

// Error names the offsets, the file and the cause.
func (e *DamageError) Error() string {
	return fmt.Sprintf("offsets %d to %d are damaged in %s: %s", e.From, e.To-1, e.File, e.Cause)
}

// Unwrap returns the error code.
func (e *DamageError) Unwrap() error { return kerr.CorruptMessage }

// RefusedError means that batches from another replica cannot be right. It is a CORRUPT_MESSAGE. The other replica should Check
// the offsets from Offset to End.
type RefusedError struct {
	// Offset is the first offset that was not accepted, and End is above it.
	Offset, End int64
	// Gap is set if the only objection is that the offsets from Offset to End are missing.
	Gap   bool
	Cause error
}

// Error names the offset and the cause.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("the other replica's records at offset %d are refused: %v", e.Offset, e.Cause)
}

// Unwrap returns the error code and the cause.
func (e *RefusedError) Unwrap() []error { return []error{kerr.CorruptMessage, e.Cause} }

// ScrubCursor is the position of a scrub in one log. The zero value begins at the log start. It stays valid whatever happens to
// the log, and holds no file open. Each pass needs a new one.
type ScrubCursor struct {
	// Offset is how far the log has been checked. A cursor that is made from a saved Offset resumes at the start of that segment.
	Offset int64
	pass   *scrubPass
}

// ScrubResult is what one step of a scrub has done.
type ScrubResult struct {
	// Bytes is how much of the log was read.
	Bytes int64
	// Rebuilt counts the segments whose indexes or leader epochs were wrong and have been rebuilt from the log.
	Rebuilt int
	// Done is set when the step has reached the end of the log.
	Done bool
}

// RepairSource returns what ReadVerified(from, to, ...) returns on another replica whose log agrees with this one below to. Each
// call may ask a different replica. A *DamageError that covers from means that no replica has those offsets: they stay damaged,
// and the repair goes on behind them. Any other error ends the repair.
type RepairSource func(ctx context.Context, from, to int64) (batches []byte, next int64, err error)

// RepairOptions configures Repair.
type RepairOptions struct {
	Source RepairSource
	// AcceptGaps accepts that the source lacks offsets although this log had them all and its topic is not compacted. That is right
	// only if the topic was compacted once, so it is the last resort when every replica shows the gap.
	AcceptGaps bool
	// Room, if set, returns an error unless so many more bytes may be written. A large hole is then repaired segment by segment, and
	// what is done stays when the room runs out.
	Room func(bytes int64) error
	// Pace, if set, may delay or refuse each write of n bytes.
	Pace func(ctx context.Context, n int) error
}

// Damage returns the known damage between local start and log end, in offset order. It takes no lock, and costs two atomic loads for
// a healthy log.
func (p *Partition) Damage() (list []Damage) { return p.holes.all() }

// GapsBelow returns the highest offset at which a gap in this log may end. A later gap is damage. It is the end of what compaction
// may have touched, here or on the replica that the records came from. In a log that another program has written it is the end of
// those records, until a whole scrub has shown where their gaps are.
func (p *Partition) GapsBelow() int64 { return p.holes.gapsBelow() }

// LimitGaps makes AppendAsFollower refuse a gap that ends above an offset. Only the caller can know how far the other replica may
// be compacted, so every gap is accepted until the first call.
func (p *Partition) LimitGaps(below int64) { p.holes.setGapLimit(below) }

// ReadableAgain reports whether the disk delivers the records of Unreadable damage now. Repair then needs no other replica.
func (p *Partition) ReadableAgain(d Damage) bool {
	s := p.log.From(d.From)[0]
	h, ok := unreadableAt(s, d.From)
	return ok && s.ReadableAgain(h)
}

// unreadableAt returns the Unreadable hole that includes an offset.
func unreadableAt(s *segment.Segment, offset int64) (h segment.Hole, ok bool) {
	for _, h := range s.Holes() {
		if h.Unreadable && h.From <= offset && offset < h.To {
			return h, true
		}
	}
	return h, false
}

// markLost takes the error of a read. If a file is missing, it turns the segments whose log files have been removed into holes, and reports
// whether there were any. The rest of the log stays online, and a repair can bring those records back.
func (p *Partition) markLost(cause error) (marked bool) {
	if !errors.Is(cause, fs.ErrNotExist) {
		return false
	}
	// Under these locks no segment is being renamed, so a missing file is really lost.
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Err() != nil {
		return false
	}
	for _, s := range p.log.Segments() {
		x, _ := p.holes.expect(s)
		if _, err := p.log.fs().Stat(s.LogPath()); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := s.MarkLost(x.End); err != nil { // The whole folder is gone.
			return false
		}
		p.log.markDirtyLocked()
		marked = true
		p.asOwner.HolesChanged(s)
		if s != p.log.Active() || s.Size() == 0 {
			continue
		}
		if err := p.rollLocked(p.LogEndOffset()); err != nil { // Appends go on in a new segment, behind the hole.
			return false
		}
	}
	return marked
}

// segmentOwner is the log as its segments see it. They call it in the middle of any read, so it takes no lock.
type segmentOwner struct {
	holes    *holeTracker
	manifest *manifestKeeper
	upkeep   *upkeep
	// damaged is Options.Damaged.
	damaged func()
}

// Expect implements segment.Owner.
func (o *segmentOwner) Expect(s *segment.Segment) (x segment.Expect, ok bool) {
	return o.holes.expect(s)
}

// HolesChanged implements segment.Owner. The manifest has to list a new hole, or after a restart it could pass for a gap.
func (o *segmentOwner) HolesChanged(*segment.Segment) {
	o.holes.noteFound()
	o.manifest.markDue()
	if o.holes.isOpening() { // The caller of Open looks for itself.
		return
	}
	o.upkeep.wake()
	if o.damaged != nil && o.holes.any() {
		o.damaged()
	}
}

// IndexSuspect implements segment.Owner.
func (o *segmentOwner) IndexSuspect(*segment.Segment) {
	o.upkeep.markIndexesDue()
	if !o.holes.isOpening() {
		o.upkeep.wake()
	}
}

// CleanableBelow returns the offset up to which a damaged log may be compacted. ok is false if the log has no damage.
func (p *Partition) CleanableBelow() (offset int64, ok bool, err error) {
	list := p.Damage()
	if len(list) == 0 {
		return 0, false, nil
	}
	offset, err = p.history.settledBelow(list[0])
	return min(offset, p.log.From(list[0].From)[0].Base()), true, err
}
