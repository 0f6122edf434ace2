package partition

import (
	"slices"

	"github.com/kbroker/kbroker/partition/segment"
)

// listedSwap is the manifest's entry for offsets whose segments are being replaced. A crash leaves all the old ones or all the new ones.
// Anything else shows a loss, which would otherwise pass for the work of compaction.
type listedSwap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Old and New leave out empty segments.
	Old []listedSegment `json:"old"`
	New []listedSegment `json:"new"`
}

// listSwap takes the segments of a swap that ends at an offset out of the other lists. earlier has the samples of the old ones.
func (m *manifest) listSwap(s *swap, end int64, earlier samples) {
	replaced := listedSegment{Base: s.old[0].Base(), End: end}
	for _, list := range []*[]listedSegment{&m.Segments, &m.Empty, &m.Damaged} {
		*list = slices.DeleteFunc(*list, replaced.overlaps)
	}
	if end > m.End { // A power failure may cut the old ones short.
		return
	}
	m.Swap = listedSwap{From: min(replaced.Base, s.new[0].Base()), To: end}
	m.Swap.Old, m.Swap.New = listFiles(s.old, end, earlier), listFiles(s.new, end, s.samples)
}

func listFiles(segs []*segment.Segment, end int64, sampled samples) (list []listedSegment) {
	for _, s := range slices.Backward(segs) {
		if s.Size() > 0 {
			list = append(list, listedSegment{Base: s.Base(), End: end, Size: s.Size(), Samples: sampled[s]})
		}
		end = s.Base()
	}
	slices.Reverse(list)
	return list
}

// outcome returns the list that the log's files agree with. ok is false if there is none.
func (w *listedSwap) outcome(log *localLog) (list []listedSegment, ok bool) {
	var found []*segment.Segment
	for segs := log.From(w.From); len(segs) > 0 && segs[0].Base() < w.To; segs = segs[1:] {
		if s := segs[0]; s.Base() >= w.From && s.Size() > 0 {
			found = append(found, s)
		}
	}
	for _, list := range [][]listedSegment{w.New, w.Old} {
		if slices.EqualFunc(list, found, listedSegment.identifies) {
			return list, true
		}
	}
	return nil, false
}
