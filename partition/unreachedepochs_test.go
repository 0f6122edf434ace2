package partition

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

func (b *bench) copyBatch(offset int64, leaderEpoch int32) {
	b.Helper()
	_, err := b.part.AppendAsFollower(batchOf(b, record.Options{BaseOffset: offset, LeaderEpoch: leaderEpoch}, "v"), leaderEpoch)
	require.NoError(b, err)
}

// formerIdleLeader has offset 0 in epoch 0. It has led in epoch 1 without writing anything, and was restarted.
func formerIdleLeader(t *testing.T) *bench {
	b := newBench(t)
	b.copyBatch(0, 0)
	require.NoError(t, b.part.BecomeLeader(1))
	b.restart()
	return b
}

func TestAnEpochWithoutRecordsDoesNotClaimALaterBatch(t *testing.T) {
	b := formerIdleLeader(t)
	b.copyBatch(1, 0)
	b.crash()
	require.EqualValues(t, 0, b.part.EpochAt(1))
	require.Empty(t, b.scrub().damage)
}

func TestAnEpochWithoutRecordsDoesNotClaimAGap(t *testing.T) {
	b := formerIdleLeader(t)
	b.part.LimitGaps(100)
	source := []epoch.Entry{{Epoch: 0, Start: 0}, {Epoch: 3, Start: 10}}
	_, err := b.part.unstated().AppendCopied(batchOf(t, record.Options{BaseOffset: 10, LeaderEpoch: 3}, "v"), 3, source)
	require.NoError(t, err)
	b.crash()
	require.Equal(t, source, b.part.EpochsBelow(11))
}

// That is what every idle partition goes through in a rolling restart.
func TestABatchOfALaterEpochCostsNoSaveOfTheEpochs(t *testing.T) {
	b := formerIdleLeader(t)
	b.copyBatch(1, 2)
	require.True(t, b.part.epochs.isUnsaved())
	b.crash()
	require.EqualValues(t, 2, b.part.EpochAt(1))
}

func TestEpochsThatAFullDiskHasKeptInTheFileClaimNoBatch(t *testing.T) {
	b := newBench(t)
	b.copyBatch(0, 0)
	disk := b.faulty()
	c := chunk{p: b.part, holdsChanging: true}
	b.part.changing.Lock()
	var err error
	c.epochsSavedTo, err = b.part.epochs.saveAhead(batchOf(t, record.Options{BaseOffset: 10, LeaderEpoch: 3}, "v"),
		[]epoch.Entry{{Epoch: 0, Start: 0}, {Epoch: 2, Start: 1}, {Epoch: 3, Start: 10}})
	require.NoError(t, err)
	full := disk.Add(faultfs.Rule{Ops: faultfs.OpWrite, Err: syscall.ENOSPC})
	c.finish()
	full.Remove()

	b.copyBatch(1, 0) // Another leader has other records there.
	b.crash()
	require.EqualValues(t, 0, b.part.EpochAt(1))
}
