package partition

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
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
	b.editFile(manifestInTests, func([]byte) []byte { return encodeChecked(b.part.describeLocked(1)) })
	b.editFile(filepath.Join(dir, epochFile), func([]byte) []byte { return []byte("unreadable") })
	b = b.twinOfStopped()
	b.open(false)
	require.Empty(t, b.part.Damage())
	require.EqualValues(t, 4, b.part.EpochAt(1))
}

func TestARepairAcceptsAnEpochThatOutdatedFilesDoNotKnow(t *testing.T) {
	source := newBench(t, func(c *config.Topic) { c.SegmentBytes = 250 })
	var backup *bench
	for offset := range int64(6) {
		batch := batchOf(t, record.Options{BaseOffset: offset, LeaderEpoch: int32(min(offset, 1))}, "v")
		_, err := source.part.AppendAsFollower(batch, 1)
		require.NoError(t, err)
		source.part.SetHighWatermark(offset + 1)
		if offset == 0 {
			backup = source.twin(true)
		}
	}
	for _, clean := range []bool{true, false} {
		b := source.twin(clean)
		for _, path := range []string{manifestInTests, b.part.epochPath(), source.part.Segments()[0].LogPath()} {
			old, err := vfs.ReadFile(backup.mem, path)
			require.NoError(t, err)
			b.editFile(path, func([]byte) []byte { return old })
		}
		b.open(clean)
		require.Len(t, b.scrub().damage, 1)
		b.restart()
		b.repairFrom(source)
		b.equals(source)
	}
}
