package partition

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/segment"
)

// onFaultyDisk opens a copy of a log on a disk whose reads of one file fail while *failing is set, until the file is replaced.
func (b *bench) onFaultyDisk(path string, failing *bool) *bench {
	twin := b.twin(true)
	disk := faultfs.New(twin.mem, 1)
	disk.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpRename && c.NewPath == path {
			*failing = false
		}
		return nil
	})
	disk.SetReadHook(func(c faultfs.Call) error {
		if *failing && c.Path == path {
			return syscall.EIO
		}
		return nil
	})
	twin.fs = disk
	twin.open(true)
	twin.part.SetHighWatermark(b.part.HighWatermark())
	return twin
}

func TestOneFailedReadChangesNothing(t *testing.T) {
	source := history(t)
	want := source.answers()
	for nth := 1; nth < 40; nth++ {
		b := source.twin(true)
		disk := faultfs.New(b.mem, 1)
		b.fs = disk
		b.open(true)
		b.part.SetHighWatermark(source.part.HighWatermark())
		rule := disk.Add(faultfs.Rule{Ops: faultfs.OpRead, Nth: nth * 7, Count: 1})
		require.Equal(t, want, b.answers())
		require.Empty(t, b.scrub().damage)
		require.Equal(t, 1, rule.Fired())
	}
}

func TestUnreadableRecordsAreRepaired(t *testing.T) {
	source := history(t)
	want := source.answers()
	nothing := RepairOptions{Source: func(_ context.Context, from, to int64) ([]byte, int64, error) {
		return nil, 0, &DamageError{Damage{From: from, To: to}}
	}}
	for _, s := range source.part.Segments() {
		for _, recovers := range []bool{false, true} {
			failing := false
			b := source.onFaultyDisk(s.LogPath(), &failing)
			failing = true
			damage := b.scrub().damage
			require.Len(t, damage, 1)
			require.True(t, damage[0].Unreadable)
			require.False(t, b.part.ReadableAgain(damage[0]))
			b.givesNoWrongAnswer(want)
			require.ErrorAs(t, b.part.Repair(t.Context(), damage[0], nothing), new(*DamageError))
			if recovers {
				failing = false
				require.True(t, b.part.ReadableAgain(damage[0]))
				require.NoError(t, b.part.Repair(t.Context(), damage[0], nothing))
			} else {
				b.repairFrom(source)
			}
			require.Equal(t, want, b.answers())
		}
	}
}

func TestUnreadableIndexesAreRebuilt(t *testing.T) {
	source := history(t)
	want := source.answers()
	for _, s := range source.part.Segments()[:3] {
		for _, path := range filesOf(s) {
			if strings.HasSuffix(path, segment.LogSuffix) {
				continue
			}
			failing := false
			b := source.onFaultyDisk(path, &failing)
			failing = true
			require.Equal(t, want, b.answers(), path)
			require.Empty(t, b.scrub().damage, path)
		}
	}
}

func TestRecoveryDoesNotCutOffWhatItCannotRead(t *testing.T) {
	source := history(t)
	_, err := source.part.AppendMarker(model.Marker{ProducerID: 7}, 4)
	require.NoError(t, err)
	crashed := source.mem.CrashClone(1, 100)
	disk := faultfs.New(crashed, 1)
	disk.Add(faultfs.Rule{Ops: faultfs.OpRead, Path: source.part.log.Active().LogPath()})
	o := Options{FS: disk, Dir: dir, Config: source.part.Config(), Files: segment.NewCache(100)}
	_, err = Open(t.Context(), o)
	require.ErrorIs(t, err, segment.ErrUnreadable)

	o.FS = crashed
	p, err := Open(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, source.part.LogEndOffset(), p.LogEndOffset())
	require.NoError(t, p.Close())
}
