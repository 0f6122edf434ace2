package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// replication.F15: all elections are clean. Broker 3 copies a log in which the first five offsets of broker 2's epoch are compacted away.
func TestUncommittedRecordsInTheLeadersGapAreTruncated(t *testing.T) {
	for _, uncommitted := range []int{1, 5, 9} {
		t.Run(fmt.Sprint(uncommitted), func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.createTopic("t", []int32{1, 2, 3}, tiny...)
				was := c.partition("t").Incarnations
				c.nodes[1].keyed("t", 0, "alice", []byte("v"))
				time.Sleep(time.Second)
				c.stopInTurn(3)
				c.setCut(2, 1, true)
				for range uncommitted {
					c.nodes[1].keyed("t", 0, "alice", nil)
				}
				c.nodes[1].crash(1, 100)
				c.setCut(2, 1, false)
				time.Sleep(time.Minute)
				for range 5 {
					c.nodes[2].keyed("t", 0, "x", []byte("overwritten"))
				}
				c.compactAway()
				c.startInTurn(3)
				c.stopInTurn(2)
				c.startInTurn(1, 2)
				require.Len(t, c.partition("t").ISR, 3)
				c.requireSameTables(map[string]string{"alice": "v", "x": "v", "y": "v", "z": "v"})
				require.Equal(t, was, c.partition("t").Incarnations)
				require.Empty(t, c.lossKinds())
			})
		})
	}
}
