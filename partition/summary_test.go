package partition

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/partition/seglog"
)

var (
	manifestInTests = filepath.Join(dir, seglog.ManifestFile)

	harmsToManifest = map[string]func(*bench){
		"removed": func(b *bench) { b.remove(manifestInTests) },
		"flipped": func(b *bench) { b.flip(manifestInTests, 20, 1) },
	}
)

func TestASegmentThatIsLostTogetherWithTheManifest(t *testing.T) {
	source := history(t)
	for name, harm := range harmsToManifest {
		for _, s := range source.part.Segments() {
			b := source.twin(true)
			b.remove(filesOf(s)...)
			harm(b)
			b.open(true)
			b.outlives(func() {
				require.Zero(t, b.part.LogStartOffset(), name)
				require.Equal(t, source.part.LogEndOffset(), b.part.LogEndOffset(), name)
				require.Len(t, b.scrub().damage, 1, name)
			})
			b.repairFrom(source)
			b.equals(source)
		}
	}
}

func TestALostFirstSegmentStaysDamageWhereGapsAreLegitimate(t *testing.T) {
	source := history(t)
	b := source.twin(true)
	require.NoError(t, seglog.DropPlan(b.mem, dir))
	b.open(true)
	require.NoError(t, b.part.Close())
	b.remove(append(filesOf(source.part.Segments()[0]), manifestInTests)...)
	for _, clean := range []bool{true, false} {
		b = b.twinOfStopped()
		b.open(clean)
		require.Equal(t, b.part.LogEndOffset(), b.part.GapsBelow())
		require.Zero(t, b.part.LogStartOffset())
		require.Len(t, b.part.Damage(), 1)
	}
}

// The checkpoints are older than the deletion in each case.
func TestADeletionIsNoDamageWithoutTheManifest(t *testing.T) {
	source := history(t)
	middle := source.part.Segments()[2].Base()
	for name, change := range map[string]func(*Partition) error{
		"start":    func(p *Partition) error { return p.SetLogStartOffset(middle) },
		"end":      func(p *Partition) error { return p.Truncate(middle) },
		"all":      func(p *Partition) error { return p.TruncateFullyAndStartAt(p.LogEndOffset() + 10) },
		"no start": func(p *Partition) error { return p.TruncateFullyAndStartAt(0) },
	} {
		for _, lostBefore := range []bool{true, false} {
			b := source.twin(true)
			if lostBefore {
				b.remove(manifestInTests)
			}
			b.open(true)
			require.NoError(t, change(b.part), name)
			disk := b.mem.CrashClone(1, 0)
			require.NoError(t, disk.RemoveAll(manifestInTests))
			o := b.options(false)
			o.FS, o.LogStartOffset = disk, 0
			after := b.twinOfStopped()
			var err error
			after.part, err = Open(t.Context(), o)
			require.NoError(t, err, name)
			require.Empty(t, after.scrub().damage, name)
			require.Equal(t, b.part.LogStartOffset(), after.part.LogStartOffset(), name)
			require.Equal(t, b.part.LogEndOffset(), after.part.LogEndOffset(), name)
		}
	}
}

func TestALostMiddleSegmentIsDamageWhereGapsAreLegitimate(t *testing.T) {
	source := history(t)
	for name, harm := range harmsToManifest {
		for _, lost := range source.part.Segments()[1:3] {
			b := source.twin(true)
			require.NoError(t, seglog.DropPlan(b.mem, dir))
			b.open(true)
			require.NoError(t, b.part.Close())
			harm(b)
			whole := b.twinOfStopped()
			whole.open(true)
			require.Equal(t, whole.part.LogEndOffset(), whole.part.GapsBelow())
			require.Empty(t, whole.part.Damage(), name)

			b.remove(filesOf(lost)...)
			b.open(true)
			b.outlives(func() {
				require.Len(t, b.part.Damage(), 1, name)
				require.Equal(t, lost.Base(), b.part.Damage()[0].From, name)
			})
			b.repairFrom(source)
			b.equals(source)
		}
	}
}
