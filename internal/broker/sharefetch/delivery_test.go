package sharefetch

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestARecordHasOneOwnerUntilItIsReleased(t *testing.T) {
	withRig(t, func(r *rig) {
		a, b := r.member("a"), r.member("b")
		r.write("0", "1", "2")
		require.Equal(r, "0-2#1", a.fetch())
		require.Empty(r, b.fetch())
		require.ErrorIs(r, b.acknowledge(0, 0, inflight.Accept), kerr.InvalidRecordState)
		require.NoError(r, a.acknowledge(0, 0, inflight.Accept))
		require.NoError(r, a.acknowledge(1, 1, inflight.Release))
		require.NoError(r, a.acknowledge(2, 2, inflight.Reject))
		require.Equal(r, "1-1#2", b.fetch())
		require.NoError(r, b.acknowledge(1, 1, inflight.Accept))
		require.Empty(r, a.fetch())
		require.EqualValues(r, 3, r.stored().StartOffset)
	})
}

// sharefetch.H9
func TestAnAcknowledgementIsAnsweredOnceItIsStored(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("0", "1")
		require.Equal(r, "0-1#1", a.fetch())
		r.change(func() { r.storeDelay = 3 * time.Second })
		began := time.Now()
		require.NoError(r, a.acknowledge(0, 0, inflight.Accept))
		require.Equal(r, 3*time.Second, time.Since(began))
		require.EqualValues(r, 1, r.stored().StartOffset)

		r.change(func() { r.storeDelay, r.storeErr = 0, kerr.NotCoordinator })
		require.ErrorIs(r, a.acknowledge(1, 1, inflight.Accept), kerr.CoordinatorNotAvailable)
		r.change(func() { r.storeErr = nil })
		time.Sleep(2 * roundBackoff)
		require.EqualValues(r, 2, r.stored().StartOffset, "the write is repeated without a request")
	})
}

// sharefetch.H10
func TestNothingIsDeliveredWithoutTheCoordinator(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		require.Empty(r, a.fetch())
		r.write("0")
		r.change(func() { r.storeErr = kerr.CoordinatorLoadInProgress })
		require.Empty(r, a.fetch(), "an error that passes is hidden")
		r.change(func() { r.storeErr = kerr.ClusterAuthorizationFailed })
		a.fetch()
		require.Contains(r, a.fetch(), kerr.UnknownServerError.Message)
		r.change(func() { r.storeErr = nil })
		require.Equal(r, "0-0#1", a.fetch())
	})
}

// sharefetch.H10
func TestDeposedLeaderDeliversNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		require.Empty(r, a.fetch())
		r.write("0")
		r.change(func() { r.state.LeaderEpoch = 1 })
		require.Contains(r, a.fetch(), kerr.NotLeaderForPartition.Message)
	})
}

func TestNewLeaderEpochKeepsAcknowledgementsAndDropsLocks(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("0", "1", "2")
		require.Equal(r, "0-2#1", a.fetch())
		require.NoError(r, a.acknowledge(1, 1, inflight.Accept))
		waiting, began := a.begin(fetchRequest()), time.Now()
		synctest.Wait()
		r.lead(model.NoEpoch)
		require.Contains(r, acquired(<-waiting), kerr.NotLeaderForPartition.Message)
		require.Zero(r, time.Since(began), "the client is sent on at once")
		r.lead(1)
		require.ErrorIs(r, a.acknowledge(0, 0, inflight.Accept), kerr.InvalidRecordState)
		require.Equal(r, "0-0#1 2-2#1", a.fetch())
	})
}

func TestResetOfTheGroupIsFollowed(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("0", "1")
		require.Equal(r, "0-1#1", a.fetch())
		require.NoError(r, a.acknowledge(0, 1, inflight.Accept))
		r.change(func() { r.state = sharestate.State{StateEpoch: 1, LeaderEpoch: model.NoEpoch, StartOffset: 1} })
		time.Sleep(recheckInterval + time.Second)
		require.Equal(r, "1-1#1", a.fetch())
	})
}

