package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/api"
)

func TestRequestTimeIsSplitIntoWorkAndWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			time.Sleep(time.Second)
			if a.Key == int16(kmsg.Produce) {
				echo(ctx, a, r, reply)
				return
			}
			time.AfterFunc(5*time.Second, func() { echo(ctx, a, r, reply) })
		}
		produce, consumer, oldFollower, follower := kmsg.NewPtrProduceRequest(), kmsg.NewPtrFetchRequest(), kmsg.NewPtrFetchRequest(), kmsg.NewPtrFetchRequest()
		produce.Version, consumer.Version = 9, 15
		oldFollower.Version, oldFollower.ReplicaID = 12, 0
		follower.Version, follower.ReplicaState.ID = 15, 0
		c := f.pipes.dial(t, "10.0.0.1")
		for _, req := range []kmsg.Request{produce, consumer, oldFollower, follower} {
			send(t, c, 1, req)
			readAnswer(t, c)
		}
		synctest.Wait()
		families, err := f.metrics.Gather()
		require.NoError(t, err)
		seconds := map[string]int{}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if h := m.GetHistogram(); h != nil {
					seconds[family.GetName()+" "+m.GetLabel()[0].GetValue()] = int(h.GetSampleSum())
				}
			}
		}
		require.Subset(t, seconds, map[string]int{
			"kbroker_request_work_seconds Produce": 1, "kbroker_request_wait_seconds Produce": 0,
			"kbroker_request_work_seconds FetchConsumer": 1, "kbroker_request_wait_seconds FetchConsumer": 5, "kbroker_fetch_seconds FetchConsumer": 6,
			"kbroker_request_work_seconds FetchFollower": 2, "kbroker_request_wait_seconds FetchFollower": 10,
		})
	})
}

func TestSplittingTheTimeAllocatesNothing(t *testing.T) {
	m, request, p := newPhaseMetrics(), kmsg.NewPtrFetchRequest(), &pending{received: time.Now()}
	require.Zero(t, testing.AllocsPerRun(100, func() {
		p.phases = m.of(request)
		p.worked.Store(0)
		p.endWork()
		p.phases.observe(time.Second, time.Duration(p.worked.Load()))
	}))
}
