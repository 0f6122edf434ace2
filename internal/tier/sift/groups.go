package sift

import (
	"cmp"
	"slices"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// source is a measured object.
type source struct {
	*manifest.Object
	// remains estimates its size after the sift. changed is set if it has something that must go.
	remains int64
	changed bool
	// temporary is set if it keeps a tombstone or a marker, for which it will be rewritten again.
	temporary bool
}

// group is a run of neighbors that are rewritten together.
type group []source

func (g group) sizes() (before, after int64) {
	for _, s := range g {
		before += s.DataBytes
		after += s.remains
	}
	return before, after
}

func (g group) deadRatio() float64 {
	before, after := g.sizes()
	return float64(before-after) / float64(max(before, 1))
}

// groups returns what has to be rewritten, the worst dead ratio first. Neighbors are merged up to objectBytes.
// Objects that are final are not merged with a later one that will be rewritten again.
func groups(sources []source, objectBytes int64, cfg *config.Topic) (out []group) {
	for len(sources) > 0 {
		n, size, temporary := 1, sources[0].remains, sources[0].temporary
		oldest := sources[0]
		for ; n < len(sources) && sources[n].Base == sources[n-1].End; n++ {
			next := sources[n]
			if next.remains > 0 && size > 0 && (size+next.remains > objectBytes || next.temporary && !temporary) {
				break
			}
			if size == 0 {
				oldest = next
			} else if postpones(next, oldest, cfg) {
				break
			}
			size, temporary = size+next.remains, temporary || next.temporary
		}
		out = appendWorthwhile(out, sources[:n])
		sources = sources[n:]
	}
	lists.SortStableFunc(out, func(a, b group) int { return cmp.Compare(b.deadRatio(), a.deadRatio()) })
	return out
}

// postpones reports whether a merge with next would keep an older object past its retention. The periods are fixed, as in class.
// An object of which nothing remains still passes on the time of its last write, by which records without timestamps expire.
func postpones(next, older source, cfg *config.Topic) bool {
	if !cfg.CleanupDelete || cfg.Retention < 0 {
		return false
	}
	period := max(1, cfg.Retention.Milliseconds()/retentionShares)
	return next.remains > 0 && next.Newest()/period > older.Newest()/period || older.MaxTime < 0 && next.Written/period > older.Written/period
}

// appendWorthwhile leaves out an object that need not change and is larger than all the others together. So a merge at
// least doubles it, and frequent small sifts write a byte only a logarithmic number of times (sift.F3).
func appendWorthwhile(out []group, g group) []group {
	if len(g) == 0 || len(g) == 1 && !g[0].changed {
		return out
	}
	_, total := g.sizes()
	i := slices.IndexFunc(g, func(s source) bool { return !s.changed && 2*s.remains > total })
	if i < 0 {
		return append(out, g)
	}
	return appendWorthwhile(appendWorthwhile(out, g[:i]), g[i+1:])
}
