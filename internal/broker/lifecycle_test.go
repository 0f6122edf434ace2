package broker

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/controller"
)

// A connection can die silently. The next heartbeat still arrives within the session.
func TestHeartbeatOnADeadConnection(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{2, 1})
		var lost atomic.Int32
		c.unanswered.Store(new(func(from int32, req kmsg.Request) bool {
			_, ok := req.(*kmsg.BrokerHeartbeatRequest)
			return ok && from == 2 && lost.Add(1) == 1
		}))
		time.Sleep(time.Minute)
		require.Greater(t, lost.Load(), int32(1))
		require.Zero(t, c.partition("t").LeaderEpoch, "2 has led all the time")
	})
}

// Recovery can take hours, and an operator may unregister the broker meanwhile. It registers again.
func TestUnregisteredBeforeItServes(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{2, 1})
		c.nodes[2].crash(1, 100)
		var unregistered atomic.Bool
		c.unanswered.Store(new(func(from int32, req kmsg.Request) bool {
			if _, ok := req.(*kmsg.BrokerHeartbeatRequest); ok && from == 2 && !unregistered.Swap(true) {
				gone := kmsg.NewPtrUnregisterBrokerRequest()
				gone.BrokerID = 2
				_, err := c.control.Handle(t.Context(), controller.Caller{Broker: 1}, gone)
				require.NoError(t, err)
			}
			return false
		}))
		c.nodes[2].start()
		require.True(t, unregistered.Load())
		time.Sleep(time.Minute)
		require.Contains(t, c.partition("t").ISR, int32(2))
	})
}

// A running broker that is unregistered has lost no records. It still leads the partition that only it has in full.
func TestUnregisteredWhileItServes(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, "min.insync.replicas", "2")
		c.nodes[1].must("t", "a")
		time.Sleep(time.Second)
		c.nodes[3].shutDown(true)
		c.nodes[2].crash(1, 0)
		gone := kmsg.NewPtrUnregisterBrokerRequest()
		gone.BrokerID = 1
		require.Zero(t, c.admin(gone).(*kmsg.UnregisterBrokerResponse).ErrorCode)
		c.nodes[2].start() // without the record
		time.Sleep(time.Minute)
		require.Equal(t, int32(1), c.partition("t").Leader)
		require.Equal(t, int64(1), c.nodes[1].replica("t").Log().LogEndOffset())
		require.Equal(t, int64(1), c.nodes[2].replica("t").Log().LogEndOffset())
	})
}
