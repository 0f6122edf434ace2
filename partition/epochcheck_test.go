package partition

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

// A full disk keeps the manifest from following the epoch file. A follower uses the epochs before any scrub has run.
func TestEpochsThatTheManifestLacksAreComparedWithTheLogAtOpen(t *testing.T) {
	source := history(t)
	epochs := func(b *bench) (all []int32) {
		for offset := range b.part.LogEndOffset() {
			all = append(all, b.part.EpochAt(offset))
		}
		return all
	}
	for name, edit := range map[string]func(string) string{
		"unreadable":  func(string) string { return "0\n3\n0 0\n" },
		"wrong epoch": func(s string) string { return strings.Replace(s, "\n2 ", "\n3 ", 1) },
	} {
		for _, old := range [][]byte{encodeChecked(&manifest{Version: manifestVersion}), nil} {
			b := source.twin(true)
			b.editFile(manifestInTests, func([]byte) []byte { return old })
			b.editFile(filepath.Join(dir, epochFile), func(data []byte) []byte { return []byte(edit(string(data))) })
			b.open(true)
			require.Equal(t, epochs(source), epochs(b), name)
			require.Empty(t, b.scrub().damage, name)
		}
	}
}

func TestAnUnreadableEpochFileDoesNotMakeTheLastBatchDamaged(t *testing.T) {
	b := newBench(t)
	for offset, e := range []int32{3, 4} {
		_, err := b.part.AppendAsFollower(batchOf(t, record.Options{BaseOffset: int64(offset), LeaderEpoch: e}, "v"), 4)
		require.NoError(t, err)
	}
	require.NoError(t, b.part.Flush())
	b.editFile(manifestInTests, func([]byte) []byte { return encodeChecked(b.part.manifest.describeLocked(1)) })
	b.editFile(filepath.Join(dir, epochFile), func([]byte) []byte { return []byte("unreadable") })
	b = b.twinOfStopped()
	b.open(false)
	require.Empty(t, b.part.Damage())
	require.EqualValues(t, 4, b.part.EpochAt(1))
}

// Old logs under new metadata have epochs that fall. Their batches are intact.
func TestALeaderEpochBelowThatOfTheLogMakesNoBatchDamaged(t *testing.T) {
	b := newBench(t)
	for offset := range int64(3) {
		b.copyBatch(offset, 5)
	}
	b.restart()
	require.NoError(t, b.part.BecomeLeader(0))
	b.produce("x")
	b.produce("y")
	require.Empty(t, b.scrub().damage)
	require.Empty(t, b.scrub().damage, "the first scrub has confirmed the epochs")
}

// epochInAHole is a log whose epoch 3 begins at offset 1, in the segment that a backup ends in.
type epochInAHole struct{ source, backup *bench }

func newEpochInAHole(t *testing.T) (h epochInAHole) {
	h.source = newBench(t, func(c *config.Topic) { c.SegmentBytes = 250 })
	for offset := range int64(6) {
		batch := batchOf(t, record.Options{BaseOffset: offset, LeaderEpoch: 3 * int32(min(offset, 1))}, "v")
		_, err := h.source.part.AppendAsFollower(batch, 3)
		require.NoError(t, err)
		h.source.part.SetHighWatermark(offset + 1)
		if offset == 0 {
			h.backup = h.source.twin(true)
		}
	}
	return h
}

// open puts the backup's first segment back, and perhaps its epochs.
func (h epochInAHole) open(t *testing.T, clean, oldEpochs bool) *bench {
	b, paths := h.source.twin(clean), []string{h.source.part.Segments()[0].LogPath()}
	if oldEpochs {
		paths = append(paths, manifestInTests, b.part.log.path(epochFile))
	}
	for _, path := range paths {
		old, err := vfs.ReadFile(h.backup.mem, path)
		require.NoError(t, err)
		b.editFile(path, func([]byte) []byte { return old })
	}
	b.open(clean)
	require.Len(t, b.scrub().damage, 1)
	return b
}

func TestARepairAcceptsAnEpochThatOutdatedFilesDoNotKnow(t *testing.T) {
	h := newEpochInAHole(t)
	for _, clean := range []bool{true, false} {
		b := h.open(t, clean, true)
		b.restart()
		b.repairFrom(h.source)
		b.equals(h.source)
	}
}

func TestOnlyEpochsThatAHoleMayHideAreAdopted(t *testing.T) {
	h := newEpochInAHole(t)
	for name, c := range map[string]struct {
		oldEpochs bool
		tiered    []epoch.Entry
		want      []int32
	}{
		"the next batch's": {true, []epoch.Entry{{Epoch: 3, Start: 1}}, []int32{0, 3, 3, 3}},
		"an earlier one":   {true, []epoch.Entry{{Epoch: 2, Start: 1}, {Epoch: 3, Start: 2}}, []int32{0, 2, 3, 3}},
		"a later one":      {true, []epoch.Entry{{Epoch: 4, Start: 1}}, []int32{0, 0, 0, 3}},
		"before the hole":  {true, []epoch.Entry{{Epoch: 2, Start: 0}}, []int32{0, 0, 0, 3}},
		"known epochs":     {false, []epoch.Entry{{Epoch: 2, Start: 1}, {Epoch: 4, Start: 2}}, []int32{0, 3, 3, 3}},
	} {
		b := h.open(t, true, c.oldEpochs)
		b.part.AdoptEpochs(c.tiered)
		b.restart()
		require.Equal(t, c.want, []int32{b.part.EpochAt(0), b.part.EpochAt(1), b.part.EpochAt(2), b.part.EpochAt(3)}, name)
	}
}