func TestFirstStartOffsetIsStoredBeforeAnyDelivery(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("old")
		require.Empty(r, a.fetch())
		r.write("new")
		r.lead(1)
		require.Equal(r, "1-1#1", a.fetch())
	}, "share.auto.offset.reset=latest")
}

func TestLocksExpireUnlessTheyAreRenewed(t *testing.T) {
	withRig(t, func(r *rig) {
		a, b, lock := r.member("a"), r.member("b"), r.cfg.ShareGroups.LockDuration
		r.write("0", "1")
		require.Equal(r, "0-1#1", a.fetch())
		began := time.Now()
		time.Sleep(lock / 2)
		require.NoError(r, a.acknowledge(0, 0, inflight.Renew))
		patient := fetchRequest()
		patient.MaxWait = time.Hour
		require.Equal(r, "1-1#2", acquired(<-b.begin(patient)))
		require.Equal(r, lock, time.Since(began))
		require.NoError(r, a.acknowledge(0, 0, inflight.Accept))
		require.ErrorIs(r, a.acknowledge(1, 1, inflight.Accept), kerr.InvalidRecordState)
	})
}

func TestRecordsAreReleasedWhenTheirSessionEnds(t *testing.T) {
	for name, end := range map[string]func(*member){
		"connection": func(m *member) { m.disconnect() },
		"request": func(m *member) {
			m.epoch = CloseEpoch
			require.NoError(m.r, (<-m.begin(Request{})).Err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				a, b := r.member("a"), r.member("b")
				r.write("0")
				require.Equal(r, "0-0#1", a.fetch())
				end(a)
				require.Equal(r, "0-0#2", b.fetch())
				end(b)
				synctest.Wait()
				r.m.mu.Lock()
				defer r.m.mu.Unlock()
				require.Empty(r, r.m.sessions)
				require.Empty(r, r.m.partitions)
				require.Zero(r, r.m.slots.Load())
			})
		})
	}
}

func TestReopenedSessionOutlivesItsFirstConnection(t *testing.T) {
	withRig(t, func(r *rig) {
		first, second := r.member("a"), r.member("a")
		r.write("0")
		require.Equal(r, "0-0#1", first.fetch())
		require.Empty(r, second.fetch())
		first.disconnect()
		synctest.Wait()
		require.NoError(r, second.acknowledge(0, 0, inflight.Accept))
	})
}

func TestSessionEpochsAreChecked(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		a.epoch = 1
		require.ErrorIs(r, (<-a.begin(fetchRequest())).Err, kerr.ShareSessionNotFound)
		a.epoch = OpenEpoch
		require.Empty(r, a.fetch())
		a.epoch++
		require.ErrorIs(r, (<-a.begin(fetchRequest())).Err, kerr.InvalidShareSessionEpoch)
		r.stop() // it must not wait for the connection
		a.epoch = OpenEpoch
		require.ErrorIs(r, (<-a.begin(fetchRequest())).Err, kerr.ShareSessionNotFound)
	})
}

func TestNextRequestEndsTheWaitOfAFetch(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("0")
		require.Equal(r, "0-0#1", a.fetch())
		waiting, began := a.begin(fetchRequest()), time.Now()
		synctest.Wait()
		require.NoError(r, a.acknowledge(0, 0, inflight.Accept))
		require.Empty(r, acquired(<-waiting))
		require.Zero(r, time.Since(began))
	})
}

func TestFetchWaitsForItsMinimumOfBytes(t *testing.T) {
	withRig(t, func(r *rig) {
		req := fetchRequest()
		req.MinBytes, req.MaxWait = 1000, time.Minute
		waiting, began := r.member("a").begin(req), time.Now()
		for range 2 {
			time.Sleep(time.Second)
			r.write(strings.Repeat("x", 600))
		}
		require.Equal(r, "0-1#1", acquired(<-waiting))
		require.Equal(r, 2*time.Second, time.Since(began))
	})
}

