package broker

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// electAbsentReplica makes broker 3 the leader of t in an unclean election, and brings the others back.
func (c *cluster) electAbsentReplica() {
	c.startInTurn(3)
	c.elect("t")
	c.startInTurn(1, 2)
	time.Sleep(time.Minute)
	require.Len(c.t, c.partition("t").ISR, 3)
}

func (c *cluster) stallCopiesAt(offset int64) {
	c.refused.Store(new(func(req kmsg.Request) bool {
		fetch, ok := req.(*kmsg.FetchRequest)
		return ok && len(fetch.Topics) > 0 && fetch.Topics[0].Partitions[0].FetchOffset == offset
	}))
}

func (c *cluster) requireSameTables(want map[string]string) {
	c.t.Helper()
	for id, n := range c.nodes {
		require.Equal(c.t, want, n.committed("t"), "broker %d", id)
	}
}

// replica.R4
func TestReplicaThatWasCompactedInFavorOfLostRecordsIsCopiedAgain(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, forgetful...)
		c.nodes[1].keyed("t", 0, "alice", []byte("old"))
		time.Sleep(time.Second)
		c.stopInTurn(3)
		c.nodes[1].keyed("t", 0, "alice", []byte("lost"))
		c.compactAway()
		require.False(t, c.nodes[2].holds("t", "old"))
		c.nodes[2].crash(1, 0)
		c.stopInTurn(1)
		time.Sleep(time.Minute)
		c.electAbsentReplica()
		c.requireSameTables(map[string]string{"alice": "old"})
		c.nodes[1].requireStray("t-0")
		require.Contains(t, c.lossKinds(), dataloss.Truncation)
	})
}

// The marker is in the active segment, so the pass has ended below it.
func TestReplicaThatWasCompactedByALostMarkerIsCopiedAgain(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.nodes[1].inTransaction("t", 0, "alice", "undecided")
		time.Sleep(time.Second)
		c.stopInTurn(3)
		c.nodes[1].endTransaction("t", true)
		time.Sleep(time.Minute)
		c.stopInTurn(2, 1)
		c.electAbsentReplica()
		c.nodes[c.partition("t").Leader].endTransaction("t", false)
		time.Sleep(5 * time.Second)
		c.requireSameTables(map[string]string{})
	})
}

// Broker 2 has copied only the beginning of the compacted log, so it has nothing to truncate.
func TestReplicaThatWasCopyingACompactedLogIsCopiedAgain(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.stopInTurn(2)
		for _, key := range []string{"alice", "bob", "carol"} {
			c.nodes[1].keyed("t", 0, key, []byte("old"))
		}
		time.Sleep(time.Second)
		c.stopInTurn(3)
		c.nodes[1].keyed("t", 0, "alice", []byte("lost"))
		c.compactAway()
		c.stallCopiesAt(2)
		c.startInTurn(2)
		c.nodes[2].scrub(false)
		c.stopInTurn(2)
		c.stallCopiesAt(3)
		c.startInTurn(2)
		require.EqualValues(t, 3, c.nodes[2].replica("t").Log().LogEndOffset())
		c.stopInTurn(2, 1)
		c.refused.Store(nil)
		c.electAbsentReplica()
		c.requireSameTables(map[string]string{"alice": "old", "bob": "old", "carol": "old"})
	})
}

func TestReplicaThatHasCopiedAPartOfABatchIsCopiedAgain(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.stopInTurn(2)
		b := record.NewBuilder(record.Options{})
		b.Add(time.Now().UnixMilli(), []byte("alice"), []byte("old"))
		b.Add(time.Now().UnixMilli(), []byte("bob"), []byte("old"))
		c.nodes[1].produceBuilt("t", 0, b)
		time.Sleep(time.Second)
		c.stopInTurn(3)
		c.nodes[1].keyed("t", 0, "alice", []byte("lost"))
		c.compactAway()
		c.stallCopiesAt(2)
		c.startInTurn(2)
		c.stopInTurn(2, 1)
		c.refused.Store(nil)
		c.electAbsentReplica()
		c.requireSameTables(map[string]string{"alice": "old", "bob": "old"})
	})
}

