package registration

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/replication/isr"
)

// fakeController agrees to everything and records the requests.
type fakeController struct {
	mu       sync.Mutex
	requests []kmsg.Request
	blocks   int64
	// before, if set, may delay or fail a request.
	before func(kmsg.Request) error
}

func (f *fakeController) Forward(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if f.before != nil {
		if err := f.before(req); err != nil {
			return nil, err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests = append(f.requests, req)
	switch q := req.(type) {
	case *kmsg.BrokerRegistrationRequest:
		return &kmsg.BrokerRegistrationResponse{BrokerEpoch: 7}, nil
	case *kmsg.BrokerHeartbeatRequest:
		return &kmsg.BrokerHeartbeatResponse{IsFenced: q.WantFence, ShouldShutdown: q.WantShutdown}, nil
	case *kmsg.AllocateProducerIDsRequest:
		f.blocks++
		return &kmsg.AllocateProducerIDsResponse{ProducerIDStart: 10 * f.blocks, ProducerIDLen: 10}, nil
	}
	return req.ResponseKind(), nil
}

func received[Q kmsg.Request](f *fakeController) (out []Q) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, req := range f.requests {
		if q, ok := req.(Q); ok {
			out = append(out, q)
		}
	}
	return out
}

// slow makes requests of one kind take a second.
func slow(key kmsg.Key) *fakeController {
	return &fakeController{before: func(req kmsg.Request) error {
		if req.Key() == key.Int16() {
			time.Sleep(time.Second)
		}
		return nil
	}}
}

func registered(t *testing.T, f *fakeController) *Client {
	d, err := logdir.Open(memfs.New(), "data")
	require.NoError(t, err)
	cfg := config.Default()
	c := New(Options{NodeID: 1, Controller: f, Config: func() *config.Config { return cfg }, Logger: zap.NewNop(), Loops: &loop.Group{},
		Dirs: []*logdir.Dir{d}, ProbeDirs: func() {}, MetadataOffset: func() int64 { return 0 }})
	c.Start(t.Context())
	t.Cleanup(c.o.Loops.Wait)
	require.NoError(t, c.Register(t.Context(), Info{}))
	return c
}

type fakeReplica struct {
	partition    int32
	dir, resends atomic.Int32
}

func (r *fakeReplica) PartitionID() model.PartitionID {
	return model.PartitionID{Partition: r.partition}
}
func (r *fakeReplica) Location() Location                              { return Location{Dir: model.UUID{byte(r.dir.Load())}} }
func (r *fakeReplica) ProposalAnswered(*isr.Proposal, isr.Answer) bool { return r.resends.Add(-1) >= 0 }

// registration.G1.
func TestUnfenceWaitsForTheLogsAndTheirReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, start := registered(t, slow(kmsg.AssignReplicasToDirs)), time.Now()
		time.AfterFunc(time.Second, func() { c.ReportDirs(&fakeReplica{}); c.LogsOpened() })
		require.NoError(t, c.Unfence(t.Context()))
		require.InDelta(t, 2.05, time.Since(start).Seconds(), 0.06)
	})
}

// registration.G2.
func TestHeartbeatsEndAfterControlledShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeController{}
		c := registered(t, f)
		c.LogsOpened()
		c.o.Loops.Go("heartbeats", func() { c.HeartbeatLoop(t.Context()) })
		time.Sleep(5 * time.Second)
		require.NoError(t, c.ControlledShutdown(t.Context(), nil))
		time.Sleep(time.Minute)
		beats := received[*kmsg.BrokerHeartbeatRequest](f)
		require.Len(t, beats, 3)
		require.True(t, beats[2].WantShutdown)
		require.ErrorIs(t, c.Register(t.Context(), Info{}), ErrStopping)
	})
}

func TestReplicaThatChangesDuringItsReportIsReportedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := slow(kmsg.AssignReplicasToDirs), &fakeReplica{}
		c := registered(t, f)
		c.ReportDirs(r)
		synctest.Wait()
		r.dir.Store(2)
		c.ReportDirs(r, r)
		time.Sleep(time.Minute)
		reports := received[*kmsg.AssignReplicasToDirsRequest](f)
		require.Len(t, reports, 2)
		require.Equal(t, [16]byte{2}, reports[1].Directories[0].ID)
		require.Len(t, reports[1].Directories[0].Topics[0].Partitions, 1)
	})
}