func TestLimitsOfAFetch(t *testing.T) {
	for want, limit := range map[string]func(*Request){
		"0-2#1": func(req *Request) { req.MaxBytes = 1 },
		"0-5#1": func(req *Request) { req.MaxRecords = 4 },
		"0-3#1": func(req *Request) { req.MaxRecords, req.Strict = 4, true },
	} {
		withRig(t, func(r *rig) {
			for range 3 {
				r.write("a", "b", "c")
			}
			req := fetchRequest()
			limit(&req)
			require.Equal(r, want, acquired(<-r.member("a").begin(req)))
		})
	}
}

func TestPermissionIsCheckedInEveryRequest(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("0")
		a.denied = kerr.TopicAuthorizationFailed
		require.Contains(r, a.fetch(), kerr.TopicAuthorizationFailed.Message)
		a.denied = nil
		require.Equal(r, "0-0#1", a.fetch())
		require.Zero(r, r.m.refusedSlots.Load())
		a.denied = kerr.TopicAuthorizationFailed
		require.ErrorIs(r, a.acknowledge(0, 0, inflight.Accept), kerr.TopicAuthorizationFailed)
	})
}

func TestForgottenPartitionKeepsItsLocks(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("0")
		require.Equal(r, "0-0#1", a.fetch())
		r.write("1")
		req := fetchRequest()
		req.Partitions, req.Forgotten = nil, []model.PartitionID{source}
		require.Empty(r, acquired(<-a.begin(req)))
		require.NoError(r, a.acknowledge(0, 0, inflight.Accept))
		require.Zero(r, r.m.slots.Load())
	})
}

func TestReadCommittedSkipsAbortedRecordsAndWaitsForOpenOnes(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.append(record.Options{Idempotent: true, Transactional: true, ProducerID: 1}, "aborted")
		r.append(record.Options{Idempotent: true, Transactional: true, ProducerID: 2}, "committed")
		r.appendBatch(record.EndTxnMarker(1, 0, 0, false, time.Now().UnixMilli()))
		require.Empty(r, a.fetch())
		r.appendBatch(record.EndTxnMarker(2, 0, 0, true, time.Now().UnixMilli()))
		require.Equal(r, "1-1#1", a.fetch())
		require.NoError(r, a.acknowledge(1, 1, inflight.Accept))
		require.EqualValues(r, 4, r.stored().StartOffset)
	}, "share.isolation.level=read_committed")
}

func TestDeletedRecordsAreSkipped(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		require.Empty(r, a.fetch())
		r.write("0")
		r.write("1")
		require.NoError(r, r.log.SetLogStartOffset(1))
		require.Equal(r, "1-1#1", a.fetch())
	})
}

// metric returns the sum of the series that have a label value.
func (r *rig) metric(name, label string) (sum float64) {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(r.m)
	families, err := registry.Gather()
	require.NoError(r, err)
	for _, f := range families {
		for _, series := range f.GetMetric() {
			if f.GetName() == name && series.GetLabel()[0].GetValue() == label {
				sum += series.GetCounter().GetValue() + series.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func TestMetricsShowLocksAndLag(t *testing.T) {
	withRig(t, func(r *rig) {
		a := r.member("a")
		r.write("0", "1", "2")
		require.Equal(r, "0-2#1", a.fetch())
		require.NoError(r, a.acknowledge(1, 1, inflight.Accept))
		r.write("3")
		require.EqualValues(r, 2, r.metric("kbroker_share_locks", "g"))
		require.EqualValues(r, 3, r.metric("kbroker_share_lag", "g"))
		require.EqualValues(r, 3, r.metric("kbroker_share_records_total", "delivered"))
	})
}
