package partition

import (
	"errors"
	"io/fs"
	"math"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Without a manifest, lost first segments would look like retention, and the other replicas would delete their copies. So the
// manifest's offsets are also kept in a seglog.Summary. It changes whenever the manifest does, and partition.P8 holds for both. The log start
// checkpoint cannot serve, because it is written only after a deletion.

// manifestFrom returns what is still known of a lost manifest. The epochs must have been read from their file.
func (p opener) manifestFrom(s seglog.Summary) *manifest {
	return &manifest{
		Version: manifestVersion, Start: s.Start, End: s.End, GapsBelow: s.GapsBelow,
		Epochs: p.epochs.below(s.End), EpochsFrom: math.MaxInt64, Damage: p.suspectGaps(s),
	}
}

// distrustTxnIndexes has the transaction indexes rebuilt whose checksums were in a lost manifest.
func (p opener) distrustTxnIndexes(summary seglog.Summary) {
	const wrongSum = 1 // 0 would fit a lost file
	for segs := p.log.Segments(); len(segs) > 0 && segs[0].Base() < summary.ListedEnd; segs = segs[1:] {
		segs[0].ExpectAbortedSum(wrongSum)
		_, _ = segs[0].HasAborted() // This makes the index suspect. After another error, the next reader does.
	}
}

// suspectGaps returns nothing if the log has as many segments as its summary counts. Otherwise one is lost, and among compacted
// segments nothing shows where. So it returns the last offset before each segment, which makes a hole of every gap there.
func (p opener) suspectGaps(summary seglog.Summary) (suspects [][2]int64) {
	var found int64
	for _, s := range p.log.From(summary.Start) {
		if s.Base() < summary.ListedEnd && s.Size() > 0 {
			found++
		}
		if s.Base() > summary.Start && s.Base() <= summary.GapsBelow {
			suspects = append(suspects, [2]int64{s.Base() - 1, s.Base()})
		}
	}
	if found >= summary.Listed { // mutant: uncounted-segments
		return nil
	}
	return suspects
}

func (m *manifest) summary() seglog.Summary {
	s := seglog.Summary{Start: m.Start, End: m.End, GapsBelow: m.GapsBelow, Listed: int64(len(m.Segments))}
	if s.Listed > 0 {
		s.ListedEnd = m.Segments[s.Listed-1].End
	}
	return s
}

// lostTails stands in for the sizes in a lost manifest. Among the segments that end at or below an offset, it finds those whose indexes
// name an offset that they no longer reach. If the indexes of a log with a summary are gone too, any gap at their end counts.
func (p opener) lostTails(below int64) (lost []segment.Hole) {
	for segs := p.log.Segments(); len(segs) > 1 && segs[1].Base() <= below && !segs[1].Provisional(); segs = segs[1:] {
		offset, ok := segs[0].LostTail()
		if offset < 0 && p.manifest.summary != "" {
			_, err := p.log.fs().Stat(segs[0].Path(segment.TimeSuffix))
			offset, ok = segs[1].Base()-1, errors.Is(err, fs.ErrNotExist)
		}
		if ok && offset < segs[1].Base() {
			lost = append(lost, segment.Hole{From: offset, To: offset + 1})
		}
	}
	return lost
}
