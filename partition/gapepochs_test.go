package partition

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestEpochsOfAGapAreSavedBeforeTheBatchBehindIt(t *testing.T) {
	b := newBench(t)
	source := []epoch.Entry{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 3}, {Epoch: 4, Start: 5}, {Epoch: 5, Start: 20}}
	follow := func(offset int64, e int32) error {
		batch := batchOf(t, record.Options{BaseOffset: offset}, "v")
		batch.SetLeaderEpoch(e)
		_, err := b.part.By(removal.None()).AppendCopied(batch, 5, source)
		return err
	}
	require.NoError(t, follow(0, 1))
	var full string
	b.faulty().SetSerialHook(func(call faultfs.Call) error {
		if full != "" && call.Op == faultfs.OpWrite && strings.Contains(call.Path, full) {
			return syscall.ENOSPC
		}
		return nil
	})
	for _, full = range []string{epochFile, ".log"} {
		require.ErrorIs(t, follow(9, 4), syscall.ENOSPC)
		require.EqualValues(t, 1, b.part.LogEndOffset())
		require.EqualValues(t, 1, b.part.LatestEpoch())
	}

	full = ""
	require.NoError(t, follow(9, 4))
	b.crash()
	require.Equal(t, source[:3], b.part.EpochsBelow(100))
}
