package partition

import (
	"iter"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Compaction keeps a segment's name. So a file 0.log that differs from the manifest may have lost its end, or be an earlier version from a
// backup. Only the first can be repaired, because the second may hold deleted keys. The manifest tells them apart by a few batches that the
// earlier versions did not have at those positions.

// sample identifies the batch at a position of a segment.
type sample struct {
	Pos int64  `json:"pos"`
	CRC uint32 `json:"crc"`
	// Incomplete is set if samples between this one and the next are lacking. A file that ends there may be an earlier version.
	Incomplete bool `json:"incomplete,omitempty"`
}

// samples has those of the segments that compaction or a repair has rewritten, in the order of their positions.
type samples map[*segment.Segment][]sample

// maxSamples bounds those of one segment. Only a rewrite that leaves all sampled batches in place increases their number.
const maxSamples = 32

// addSamplesLocked follows a swap. It also forgets the segments that have left the log.
func (k *manifestKeeper) addSamplesLocked(more samples) {
	if k.samples == nil {
		k.samples = more
		return
	}
	maps.DeleteFunc(k.samples, func(s *segment.Segment, _ []sample) bool { return s.Retired() })
	maps.Copy(k.samples, more)
}

// dropSamplesLocked is for a segment that is truncated, and may get other batches at the sampled positions.
func (k *manifestKeeper) dropSamplesLocked(s *segment.Segment) { delete(k.samples, s) }

// takeSamples compares each replacement with the log's segment of its name.
func (k *manifestKeeper) takeSamples(replacements []*segment.Segment) samples {
	taken := samples{}
	for _, s := range replacements {
		if old := k.log.From(s.Base())[0]; old.Base() == s.Base() {
			k.mu.Lock()
			earlier := k.samples[old]
			k.mu.Unlock()
			taken[s] = sampleChange(old, s, earlier)
		}
	}
	return taken
}

// sampleChange returns the first batch that differs from the old segment, after the earlier samples that still hold. If there are
// none, the first batch that shows an earlier compaction stands in for them. A failed read costs samples, but never gives a wrong one.
func sampleChange(old, new *segment.Segment, earlier []sample) (taken []sample) {
	same := new.Unchanged()
	taken = sampleUnchanged(new, earlier)
	nextOld, stop := iter.Pull(func(yield func(segment.Found) bool) { _ = old.Headers(same.Bytes, yield) })
	defer stop()
	due := new.Base() + same.Records
	_ = new.Headers(same.Bytes, func(f segment.Found) bool {
		was, _ := nextOld()
		due += int64(f.Header.Count)
		switch n := len(taken); {
		case was != f || (len(earlier)+n == 0 && due <= f.Header.LastOffset()):
			taken = append(taken, sample{Pos: f.Pos, CRC: f.Header.CRC})
		case n < len(earlier) && earlier[n].Pos == f.Pos && earlier[n].CRC == f.Header.CRC:
			taken = append(taken, earlier[n])
		}
		return was == f
	})
	if len(taken) > maxSamples {
		taken[0].Incomplete = true
		taken = slices.Delete(taken, 1, 2)
	}
	return taken
}

// sampleUnchanged is sampleChange for the batches that the writer of a replacement knows to be unchanged. It reads only the samples.
func sampleUnchanged(s *segment.Segment, earlier []sample) (taken []sample) {
	same := s.Unchanged()
	if len(earlier) == 0 && same.GaplessBytes < same.Bytes {
		_ = s.Headers(same.GaplessBytes, func(f segment.Found) bool {
			taken = append(taken, sample{Pos: f.Pos, CRC: f.Header.CRC})
			return false
		})
	}
	for _, at := range earlier {
		if at.Pos >= same.Bytes || !at.holdsFor(s) {
			break
		}
		taken = append(taken, at)
	}
	return taken
}

// samplesAfterRepair keeps the samples of a segment that is again what it was before its damage. The caller holds changing.
func (k *manifestKeeper) samplesAfterRepair(repaired []*segment.Segment, gapsBelow int64) samples {
	taken := samples{}
	for _, s := range repaired {
		if i := slices.IndexFunc(k.compacted, func(l listedSegment) bool { return l.identifies(s) }); i >= 0 {
			taken[s] = k.compacted[i].Samples
		} else if s.Base() < gapsBelow && s.Size() > 0 {
			taken[s] = sampleEnds(s)
		}
	}
	return taken
}

// sampleEnds returns the first and the last batch of a segment from which earlier files of its name may differ anywhere.
func sampleEnds(s *segment.Segment) (taken []sample) {
	_ = s.Headers(0, func(f segment.Found) bool {
		taken = append(taken, sample{Pos: f.Pos, CRC: f.Header.CRC, Incomplete: true})
		return false
	})
	var last sample
	if s.Last(func(h record.Header) { last = sample{Pos: s.Size() - h.Size(), CRC: h.CRC} }) == nil && last.Pos > 0 && last.holdsFor(s) {
		taken = append(taken, last)
	}
	return taken
}

// identifies is describes with a look at the sampled batches.
func (l listedSegment) identifies(s *segment.Segment) bool {
	return l.describes(s) && !slices.ContainsFunc(l.Samples, func(at sample) bool { return !at.holdsFor(s) })
}

func (at sample) holdsFor(s *segment.Segment) bool {
	return hasHeader(s, at.Pos, func(h record.Header) bool { return h.CRC == at.CRC })
}

// adoptSamples takes the manifest's samples of the segments that are whole. m may be nil.
func (k *manifestKeeper) adoptSamples(m *manifest) {
	if m == nil {
		return
	}
	found := samples{}
	swapped, _ := m.Swap.outcome(k.log)
	for _, listed := range append(m.compacted(), swapped...) {
		if s := k.log.From(listed.Base)[0]; len(listed.Samples) > 0 && listed.describes(s) {
			found[s] = listed.Samples
		}
	}
	if len(found) > 0 {
		k.samples = found
	}
}
