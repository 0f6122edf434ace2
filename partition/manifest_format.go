package partition

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

const manifestVersion = 1

// manifest is the content of manifest.tmp; manifestKeeper says what it is for. Every statement may be weaker than the truth, so an old
// manifest stays right while the log only grows.
type manifest struct {
	Version int `json:"version"`
	// The log holds the offsets from Start to End, and they are synced.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// DeletedBelow is Partition.DeletedBelow. Releases before 0.5.0 ignore it.
	DeletedBelow int64 `json:"deleted_below,omitempty"`
	// GapsBelow is Partition.GapsBelow.
	GapsBelow int64 `json:"gaps_below"`
	// Epochs are the leader epochs that begin below End. Below EpochsFrom they have not been compared with the batches yet.
	Epochs     []epoch.Entry `json:"epochs,omitempty"`
	EpochsFrom int64         `json:"epochs_from"`
	// Segments lists those whose loss the offsets would not reveal in time: those that may have gaps or have aborted transactions.
	Segments []listedSegment `json:"segments,omitempty"`
	// Empty lists the segments of which compaction has left nothing. Their loss would be no damage.
	Empty []listedSegment `json:"empty,omitempty"`
	// Damage holds the first offset and the end of each hole.
	Damage [][2]int64 `json:"damage,omitempty"`
	// Damaged lists the compacted segments among them as they were before, or as a partial repair has left them.
	Damaged []listedSegment `json:"damaged,omitempty"`
	// Swap has the segments that are being replaced, which the other lists leave out.
	Swap listedSwap `json:"swap,omitzero"`
	// Tier repeats the name of the mark of a tiered log, in case that file is lost. Start is the local start then.
	Tier string `json:"tier,omitempty"`
	// Erased says which erased records have left the segments (partition.P16). Releases before 0.6.0 ignore it.
	Erased listedErasure `json:"erased,omitzero"`
}

type listedSegment struct {
	Base       int64    `json:"base"`
	End        int64    `json:"end"`
	Size       int64    `json:"size"`
	AbortedSum uint32   `json:"txnindex,omitempty"`
	Samples    []sample `json:"samples,omitempty"`
	GapsBelow  int64    `json:"gaps_below,omitempty"` // only in Damaged
}

func (l listedSegment) overlaps(other listedSegment) bool {
	return l.Base < other.End && other.Base < l.End
}

func (l listedSegment) describes(s *segment.Segment) bool {
	return s.Base() == l.Base && s.Size() == l.Size
}

// listedSwap is the manifest's entry for offsets whose segments are being replaced. A crash leaves all the old ones or all the new ones.
// Anything else shows a loss, which would otherwise pass for the work of compaction.
type listedSwap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Old and New leave out empty segments.
	Old []listedSegment `json:"old"`
	New []listedSegment `json:"new"`
}

func (m *manifest) summary() seglog.Summary {
	s := seglog.Summary{Start: m.Start, End: m.End, GapsBelow: m.GapsBelow, Listed: int64(len(m.Segments))}
	if s.Listed > 0 {
		s.ListedEnd = m.Segments[s.Listed-1].End
	}
	return s
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksumLine(sum uint32) []byte { return fmt.Appendf(nil, "\n%08x\n", sum) }

// encodeChecked returns a line of JSON and a line with its checksum.
func encodeChecked(v any) []byte {
	body, _ := json.Marshal(v) // numbers and bytes cannot fail
	return append(body, checksumLine(crc32.Checksum(body, castagnoli))...)
}

func decodeChecked(text []byte, v any) (intact bool) {
	body, _, _ := bytes.Cut(text, []byte("\n"))
	return bytes.Equal(text[len(body):], checksumLine(crc32.Checksum(body, castagnoli))) && json.Unmarshal(body, v) == nil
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

// listDamaged keeps the earlier entries for the offsets of the damaged segments. An operator may put a copy in the place of such a segment:
// the same file then ends the damage although it has gaps, and an earlier version is refused. A compacted segment without an entry, as after a
// partial repair, is listed as it is. That entry has no GapsBelow, so no file can end its damage.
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
