package partition

import (
	"context"
	"slices"

	"github.com/kbroker/kbroker/partition/segment"
)

// An operator may put a copy in the place of a damaged segment. So the manifest goes on saying what a compacted segment was before
// its damage: the same file ends the damage although it has gaps, and an earlier version is refused.

// compacted returns the entries of the segments that may have gaps, each with the GapsBelow under which it was last whole.
func (m *manifest) compacted() []listedSegment {
	found := slices.Clone(m.Damaged)
	for _, listed := range slices.Concat(m.Segments, m.Empty) {
		if listed.Base < m.GapsBelow || len(listed.Samples) > 0 {
			listed.GapsBelow = m.GapsBelow
			found = append(found, listed)
		}
	}
	return found
}

// listDamaged sets Damaged to the earlier entries for the offsets of the damaged segments. A compacted one that has none, as after a
// partial repair, is listed as it is. Its entry has no GapsBelow, so no file can end its damage.
func (m *manifest) listDamaged(damaged, earlier []listedSegment) {
	for _, listed := range earlier {
		if slices.ContainsFunc(damaged, listed.overlaps) {
			m.Damaged = append(m.Damaged, listed)
		}
	}
	for _, listed := range damaged {
		if listed.Base < min(listed.End, m.GapsBelow) && listed.End <= m.End && !slices.ContainsFunc(m.Damaged, listed.overlaps) {
			m.Damaged = append(m.Damaged, listed)
		}
	}
}

// stillLost returns the known damage without the gaps that segments of the right size have always had. Empty ranges remain in
// their place, so that Open still examines those segments for bad bytes.
func (m *manifest) stillLost(log *localLog) (lost []segment.Hole) {
	for _, d := range m.Damage {
		lost = append(lost, segment.Hole{From: d[0], To: d[1]})
	}
	for _, listed := range m.Damaged {
		if !listed.describes(log.From(listed.Base)[0]) {
			continue
		}
		for i, h := range lost {
			if from, to := max(h.From, listed.Base), min(h.To, listed.End, listed.GapsBelow); from < to {
				lost[i].To = from
				lost = append(lost, segment.Hole{From: to, To: h.To})
			}
		}
	}
	return lost
}

// adoptPutBack finds batches where the manifest has damage. Indexes and producers were derived without them, so it corrects those
// as a repair does. The manifest changes only afterwards, so a crash repeats this.
func (p opener) adoptPutBack(ctx context.Context) error {
	var last *segment.Segment
	for _, d := range p.checks.opening.knownDamage {
		for _, s := range p.log.From(d[0]) {
			if s.Base() >= d[1] {
				break
			}
			found, ok, err := s.Find(d[0])
			if ok && found.Header.BaseOffset < d[1] && s != last {
				last, err = s, p.deriveAgain(ctx, s)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (p opener) deriveAgain(ctx context.Context, s *segment.Segment) error {
	producers, err := p.history.producersAt(s.Base())
	if err != nil {
		return err
	}
	x, _ := p.holes.expect(s) // nothing else changes the log yet
	r := repair{p: p.Partition, want: offsetRange{s.Base(), x.End}, end: x.End, generation: p.Generation(), producers: producers}
	return r.correctFrom(ctx, s.Base())
}
