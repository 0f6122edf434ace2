package partition

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// A backup that is copied into a folder which is not empty leaves old and new files. Say that the old segment 0 has k=old at offset 40, and
// that the tombstone of k at 150 has since gone from every replica. Then k is back, and no repair can make the log right. So Open refuses such
// a segment, unless the newer one that replaced it has survived too.

var errMixed = errors.New("files of a backup were copied over newer ones, which can bring deleted keys back: stop the node, " +
	"move its log directory aside, and start it empty if other nodes have all its data; otherwise restore the backup into an empty " +
	"directory, which undoes the later writes and deletions that no other replica has")

// foreignSegment is errMixed with the easier remedy for a single file.
func foreignSegment(s *segment.Segment) error {
	return fmt.Errorf("%s is not the segment that this log had. If only this file was copied in, stop the node, move the file away, "+
		"and put back the one that it replaced if you have it. If not, %w", s.LogPath(), errMixed)
}

// overlapping returns the segments that begin within a listed one. The files must confirm the manifest: the listed segment has its
// size, and another one begins at its end.
func (m *manifest) overlapping(log *localLog) (found []*segment.Segment) {
	for _, listed := range slices.Concat(m.Segments, m.Empty, m.Damaged) {
		if listed.describes(log.From(listed.Base)[0]) && listed.sealedIn(log) {
			found = append(found, listed.segmentsWithin(log)...)
		}
	}
	return found
}

// segmentsWithin returns the other segments that begin among its offsets.
func (l listedSegment) segmentsWithin(log *localLog) (found []*segment.Segment) {
	for _, s := range log.From(l.Base) {
		if s.Base() >= l.End {
			break
		}
		if s.Base() > l.Base {
			found = append(found, s)
		}
	}
	return found
}

func (l listedSegment) sealedIn(log *localLog) bool { return log.From(l.End)[0].Base() == l.End }

// refuseOlderSegments fails if a compacted segment is an earlier version than the listed one. Of a healthy one it reads one header.
func (m *manifest) refuseOlderSegments(log *localLog) error {
	for _, listed := range m.compacted() {
		s := log.From(listed.Base)[0]
		// Open creates an empty first segment in the place of a lost one.
		foreign := func(within *segment.Segment) bool { return within != log.Segments()[0] || listed.hasOffsetsOf(within) }
		if !listed.describes(s) || !listed.sealedIn(log) {
			within := listed.segmentsWithin(log)
			if i := slices.IndexFunc(within, foreign); i >= 0 {
				return foreignSegment(within[i])
			}
		}
		if s.Base() != listed.Base {
			continue
		}
		if err := listed.refuseOtherBatches(s); err != nil {
			return err
		}
	}
	return nil
}

func (l listedSegment) hasOffsetsOf(s *segment.Segment) bool {
	return hasHeader(s, 0, func(h record.Header) bool { return h.BaseOffset < l.End })
}

// refuseOtherBatches fails if the file has a batch that the listed version had not, or if it ends between two batches where
// samples are lacking. Only intact batches count, so damage stays damage.
func (l listedSegment) refuseOtherBatches(s *segment.Segment) error {
	fits := s.Size() <= l.Size || hasHeader(s, l.Size, func(h record.Header) bool { return h.BaseOffset >= l.End })
	unproven := false
	for _, at := range slices.Backward(l.Samples) {
		if at.Pos < s.Size() { // Those before it come from earlier rewrites.
			fits, unproven = fits && at.holdsFor(s), at.Incomplete && s.Size() < l.Size
			break
		}
	}
	if fits && !unproven {
		return nil
	}
	x := segment.Expect{GapsBelow: math.MaxInt64, Size: -1}
	_, err := s.NewChecker().Run(nil, x, segment.Visitor{Batch: func(b record.Batch, pos int64) error {
		end := pos + int64(len(b))
		displaced := func(at sample) bool { return (pos < at.Pos && at.Pos < end) || (pos == at.Pos && b.CRC() != at.CRC) }
		switch {
		case b.BaseOffset() >= l.End:
		case end > l.Size || slices.ContainsFunc(l.Samples, displaced):
			return foreignSegment(s)
		case unproven && end == s.Size():
			return fmt.Errorf("%w. If you are sure that nothing was copied, the file was cut short: stop the node and add a byte to it "+
				"with truncate -s +1, so that it counts as damaged and keeps its records", foreignSegment(s))
		}
		return nil
	}})
	return err
}

func hasHeader(s *segment.Segment, pos int64, want func(record.Header) bool) (ok bool) {
	_ = s.Headers(pos, func(f segment.Found) bool { // the caller reads the whole file after an error
		ok = want(f.Header)
		return false
	})
	return ok
}

// refuseNewerSegments fails if the log is compacted further than the manifest allows, and a newer summary explains that. A crash can
// leave such a summary as well, but only before the segments change.
func (m *manifest) refuseNewerSegments(log *localLog, names []string) error {
	gapsBelow := m.GapsBelow
	for _, name := range names {
		if s, ok := seglog.ParseSummary(name); ok {
			gapsBelow = max(gapsBelow, s.GapsBelow)
		}
	}
	if gapsBelow == m.GapsBelow {
		return nil
	}
	isNew := func(h segment.Hole) bool {
		return h.To > m.Start && !slices.ContainsFunc(m.Damage, func(d [2]int64) bool { return d[0] < h.To && h.From < d[1] })
	}
	refuseThinned := func(b record.Batch, _ int64) error {
		if b.BaseOffset() >= max(m.End, m.GapsBelow) && int64(b.Count()) < b.NextOffset()-b.BaseOffset() {
			return errMixed
		}
		return nil
	}
	for segs := log.From(m.GapsBelow); len(segs) > 1 && segs[0].Base() < gapsBelow; segs = segs[1:] {
		if segs[1].Provisional() { // A power failure may have cost the segment its end.
			break
		}
		checker := segs[0].NewChecker()
		x := segment.Expect{Start: m.Start, GapsBelow: m.GapsBelow, End: segs[1].Base(), Size: segs[0].Size()}
		if _, err := checker.Run(nil, x, segment.Visitor{Batch: refuseThinned}); err != nil {
			return err
		}
		if slices.ContainsFunc(checker.Holes(), isNew) {
			return errMixed
		}
	}
	return nil
}