// registration.G3.
func TestProposalsShareARequestAndTheNewestWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, a, b := slow(kmsg.AlterPartition), &fakeReplica{}, &fakeReplica{partition: 1}
		a.resends.Store(2)
		c := registered(t, f)
		c.ProposeISR(a, &isr.Proposal{PartitionEpoch: 1})
		synctest.Wait()
		c.ProposeISR(a, &isr.Proposal{PartitionEpoch: 2})
		c.ProposeISR(b, &isr.Proposal{PartitionEpoch: 3})
		time.Sleep(time.Minute)
		var sent [][]int32
		for _, q := range received[*kmsg.AlterPartitionRequest](f) {
			var epochs []int32
			for _, p := range q.Topics[0].Partitions {
				epochs = append(epochs, p.PartitionEpoch)
			}
			sent = append(sent, epochs)
		}
		require.Equal(t, [][]int32{{1}, {2, 3}, {2}}, sent)
	})
}

// A fetch hands its proposal over after it has released the replica. If a late one replaced the pending one, nobody would send that,
// and the ISR could neither grow nor shrink.
func TestALateProposalDoesNotReplaceANewerOne(t *testing.T) {
	pending := &isr.Proposal{LeaderEpoch: 2, PartitionEpoch: 5, ID: 3, ISR: []isr.Member{{Broker: 1}}}
	for _, late := range []*isr.Proposal{
		{LeaderEpoch: 1, PartitionEpoch: 4, ID: 9},
		{LeaderEpoch: 2, PartitionEpoch: 4, ID: 9},
		{LeaderEpoch: 2, PartitionEpoch: 5, ID: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, r := slow(kmsg.AlterPartition), &fakeReplica{}
			c := registered(t, f)
			c.ProposeISR(&fakeReplica{partition: 1}, &isr.Proposal{}) // keeps the sender busy
			synctest.Wait()
			c.ProposeISR(r, pending)
			c.ProposeISR(r, late)
			time.Sleep(time.Minute)
			sent := received[*kmsg.AlterPartitionRequest](f)
			require.Len(t, sent, 2)
			require.Len(t, sent[1].Topics[0].Partitions[0].NewEpochISR, 1, "%+v was sent", late)
		})
	}
}

// registration.G4.
func TestProducerIDsAreUniqueAndUseWholeBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ids := registered(t, slow(kmsg.AllocateProducerIDs)), make([]int64, 35)
		var wg sync.WaitGroup
		for i := range ids {
			wg.Go(func() {
				for err := io.EOF; err != nil; time.Sleep(100 * time.Millisecond) {
					ids[i], err = c.NextProducerID(t.Context())
				}
			})
		}
		wg.Wait()
		slices.Sort(ids)
		for i, id := range ids {
			require.EqualValues(t, 10+i, id)
		}
	})
}

// An idempotent producer has no coordinator. COORDINATOR_NOT_AVAILABLE would make it look for one by a key that it does not have.
func TestProducerIDErrorWithoutAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := registered(t, &fakeController{before: func(req kmsg.Request) error {
			if req.Key() == kmsg.AllocateProducerIDs.Int16() {
				return errors.New("connection refused")
			}
			return nil
		}})
		_, err := c.NextProducerID(t.Context())
		require.Equal(t, kerr.CoordinatorLoadInProgress.Code, protocol.CodeOf(err))
	})
}

func TestManyProposalsAreSentInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := slow(kmsg.AlterPartition)
		c := registered(t, f)
		c.ProposeISR(&fakeReplica{}, &isr.Proposal{})
		synctest.Wait()
		for i := range int32(2*maxProposals + 3) {
			c.ProposeISR(&fakeReplica{partition: i + 1}, &isr.Proposal{})
		}
		time.Sleep(time.Minute)
		var sizes []int
		for _, req := range received[*kmsg.AlterPartitionRequest](f) {
			sizes = append(sizes, len(req.Topics[0].Partitions))
		}
		require.Equal(t, []int{1, maxProposals, maxProposals, 3}, sizes)
	})
}
