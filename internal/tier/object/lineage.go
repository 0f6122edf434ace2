package object

import (
	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// Lineage is what a footer repeats of the manifest that its writer had. If the manifest is lost, it tells the live objects
// from those that had been replaced or never became live.
type Lineage struct {
	Claim                               uint32
	LogStart, End, WholeFrom, CleanUpTo int64
	// Clean lists the live objects that begin below CleanUpTo. Their predecessors may have values whose tombstones this
	// object lacks. It is empty in an object that extends the tier, because that one has all its tombstones.
	Clean []Extent
}

// Extent is the name and the range of an object.
type Extent struct {
	manifest.ID
	End int64
}

// LineageOf returns the lineage of a new object that begins at base.
func LineageOf(m *manifest.Manifest, base int64) *Lineage {
	l := &Lineage{Claim: m.Claim.Number, LogStart: m.LogStart, End: m.End, WholeFrom: m.WholeFrom, CleanUpTo: m.Compaction.CleanUpTo}
	if base < m.End {
		l.Clean = Extents(m, l.CleanUpTo)
	}
	return l
}

// Extents returns the live objects that begin below an offset, without placeholders.
func Extents(m *manifest.Manifest, below int64) (extents []Extent) {
	for i := 0; i < len(m.Objects) && m.Objects[i].Base < below; i++ {
		if o := &m.Objects[i]; !o.IsPlaceholder() {
			extents = append(extents, Extent{o.ID, o.End})
		}
	}
	return extents
}

func (f *Footer) lineageLayout(c *flex.Codec) {
	if c.Reading() {
		f.Lineage = &Lineage{}
	}
	l := f.Lineage
	manifest.Uint32(c, &l.Claim)
	c.Int64(&l.LogStart)
	c.Int64(&l.End)
	c.Int64(&l.WholeFrom)
	c.Int64(&l.CleanUpTo)
	flex.Array(c, &l.Clean, func(c *flex.Codec, e *Extent) {
		manifest.IDLayout(c, &e.ID)
		c.Int64(&e.End)
	})
}
