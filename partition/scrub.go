package partition

import (
	"errors"

	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// scrubPass is the state of a scrub between two steps. Ordinary reads compare no checksum, and Open reads only the end of the log. So without
// a scrub, a flipped bit at offset 50 might be found only after the other replicas have lost that record too.
type scrubPass struct {
	p *Partition
	// goal is the log end when the pass began, and edits its localLog.editCount at that time. fromStart is set if it began at the log start.
	goal      int64
	edits     uint32
	fromStart bool
	// These sum up the batches so far. next is the offset after the last one, and lastGap the end of the last gap.
	next, lastGap int64
	epochs        epoch.Cache
	epochsDiffer  bool
	// These belong to the segment in progress.
	s       *segment.Segment
	checker *segment.Checker
	indexes *segment.IndexCheck
}

// errNewHole ends a check that has met damage which the segment does not know yet. Segment.Examine then records all its holes at once.
var errNewHole = errors.New("a new hole")

func stopAtNewHole(_ segment.Hole, known bool) error {
	if known {
		return nil
	}
	return errNewHole
}

// Scrub verifies about maxBytes of the log from the cursor on, and advances the cursor. It reads from the disk, past the page cache.
// Damage is recorded as a read would record it; that step reads the whole segment. Wrong indexes and leader epochs are rebuilt. A
// pass ends at the offset that was the log end when it began, and the next pass needs a new cursor.
func (p *Partition) Scrub(c *ScrubCursor, maxBytes int64) (res ScrubResult, err error) {
	if err := p.Err(); err != nil {
		return res, err
	}
	if c.pass == nil || c.pass.p != p {
		o := p.Offsets()
		c.pass = &scrubPass{p: p, goal: o.LogEnd, edits: p.log.editCount(), next: p.FirstSegmentBase()}
		c.pass.fromStart = c.Offset <= p.LocalStart()
	}
	for ; !res.Done && res.Bytes < max(1, maxBytes); res.Bytes = max(res.Bytes, 1) {
		err := c.pass.step(c, maxBytes-res.Bytes, &res)
		if err == nil {
			continue
		}
		s := c.pass.s
		c.pass.s, c.pass.fromStart = nil, false // The segment is begun again.
		if errors.Is(err, seglog.ErrChanged) || s.Retired() {
			break
		}
		if lostFile := p.markLost(err); !lostFile {
			return res, p.log.ioFailed(err)
		}
		break
	}
	if res.Done {
		res.Rebuilt, err = c.pass.finish()
		c.pass = nil
	}
	n, rebuildErr := p.rebuildIndexes()
	res.Rebuilt += n
	return res, errors.Join(err, rebuildErr)
}

// step verifies a part of one segment.
func (w *scrubPass) step(c *ScrubCursor, maxBytes int64, res *ScrubResult) (err error) {
	p := w.p
	if w.s == nil {
		w.s = p.log.From(max(c.Offset, p.LocalStart()))[0]
		w.checker = w.s.NewChecker()
		if w.indexes, err = w.s.NewIndexCheck(); err != nil {
			return err
		}
	}
	x, ok := p.holes.expect(w.s)
	if !ok {
		return seglog.ErrChanged
	}
	sealed := w.s != p.log.Active() && x.End > w.s.Base() && p.log.From(x.End)[0].Base() == x.End
	p.withEpochs()(&x)
	// The page cache may still have a good copy of bytes that are bad on the disk.
	f, err := w.s.OpenUncached()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // It was only read.
	buf, release := borrowScanBuffer(w.s.Size())
	defer release()
	from, generation := w.checker.Pos(), p.Generation()
	done, err := w.checker.Run(f, x, segment.Visitor{
		Buf:   buf[:0:min(int64(cap(buf)), max(tinyLog, maxBytes))],
		Batch: w.batch, Hole: stopAtNewHole,
		More: func() bool { return w.checker.Pos()-from < maxBytes },
	})
	res.Bytes += w.checker.Pos() - from
	switch {
	case !w.checker.Valid():
		return seglog.ErrChanged
	case errors.Is(err, errNewHole):
		res.Bytes += w.s.Size()
		w.fromStart, done, err = false, true, w.s.Examine(f, p.withEpochs())
		if p.Generation() != generation { // A truncation has kept the hole from being recorded.
			return seglog.ErrChanged
		}
	case done && len(w.s.Holes()) == 0 && w.indexes.Wrong(w.checker.Pos()): // With a hole, the indexes may know more than the batches.
		w.s.SuspectIndex()
	}
	if err != nil {
		return err
	}
	w.epochsDiffer = w.epochsDiffer || w.checker.EpochsDiffer
	c.Offset = w.checker.Next()
	base := w.s.Base()
	if done {
		c.Offset, w.s = x.End, nil
	}
	p.Unverified().remove(offsetRange{base, c.Offset})
	res.Done = (done && !sealed) || (c.Offset >= w.goal && (done || !sealed))
	return nil
}

func (w *scrubPass) batch(b record.Batch, pos int64) error {
	w.indexes.Add(b, pos)
	if b.BaseOffset() > w.next {
		w.lastGap = b.BaseOffset()
	}
	w.next = b.NextOffset()
	if b.Count() == 0 { // Reads look for such batches only below GapsBelow, once a topic is no longer compacted.
		w.lastGap = w.next
	}
	w.epochs.Assign(b.LeaderEpoch(), b.BaseOffset())
	return nil
}

// finish uses what a pass over the whole log has proved: where its gaps end, and which epochs its batches have. rebuilt is 1 if
// the epochs on record were wrong.
func (w *scrubPass) finish() (rebuilt int, err error) {
	p := w.p
	p.changing.Lock()
	defer p.changing.Unlock()
	defer p.manifest.update()
	p.mu.Lock()
	defer p.mu.Unlock()
	// A pass that has skipped a part, or that a change has overtaken, proves nothing about the log as it is now. Say that it saw no gap below
	// 500, and that compaction has removed offset 100 since. If gaps were no longer allowed there, that one would become a hole.
	if !w.fromStart || w.edits != p.log.editCount() || p.holes.any() || p.Err() != nil {
		return 0, nil
	}
	if w.next < w.goal {
		w.lastGap = w.goal
	}
	// Say that a log from Apache Kafka allows gaps below 1000, and that its last gap ends at 300. From now on, a gap above 300 is damage.
	fewerGaps := w.lastGap < p.GapsBelow() && p.GapsBelow() > p.LocalStart()
	if fewerGaps || p.epochs.doubtedBelow() > p.LocalStart() || p.kept.any() {
		p.manifest.markDue()
	}
	if p.GapsBelow() <= p.LogEndOffset() { // Otherwise it shows that the copy of a compacted log is unfinished.
		p.holes.setGapsBelow(min(w.lastGap, p.GapsBelow()))
	}
	// Say that epoch 5 is on record from 110, and that the batches have epoch 4 up to 149. They agree among themselves, or one of them would be
	// a hole. So the record is wrong, and a follower would truncate by it. The points have the same epochs, and go too.
	if _, some := w.epochs.First(); w.epochsDiffer && some {
		if err := p.points.discardLocked(everywhere); err != nil {
			return 0, p.log.ioFailed(err)
		}
		p.epochs.adoptScrubbed(w.epochs, w.next)
		rebuilt = 1
		p.manifest.markDue()
	}
	p.epochs.endDoubt()
	if err := p.epochs.scrubFile(p.RecoveryPoint()); err != nil {
		return rebuilt, p.log.ioFailed(err)
	}
	return rebuilt, nil
}
