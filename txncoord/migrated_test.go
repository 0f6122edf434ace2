package txncoord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// txncoord.T8
func TestTransactionFromBelowTheLossEpochIsAborted(t *testing.T) {
	for _, version := range []int16{0, 2} {
		story(t, func(t *testing.T, w *world, l *lab) {
			old, idle := l.mustInit("old"), l.mustInit("idle")
			require.NoError(t, l.add("old", old, version, "a"))
			moveTo := func(epoch int32) {
				l.stop()
				w.log.Lead(homePartition, epoch)
				l = w.start(t, epoch)
				awaitCompletion()
			}
			w.set(func() { w.migratedAt = 2 })
			moveTo(2)
			require.Equal(t, "CompleteAbort", l.state("old"))
			_, err := l.end("old", old, version, true)
			require.ErrorIs(t, err, kerr.ProducerFenced)
			require.Equal(t, 1, l.logs.FilterMessageSnippet("it was open at kbroker.version 5").Len())

			require.NoError(t, l.add("idle", idle, version, "a"))
			moveTo(3)
			_, err = l.end("idle", idle, version, true)
			require.NoError(t, err, "a transaction that began after the migration outlasts a failover")
		})
	}
}

// The log may refuse the abort for a while. A new record of the open transaction would hide its age from the next coordinator.
func TestTransactionFromBelowTheLossEpochTakesNothingBeforeItsAbort(t *testing.T) {
	p, now := identity{ID: 7, Epoch: 5}, time.Now()
	s := NewShard(ShardOptions{Stats: &ShardStats{}}, &coordinator.Timers{})
	s.lossEpoch = 2
	open := &txn{producer: p, state: Ongoing, partitions: tps("a"), timeoutMs: 60_000, startedMs: now.UnixMilli()}
	require.NoError(t, s.Replay(coordinator.Position{LeaderEpoch: 1}, coordinator.Record{Key: encodeKey("x"), Value: open.encode(true)}))
	for _, version := range []int16{0, 2} {
		_, err := s.addPartitions(now, "x", p, tps("b"), version)
		require.ErrorIs(t, err, kerr.ConcurrentTransactions)
		_, _, err = s.end(now, &endRequest{id: "x", producer: p, commit: true, version: version}, 8)
		require.ErrorIs(t, err, kerr.ConcurrentTransactions)
	}
}
