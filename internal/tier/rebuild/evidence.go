package rebuild

import (
	"cmp"
	"slices"
	"sort"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
)

// evidence is what the base and the lineages say of the manifests that the partition has had.
type evidence struct {
	manifest *manifest.Manifest
	// base lists all objects of Input.Base as Clean. witness is the newest lineage that lists any, and newest is the newest of all.
	base, witness, newest object.Lineage
	// ends has the lowest end of the tier that is known under each claim.
	ends map[uint32]int64
}

// compareLineages orders by age. Within a claim the bounds only rise, and each replacement adds a higher name.
func compareLineages(a, b *object.Lineage) int {
	if order := cmp.Or(cmp.Compare(a.Claim, b.Claim), cmp.Compare(a.CleanUpTo, b.CleanUpTo), cmp.Compare(a.End, b.End)); order != 0 {
		return order
	}
	return cmp.Compare(highestSerial(a.Clean), highestSerial(b.Clean))
}

func highestSerial(extents []object.Extent) (serial uint64) {
	for _, x := range extents {
		serial = max(serial, x.Serial())
	}
	return serial
}

func gather(in Input) *evidence {
	e := &evidence{base: *object.LineageOf(in.Base, in.Base.End), ends: map[uint32]int64{in.Base.Claim.Number: in.Base.End}}
	e.manifest, e.newest = in.Base, e.base
	e.base.Clean = object.Extents(in.Base, in.Base.End)
	for _, f := range in.Found {
		l := f.Lineage
		if l == nil {
			continue
		}
		if end, known := e.ends[l.Claim]; !known || l.End < end {
			e.ends[l.Claim] = l.End
		}
		if compareLineages(l, &e.newest) > 0 {
			e.newest = *l
		}
		if len(l.Clean) > 0 && compareLineages(l, &e.witness) > 0 {
			e.witness = *l
		}
	}
	return e
}

// replaced reports whether a manifest had another object in the place of o, and o cannot have followed that (manifest.M4).
func (e *evidence) replaced(o *manifest.Object) bool {
	for _, l := range []*object.Lineage{&e.base, &e.witness} { // rebuild.RB1
		if _, live := e.manifest.Find(o.ID); live && l.Claim < e.base.Claim { // A rebuild since then may have chosen it.
			continue
		}
		i := sort.Search(len(l.Clean), func(i int) bool { return l.Clean[i].End > o.Base })
		for ; i < len(l.Clean) && l.Clean[i].Base < o.End; i++ {
			if live := l.Clean[i]; live.ID != o.ID && (o.Serial() < live.Serial() || o.Claim < l.Claim) {
				return true
			}
		}
	}
	return false
}

// deposed reports whether a later leader has continued the tier without o. uploads are sorted by their ends.
func (e *evidence) deposed(o *manifest.Object, uploads []*Found) bool {
	if _, live := e.manifest.Find(o.ID); live {
		return false
	}
	for claim, end := range e.ends {
		if o.Claim < claim && o.End > end {
			return true
		}
	}
	// A snapshot shows that an upload has ended there, which it cannot do within a live object.
	i := sort.Search(len(uploads), func(i int) bool { return uploads[i].End > o.Base })
	for ; i < len(uploads) && uploads[i].End < o.End; i++ {
		if uploads[i].Claim > o.Claim {
			return true
		}
	}
	return false
}

// candidates returns the objects that may be live, sorted by base offset.
func (e *evidence) candidates(in Input) (all []*Found) {
	for _, o := range in.Base.Objects {
		if in.Listing.Has(&o) {
			all = append(all, &Found{Object: o})
		}
	}
	for i := range in.Found {
		if _, live := in.Base.Find(in.Found[i].ID); !live {
			all = append(all, &in.Found[i])
		}
	}
	uploads := slices.DeleteFunc(slices.Clone(all), func(f *Found) bool { return f.SnapshotBytes == 0 || f.Lineage != nil })
	lists.SortFunc(uploads, func(a, b *Found) int { return cmp.Compare(a.End, b.End) })
	all = slices.DeleteFunc(all, func(f *Found) bool { return f.Damaged || e.replaced(&f.Object) || e.deposed(&f.Object, uploads) })
	lists.SortFunc(all, func(a, b *Found) int { return a.Compare(b.ID) })
	return all
}
