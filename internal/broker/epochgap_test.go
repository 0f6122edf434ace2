package broker

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// replaceLeaderAfter lets broker 1 write alone and crash. Broker 3 then copies a log in which the first five offsets of broker 2's epoch
// are compacted away, is killed once, and leads when broker 1 returns. All elections are clean.
func (c *cluster) replaceLeaderAfter(write func()) { c.replaceLeaderWith(write, func() {}) }

func (c *cluster) replaceLeaderWith(write, beforeCopy func()) {
	c.stopInTurn(3)
	c.setCut(2, 1, true)
	write()
	c.nodes[1].crash(1, 100)
	c.setCut(2, 1, false)
	time.Sleep(time.Minute)
	for range 5 {
		c.nodes[2].keyed("t", 0, "x", []byte("overwritten"))
	}
	c.compactAway()
	beforeCopy()
	c.startInTurn(3)
	c.nodes[3].crash(1, 100)
	time.Sleep(time.Minute)
	c.startInTurn(3)
	c.stopInTurn(2)
	c.startInTurn(1, 2)
	require.Len(c.t, c.partition("t").ISR, 3)
}

// replication.F15
func TestUncommittedRecordsInTheLeadersGapAreTruncated(t *testing.T) {
	for _, uncommitted := range []int{1, 5, 9} {
		t.Run(fmt.Sprint(uncommitted), func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.createTopic("t", []int32{1, 2, 3}, tiny...)
				was := c.partition("t").Incarnations
				c.nodes[1].keyed("t", 0, "alice", []byte("v"))
				time.Sleep(time.Second)
				c.replaceLeaderAfter(func() {
					for range uncommitted {
						c.nodes[1].keyed("t", 0, "alice", nil)
					}
				})
				c.requireSameTables(map[string]string{"alice": "v", "x": "v", "y": "v", "z": "v"})
				require.Equal(t, was, c.partition("t").Incarnations)
				require.Empty(t, c.lossKinds())
			})
		})
	}
}

func TestUncommittedRecordsBeforeTheFirstEpochAreTruncated(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.replaceLeaderAfter(func() { c.nodes[1].keyed("t", 0, "alice", []byte("uncommitted")) })
		c.requireSameTables(otherKeys)
	})
}

// Broker 3 copies a log in which all records of broker 2's epoch are compacted away.
func TestEpochWithoutRecordsIsNoLoss(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.nodes[1].keyed("t", 0, "alice", []byte("v"))
		c.compactAway()
		c.stopInTurn(3, 1)
		c.compactAway()
		c.startInTurn(1)
		c.stopInTurn(2)
		c.compactAway()
		c.compactAway()
		c.startInTurn(3)
		c.stopInTurn(1)
		c.startInTurn(2, 1)
		require.Len(t, c.partition("t").ISR, 3)
		require.Empty(t, c.lossKinds())
	})
}

func TestUncommittedRecordsInAGapAtTheLogStartAreTruncated(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.configure("t", "cleanup.policy", "compact,delete")
		c.replaceLeaderWith(func() {
			for range 5 {
				c.nodes[1].keyed("t", 0, "alice", []byte("uncommitted"))
			}
		}, func() { c.nodes[2].deleteRecords("t", 2, time.Second) })
		require.EqualValues(t, 2, c.nodes[3].replica("t").Log().LogStartOffset())
		c.requireSameTables(otherKeys)
	})
}

// Under Kafka's controllers a verification copies the gap. Its first question fails.
func TestVerificationCopiesTheEpochsOfAGap(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newTakeover(t, 3).cluster
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.nodes[1].keyed("t", 0, "alice", []byte("v"))
		time.Sleep(time.Second)
		c.stopInTurn(3, 1)
		c.nodes[2].keyed("t", 0, "x", []byte("overwritten"))
		c.compactAway()
		var questions atomic.Int32
		c.refused.Store(new(func(req kmsg.Request) bool {
			return req.Key() == kmsg.OffsetForLeaderEpoch.Int16() && questions.Add(1) == 1
		}))
		c.startInTurn(3)
		require.Greater(t, questions.Load(), int32(1))
		require.Equal(t, c.nodes[2].replica("t").Log().EpochsBelow(5), c.nodes[3].replica("t").Log().EpochsBelow(5))
	})
}
