package sharefetch

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/partition"
)

// countingLog has one offset to deliver, but never any bytes.
type countingLog struct {
	Log
	looks, reads atomic.Int64
}

func (l *countingLog) Offsets() (partition.Offsets, error) {
	l.looks.Add(1)
	return partition.Offsets{HighWatermark: 1, LastStable: 1, LogEnd: 1}, nil
}

func (l *countingLog) Read(partition.ReadRequest) (partition.ReadResult, error) {
	l.reads.Add(1)
	return partition.ReadResult{}, nil
}

func TestAWriteCostsAWaitingShareFetchOnePartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, writes = 100, 50
		m, log := &Manager{}, &countingLog{}
		s := &session{settings: &settings{rules: inflight.Rules{MaxLocks: 100, DeliveryLimit: 5}}}
		s.changes.wake = loop.NewHint()
		for range partitions {
			window := inflight.Load(sharestate.State{}, s.settings.rules, &m.counters)
			shared := &sharePartition{m: m, log: log, window: window, work: loop.NewHint(), succeeded: 1}
			s.order = append(s.order, &slot{fetching: true, shared: shared})
		}
		req := &Request{MaxRecords: 500, MinBytes: 1000, MaxWait: time.Second, Authorize: func(model.UUID) error { return nil }}
		ended := make(chan time.Time)
		begin := time.Now()
		go func() {
			(&operation{m: m, s: s, req: req}).fetch(t.Context())
			ended <- time.Now()
		}()
		synctest.Wait()
		require.EqualValues(t, partitions, log.reads.Swap(0))
		log.looks.Store(0)
		for _, sl := range s.order[:writes] {
			s.changes.logOf(sl)
			time.Sleep(time.Millisecond)
		}
		require.EqualValues(t, writes, log.reads.Swap(0))
		require.EqualValues(t, writes, log.looks.Load())

		s.changes.anything()
		synctest.Wait()
		require.EqualValues(t, partitions, log.reads.Load())
		require.Equal(t, time.Second, (<-ended).Sub(begin))
	})
}
