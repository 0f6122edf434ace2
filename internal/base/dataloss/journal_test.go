package dataloss

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

func truncation(partition int32) Event {
	return Event{Kind: Truncation, Topic: "orders", Partition: partition, Broker: 2, From: 30, Committed: 60}
}

func TestAFindingSurvivesAPowerLossAndEndsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memfs.New()
		core, logs := observer.New(zap.ErrorLevel)
		j := Open(disk, "/", 2, zap.New(core))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go j.Run(ctx)
		disk.SetCapacity(0)
		for i := range int32(7) {
			j.Record(truncation(i))
		}
		require.Equal(t, 7, logs.Len())
		require.Equal(t, Totals{Events: map[Kind]int64{Truncation: 7}, TruncatedOffsets: 210, Last: time.Now()}, j.Totals())
		synctest.Wait()
		require.False(t, j.Saved())
		disk.SetCapacity(1 << 20)
		time.Sleep(saveRetry + time.Second)
		require.True(t, j.Saved())

		next := Open(disk.CrashClone(1, 0), "/", 2, zap.NewNop())
		require.Equal(t, j.Problems(), next.Problems())
		require.Len(t, next.Problems(), 1)
		require.False(t, next.Problems()[0].Warning)
		require.Equal(t, "data-loss", next.Problems()[0].Code)
		require.Contains(t, next.Problems()[0].Message, "orders-4 on broker 2 (offsets 30 to 59) and 2 more")
		time.Sleep(unhealthyFor)
		require.True(t, next.Problems()[0].Warning)
		time.Sleep(shownFor)
		require.Empty(t, next.Problems())
	})
}

func TestOnlyTheNewestFindingsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memfs.New()
		require.NoError(t, vfs.WriteFile(disk, FileName, []byte("[{damaged")))
		j := Open(disk, "/", 2, zap.NewNop())
		for i := range int32(maxFindings + 3) {
			j.Record(truncation(i))
			time.Sleep(time.Hour)
		}
		require.Len(t, j.Problems(), maxFindings)
		require.Contains(t, j.Problems()[0].Message, "orders-3 ")
	})
}
