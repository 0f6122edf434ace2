package partition

import (
	"iter"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/partition/segment"
)

// Compaction keeps a segment's name, so a short file may be an earlier version as well as one that has lost its end. Only the second
// can be repaired. The manifest tells them apart by a few batches that the earlier versions did not have at those positions.

// sample identifies the batch at a position of a segment.
type sample struct {
	Pos int64  `json:"pos"`
	CRC uint32 `json:"crc"`
}

// samples has those of the segments that compaction has rewritten, in the order of their positions.
type samples map[*segment.Segment][]sample

// keptSamples is how many samples of earlier rewrites stay. Those at the lowest positions also cover a partial copy.
const keptSamples = 2

// add takes over more samples, and forgets the segments that have left the log.
func (s samples) add(more samples) samples {
	if s == nil {
		return more
	}
	maps.DeleteFunc(s, func(seg *segment.Segment, _ []sample) bool { return seg.Retired() })
	maps.Copy(s, more)
	return s
}

// takeSamples compares each replacement with the log's segment of its name.
func (p *Partition) takeSamples(replacements []*segment.Segment) samples {
	taken := samples{}
	for _, s := range replacements {
		if old := p.log.From(s.Base())[0]; old.Base() == s.Base() {
			p.mu.Lock()
			earlier := p.mu.samples[old]
			p.mu.Unlock()
			taken[s] = sampleChange(old, s, earlier[:min(len(earlier), keptSamples)])
		}
	}
	return taken
}

// sampleChange returns the first batch that differs from the old segment, after the earlier samples that still hold. If there are
// none, the first batch that shows an earlier compaction stands in for them. Any batch is a true sample, so a failed read does no harm.
func sampleChange(old, new *segment.Segment, earlier []sample) (taken []sample) {
	nextOld, stop := iter.Pull(func(yield func(segment.Found) bool) { _ = old.Headers(0, yield) })
	defer stop()
	due := new.Base()
	_ = new.Headers(0, func(f segment.Found) bool {
		was, _ := nextOld()
		here := sample{f.Pos, f.Header.CRC}
		due += int64(f.Header.Count)
		if was != f || slices.Contains(earlier, here) || len(earlier)+len(taken) == 0 && due <= f.Header.LastOffset() {
			taken = append(taken, here)
		}
		return was == f
	})
	return taken
}

// adoptSamples takes the manifest's samples of the segments that are whole. m may be nil.
func (p opener) adoptSamples(m *manifest) {
	if m == nil {
		return
	}
	found := samples{}
	for _, listed := range m.Segments {
		if s := p.log.From(listed.Base)[0]; len(listed.Samples) > 0 && listed.describes(s) {
			found[s] = listed.Samples
		}
	}
	if len(found) > 0 {
		p.mu.samples = found
	}
}
