package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// shortenLastLeader writes 28 records, stops all brokers with broker 1 as the last, and leaves it so many. Unless the controller is
// told, it has no report of the leader's log end, as when the brokers stop at nearly the same time.
func (c *cluster) shortenLastLeader(minInSync, left int, told bool) {
	c.createSegmented("min.insync.replicas", fmt.Sprint(minInSync))
	c.write(28)
	c.unanswered.Store(new(func(_ int32, req kmsg.Request) bool {
		if beat, ok := req.(*kmsg.BrokerHeartbeatRequest); ok && !told && len(private.LogEnds(beat)) > 0 {
			beat.UnknownTags = kmsg.Tags{}
			time.Sleep(100 * time.Millisecond)
		}
		return false
	}))
	c.stopInTurn(3, 2, 1)
	c.unanswered.Store(nil)
	c.nodes[1].deleteByHand(left, 100)
}

// replica.R6
func TestShortLogDoesNotTruncateTheOthers(t *testing.T) {
	for _, told := range []bool{true, false} {
		for _, minInSync := range []int{1, 2} {
			for _, left := range []int{0, 12} {
				t.Run(fmt.Sprintf("told=%t,minInSync=%d,left=%d", told, minInSync, left), func(t *testing.T) {
					run(t, func(t *testing.T) {
						c := newCluster(t, 3)
						c.shortenLastLeader(minInSync, left, told)
						c.startInTurn(1)
						require.Equal(t, told, c.partition("t").Leader == model.NoLeader)
						c.startInTurn(3, 2)
						c.requireBounds(0, 28)
						require.Empty(t, c.lossKinds())
						require.Empty(t, c.setAside())
					})
				})
			}
		}
	}
}

func TestSmallerOfTwoCommittedHistoriesIsSetAside(t *testing.T) {
	for written, losers := range map[int][]int32{3: {1}, 20: {2, 3}} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.shortenLastLeader(1, 12, false)
			c.startInTurn(1)
			c.write(written)
			c.startInTurn(3, 2)
			c.requireBounds(0, int64(max(28, 12+written)))
			require.Equal(t, losers, c.setAside())
			require.Contains(t, c.lossKinds(), dataloss.Truncation)
		})
	}
}

func TestUncleanElectionLetsFollowersTruncate(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.shortenLastLeader(1, 12, true)
		c.startInTurn(1)
		c.elect("t")
		c.startInTurn(3)
		c.stopInTurn(1) // the decision outlasts the leader that it has made
		c.startInTurn(2, 1)
		c.requireBounds(0, 12)
		require.Empty(t, c.setAside())
		require.Empty(t, c.partition("t").Integrity.Value().Abandoned, "it does not cover the next loss")
	})
}

func TestDisputeUnderControllersThatCannotCompareLogs(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newTakeover(t, 3)
		c.shortenLastLeader(2, 12, true)
		c.startInTurn(1, 3)
		require.Equal(t, "leader-lacks-records", c.nodes[1].b.DisputeProblems()[0].Code)
		require.Contains(t, c.nodes[1].b.DisputeProblems()[0].Message, "start one of the brokers [2]")
		c.startInTurn(2)
		c.requireBounds(0, 28)
		require.Empty(t, c.nodes[1].b.DisputeProblems())
	})
	run(t, func(t *testing.T) { // the other remedy
		c := newTakeover(t, 3)
		c.shortenLastLeader(2, 12, true)
		c.startInTurn(1, 3)
		c.reassign("t", 1, 3)
		c.requireBounds(0, 12)
		require.Equal(t, []int32{3}, c.setAside())
	})
	run(t, func(t *testing.T) { // there is no ELR
		c := newTakeover(t, 3)
		c.shortenLastLeader(1, 12, true)
		c.startInTurn(1, 3, 2)
		c.requireBounds(0, 12)
		require.Equal(t, []int32{2, 3}, c.setAside())
	})
}