func TestUnfinishedCopyIsElectedOnlyByAnOperator(t *testing.T) {
	for _, operator := range []bool{false, true} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 4)
			c.createTopic("t", []int32{1, 2, 3}, append([]string{"unclean.leader.election.enable", "true"}, tiny...)...)
			c.compactAway()
			c.stopInTurn(3)
			c.compactAway()
			c.stopInTurn(2, 1)
			c.stallCopiesAt(1)
			c.startInTurn(3, 1, 2)
			c.stopInTurn(3)
			c.reassign("t", 1, 2, 3, 4)
			time.Sleep(6 * time.Minute)
			require.Equal(t, model.NoLeader, c.partition("t").Leader)
			if operator {
				c.elect("t")
				return
			}
			c.refused.Store(nil)
			c.startInTurn(3)
			c.requireSameTables(otherKeys)
			require.Empty(t, c.partition("t").Integrity.Value().Abandoned)
		})
	}
}

func TestUncommittedSegmentsOfACompactedLogAreOnlyTruncated(t *testing.T) {
	run(t, func(t *testing.T) {
		c, _ := forgetAlice(t)
		was := c.partition("t").Incarnations
		c.replaceLeaderAfter(func() {
			for range 3 {
				c.nodes[1].keyed("t", 0, "alice", []byte("uncommitted"))
			}
		})
		c.requireSameTables(otherKeys)
		require.Equal(t, was, c.partition("t").Incarnations)
	})
}

func TestLossOfUncompactedRecordsOnlyTruncates(t *testing.T) {
	run(t, func(t *testing.T) {
		c, _ := forgetAlice(t)
		was := c.partition("t").Incarnations
		c.stopInTurn(3)
		c.nodes[1].keyed("t", 0, "x", []byte("lost"))
		time.Sleep(time.Minute)
		c.stopInTurn(2, 1)
		c.electAbsentReplica()
		c.requireSameTables(otherKeys)
		require.Equal(t, was, c.partition("t").Incarnations)
	})
}

func TestReplicasAgreeAfterRandomUncleanElections(t *testing.T) {
	long.Test(t)
	for seed := uint64(170); seed < 180; seed++ { // 176 also needs replication.F15
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			run(t, func(t *testing.T) {
				c, rng := newCluster(t, 3), rand.New(rand.NewPCG(seed, 0))
				c.createTopic("t", []int32{1, 2, 3}, append([]string{"unclean.leader.election.enable", "true"}, forgetful...)...)
				for step := range 25 {
					switch id := 1 + rng.Int32N(3); {
					case c.nodes[id].b == nil:
						c.startInTurn(id)
					case rng.IntN(2) == 0:
						c.stopInTurn(id)
					default:
						c.nodes[id].crash(1, 100)
					}
					time.Sleep(25 * time.Second)
					for leader := c.nodes[c.partition("t").Leader]; leader != nil && rng.IntN(4) > 0; {
						values := [][]byte{nil, fmt.Append(nil, step)}
						leader.keyed("t", 0, fmt.Sprint(step/4+rng.IntN(3)), values[min(1, rng.IntN(3))])
					}
					time.Sleep(time.Duration(rng.IntN(30)) * time.Second)
				}
				for id := int32(1); id <= 3; id++ {
					if c.nodes[id].b == nil {
						c.startInTurn(id)
					}
				}
				time.Sleep(time.Minute)
				require.Len(c.t, c.partition("t").ISR, 3)
				c.requireSameTables(c.nodes[1].committed("t"))
			})
		})
	}
}

// Broker 2 has more of the log than broker 3, but lacks alice in favor of a record that it has not copied yet.
func TestElectionOfAnUnfinishedCopyReplacesTheOtherReplicas(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		c.stopInTurn(2)
		c.nodes[1].keyed("t", 0, "alice", []byte("old"))
		c.nodes[1].keyed("t", 0, "bob", []byte("old"))
		time.Sleep(time.Second)
		c.stopInTurn(3)
		c.nodes[1].keyed("t", 0, "carol", []byte("old"))
		c.nodes[1].keyed("t", 0, "alice", []byte("lost"))
		c.compactAway()
		c.stallCopiesAt(3)
		c.startInTurn(2)
		c.stopInTurn(1)
		c.refused.Store(nil)
		c.startInTurn(3)
		c.elect("t")
		require.EqualValues(t, 2, c.partition("t").Leader)
		c.startInTurn(1)
		time.Sleep(time.Minute)
		require.Len(t, c.partition("t").ISR, 3)
		c.requireSameTables(map[string]string{"bob": "old", "carol": "old"})
		c.nodes[3].requireStray("t-0")
		c.mu.Lock()
		defer c.mu.Unlock()
		require.Contains(t, c.losses[0].String(), "earlier values of their keys")
	})
}
