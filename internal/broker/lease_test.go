package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/metadata"
)

// The state of a replica may change between the append and the question whether the write has to wait.
func TestOnlyALeaderThatIsAloneNeedsNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lease := staleness.NewLease(&config.Config{}, metadata.Empty)
		lease.Watched(true)
		time.Sleep(time.Second)
		waits := leaseWaits{b: &Broker{o: Options{NodeID: 1, Lease: lease}}}
		mustWait := func(isr ...int32) bool {
			return waits.mustWait(&metadata.Partition{Leader: isr[0], ISR: isr})
		}
		require.False(t, mustWait(1))
		require.True(t, mustWait(1, 2))
		require.True(t, mustWait(2))
	})
}
