package rebuild

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
)

// found parses "base-end:claim.sequence". A piece that compaction has split off ends with a tilde.
func found(text string) Found {
	f := Found{Object: manifest.Object{FooterBytes: 10}}
	fmt.Sscanf(text, "%d-%d:%d.%d", &f.Base, &f.End, &f.Claim, &f.Sequence)
	if !strings.HasSuffix(text, "~") {
		f.SnapshotBytes = 10
	}
	return f
}

// The tests of package sift rebuild what real passes leave.
func TestWhichObjectsAreChosen(t *testing.T) {
	compacted := &object.Lineage{Claim: 1, End: 20, CleanUpTo: 20, Clean: []object.Extent{{ID: found("0-10:1.3").ID, End: 10}}}
	for name, c := range map[string]struct {
		objects, want string
		ofLast        *object.Lineage
		unexplained   int
	}{
		"merged":                    {objects: "0-10:1.1 10-20:1.2 0-20:1.3", want: "0-20:1.3"},
		"interrupted pass":          {objects: "0-10:1.1 10-20:1.2 0-12:1.3~", want: "0-10:1.1 10-20:1.2"},
		"abandoned pass":            {objects: "0-10:1.1 0-12:1.3~ 12-20:1.4 10-20:1.5", want: "0-10:1.1 10-20:1.5"},
		"deposed leader":            {objects: "0-10:1.1 10-30:1.2 10-20:2.1", want: "0-10:1.1 10-20:2.1", unexplained: 1},
		"deposed before a pass":     {objects: "10-30:1.2 0-10:2.1", ofLast: &object.Lineage{Claim: 2, End: 10}, want: "0-10:2.1", unexplained: 1},
		"lost in the middle":        {objects: "0-10:1.1 20-30:1.3", want: "0-10:1.1 10-20:hole 20-30:1.3"},
		"lost at the start":         {objects: "10-20:1.2", ofLast: &object.Lineage{Claim: 1, LogStart: 4}, want: "4-10:hole 10-20:1.2"},
		"lost at the end":           {objects: "0-10:1.3", ofLast: &object.Lineage{Claim: 1, End: 20}, want: "0-10:1.3 10-20:hole"},
		"expired but not deleted":   {objects: "0-10:1.1 20-30:1.3", ofLast: &object.Lineage{Claim: 1, LogStart: 20}, want: "20-30:1.3"},
		"expired without a lineage": {objects: "10-20:1.2", want: "10-20:1.2"},
		"its tombstones are gone":   {objects: "0-10:1.1 10-20:1.4", ofLast: compacted, want: "0-10:hole 10-20:1.4", unexplained: 1},
	} {
		in := Input{Base: manifest.Absent(model.PartitionID{}), Listing: Listing{}}
		for text := range strings.FieldsSeq(c.objects) {
			f := found(text)
			in.Found, in.Listing[f.ID] = append(in.Found, f), f.Size()
		}
		in.Found[len(in.Found)-1].Lineage = c.ofLast
		r := Rebuild(in)
		require.NoError(t, r.Check(), name)
		for seed := range uint64(20) { // The footers are read in parallel.
			rand.New(rand.NewPCG(seed, 0)).Shuffle(len(in.Found), func(i, j int) { in.Found[i], in.Found[j] = in.Found[j], in.Found[i] })
			require.Equal(t, r, Rebuild(in), name)
		}
		var got []string
		for _, o := range r.Objects {
			what := fmt.Sprint(o.Claim, ".", o.Sequence)
			if o.Flags&manifest.Placeholder != 0 {
				what = "hole"
			}
			got = append(got, fmt.Sprint(o.Base, "-", o.End, ":", what))
		}
		require.Equal(t, c.want, strings.Join(got, " "), name)
		require.Len(t, r.Unexplained, c.unexplained, name)
	}
}

// DataEnd tells an erasure that the first object has no value below its base, which holds only for the objects that the pass has seen.
func TestDataEndIsKeptOnlyWithTheObjectsThatItDescribes(t *testing.T) {
	for objects, want := range map[string]int64{"1-10:1.2": 10, "1-10:1.2 10-20:1.3": 10, "1-10:1.3": 0} {
		in := Input{Base: manifest.Absent(model.PartitionID{}), Listing: Listing{}}
		in.Base.StartAt(1, 0)
		require.NoError(t, in.Base.Append(found("1-10:1.2").Object, nil))
		in.Base.Compaction = cleanUpTo(in.Base.Compaction, 10, 0)
		in.Base.Compaction.DataEnd = 10
		for text := range strings.FieldsSeq(objects) {
			f := found(text)
			in.Found, in.Listing[f.ID] = append(in.Found, f), f.Size()
		}
		c := Rebuild(in).Compaction
		require.Equal(t, want, c.DataEnd, objects)
		require.Zero(t, cleanUpTo(c, 20, 0).DataEnd, "a later pass")
	}
}
