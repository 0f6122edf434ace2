package broker

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
)

// createSegmented creates topic t on three brokers, with two records to a segment.
func (c *cluster) createSegmented(configs ...string) {
	c.createTopic("t", []int32{1, 2, 3}, append(configs, "internal.segment.bytes", "150")...)
}

// write appends records to topic t, and waits until the followers know that they are committed.
func (c *cluster) write(count int) {
	for i := range count {
		c.nodes[c.partition("t").Leader].must("t", fmt.Sprint(i))
	}
	time.Sleep(time.Second)
}

// deleteByHand removes the segments of topic t that begin in a range of offsets, and the files that would tell of them.
func (n *clusterNode) deleteByHand(from, to int) {
	entries, err := n.fs.ReadDir("data/t-0")
	require.NoError(n.c.t, err)
	for _, e := range entries {
		ext := filepath.Ext(e.Name())
		base, err := strconv.Atoi(strings.TrimSuffix(e.Name(), ext))
		if err == nil && from <= base && base < to || ext == ".tmp" || ext == ".deleted" {
			require.NoError(n.c.t, n.fs.Remove("data/t-0/"+e.Name()))
		}
	}
}

// requireBounds checks that all replicas of topic t are in sync and hold the same records from start up to end.
func (c *cluster) requireBounds(start, end int64) {
	c.t.Helper()
	time.Sleep(10 * time.Second)
	c.settles("t")
	o := c.nodes[1].replica("t").Log().Offsets()
	require.Equal(c.t, []int64{start, end}, []int64{o.LogStart, o.HighWatermark})
}

// setAside returns the brokers that have saved truncated records.
func (c *cluster) setAside() (ids []int32) {
	for id := range int32(len(c.nodes)) {
		entries, err := c.nodes[id+1].fs.ReadDir("data")
		require.NoError(c.t, err)
		for _, e := range entries {
			if strings.Contains(e.Name(), "truncated") {
				ids = append(ids, id+1)
			}
		}
	}
	return ids
}

// replica.R5
func TestLostFirstSegmentsAreFetchedAgain(t *testing.T) {
	for _, lost := range []int{24, 28} {
		for name, order := range map[string]struct{ stop, start []int32 }{
			"follower":                    {[]int32{1}, []int32{1}},
			"leader that has not fetched": {[]int32{3, 2, 1}, []int32{1, 3, 2}},
		} {
			t.Run(fmt.Sprint(name, " ", lost), func(t *testing.T) {
				run(t, func(t *testing.T) {
					c := newCluster(t, 3)
					c.createSegmented()
					c.write(28)
					_, err := c.nodes[1].replica("t").Log().Roll()
					require.NoError(t, err)
					c.stopInTurn(order.stop...)
					c.nodes[1].deleteByHand(0, lost)
					c.startInTurn(1)
					c.stopInTurn(1) // a restart does not make the start right
					c.startInTurn(order.start...)
					c.requireBounds(0, 28)
					require.Empty(t, c.lossKinds())
				})
			})
		}
	}
}

// A follower of an earlier release applies retention itself, and does not list a start at the base of a segment in the checkpoint.
func TestRetentionOfAnEarlierReleaseIsNotPassedOn(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createSegmented()
		c.write(28)
		c.stopInTurn(3, 2)
		_, err := c.nodes[1].replica("t").Log().By(removal.Retention(true)).Retain(time.Now().Add(8 * 24 * time.Hour))
		require.NoError(t, err)
		c.stopInTurn(1)
		require.NoError(t, c.nodes[1].fs.Remove("data/"+string(logdir.LogStarts)))
		c.startInTurn(1, 2, 3)
		c.requireBounds(0, 28)
	})
}

func TestDeletedRecordsAreNotFetchedAgain(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createSegmented()
		c.write(28)
		c.stopInTurn(3, 2)
		require.NoError(t, c.nodes[1].deleteRecords("t", 10, time.Minute).Err)
		c.stopInTurn(1)
		c.nodes[1].deleteByHand(0, 24)
		c.startInTurn(1, 2, 3)
		c.requireBounds(10, 28)
	})
}

func TestLogBelowADoubtfulStartIsSetAside(t *testing.T) {
	for _, byHand := range []bool{true, false} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.createSegmented()
			c.write(10)
			c.stopInTurn(3)
			c.write(18)
			c.stopInTurn(2)
			start, saved := int64(0), []int32{3}
			if !byHand {
				start, saved = 24, nil
				require.NoError(t, c.nodes[1].deleteRecords("t", 24, time.Minute).Err)
			}
			c.stopInTurn(1)
			c.nodes[1].deleteByHand(0, 24)
			c.startInTurn(1, 3)
			c.stopInTurn(1) // broker 3 leads, and must not pass on the start that it has copied
			c.startInTurn(2, 1)
			c.requireBounds(start, 28)
			require.Equal(t, saved, c.setAside())
		})
	}
}

func TestOnlyTheLeaderAppliesRetention(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, "log.retention.check.interval.ms=5000")
		c.createSegmented()
		c.write(28)
		c.stopInTurn(2)
		c.config = append(c.config, "log.retention.ms=1000")
		c.startInTurn(2)
		c.requireBounds(0, 28)
		c.configure("t", "retention.ms", "1000")
		c.requireBounds(28, 28)
		for _, n := range c.nodes {
			require.False(t, n.holds("t", "27"), "broker %d frees its disk", n.id)
		}
	})
}

func TestAbortedRecordsStayAbortedWhenTheyAreFetchedAgain(t *testing.T) {
	for lost := 1; lost <= 4; lost++ {
		for _, open := range []bool{false, true} {
			for _, crash := range []bool{false, true} {
				t.Run(fmt.Sprintf("lost=%d,open=%t,crash=%t", lost, open, crash), func(t *testing.T) {
					run(t, func(t *testing.T) {
						c := newCluster(t, 3)
						c.createTopic("t", []int32{1, 2, 3}, "internal.segment.bytes", "100")
						leader, n := c.nodes[1], c.nodes[2]
						leader.inTransaction("t", 0, "a", "aborted")
						leader.inTransaction("t", 1, "b", "aborted")
						if !open {
							leader.endTransaction("t", false)
						}
						for key, value := range otherKeys {
							leader.keyed("t", 0, key, []byte(value))
						}
						if time.Sleep(time.Second); crash {
							n.crash(1, 100)
						} else {
							c.stopInTurn(2)
						}
						if n.deleteByHand(0, lost); open {
							leader.endTransaction("t", false)
						}
						c.startInTurn(2)
						c.requireBounds(0, 6)
						require.Equal(t, otherKeys, n.committed("t"))
					})
				})
			}
		}
	}
}

func TestTheOnlyReplicaReportsLostSegmentsOnce(t *testing.T) {
	for _, lost := range [][2]int{{0, 4}, {24, 28}} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.createTopic("t", []int32{1}, "internal.segment.bytes", "150")
			c.write(28)
			c.stopInTurn(1)
			c.nodes[1].deleteByHand(lost[0], lost[1])
			for range 2 {
				c.startInTurn(1)
				require.Equal(t, 1, strings.Count(fmt.Sprint(c.lossKinds()), "missing_files"), "%v", lost)
				c.stopInTurn(1)
			}
		})
	}
}

func TestALostFirstSegmentIsRepairedIfTheLogStartsInsideABatch(t *testing.T) {
	for _, keepsCheckpoint := range []bool{true, false} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 3)
			n := c.nodes[1]
			c.createSegmented()
			_, err := n.replica("t").appendAsLeader(batchOf(t, "a", "b", "c"), -1, partition.AppendOptions{ProduceVersion: 9}, nil)
			require.NoError(t, err)
			c.write(25)
			require.NoError(t, n.b.DeleteRecords(t.Context(), time.Minute, []DeleteRecordsPartition{{Topic: "t", Offset: 2}})[0].Err)
			c.stopInTurn(1)
			if n.deleteByHand(0, 3); !keepsCheckpoint {
				require.NoError(t, n.fs.Remove("data/"+string(logdir.LogStarts)))
			}
			for range 2 {
				c.startInTurn(1)
				c.requireBounds(2, 28)
				require.Empty(t, n.scrub(false))
				c.stopInTurn(1)
			}
		})
	}
}

func (c *cluster) requireNoDamageFound() {
	c.t.Helper()
	for _, n := range c.nodes {
		require.Zero(c.t, n.metric("kbroker_damage_found_total"), "broker %d", n.id)
	}
}

// The followers are down, so they still have the records that the leader is deleting when its power fails.
func TestAPowerFailureDuringADeletionIsNoDamage(t *testing.T) {
	for name, trim := range map[string]func(*cluster){
		"retention":     func(c *cluster) { c.configure("t", "retention.bytes", "300"); time.Sleep(time.Second) },
		"DeleteRecords": func(c *cluster) { c.nodes[1].deleteRecords("t", 5, time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			for at, operations := -1, 0; at < operations; at += 2 {
				run(t, func(t *testing.T) {
					c := newCluster(t, 3, "log.retention.check.interval.ms=1000", unsynced)
					n := c.nodes[1]
					c.createSegmented()
					c.write(8)
					c.stopInTurn(3, 2, 1)
					n.faults = faultfs.New(n.fs, 1)
					c.startInTurn(1)
					if count := n.losesPower(at, func() { trim(c) }); at < 0 {
						require.Positive(t, n.replica("t").Log().LogStartOffset())
						operations = count
						return
					}
					c.configure("t", "retention.bytes", "-1")
					c.startInTurn(1, 2, 3)
					c.settles("t")
					c.requireNoDamageFound()
				})
			}
		})
	}
}

// Broker 3 starts over at the leader's log start, crashes, and then leads broker 2, which still has the deleted records.
func TestACrashAfterStartingOverAtTheLeadersStartIsNoDamage(t *testing.T) {
	for _, copied := range []int{0, 4} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.createSegmented()
			c.write(copied)
			c.stopInTurn(3)
			c.write(12 - copied)
			c.stopInTurn(2)
			require.NoError(t, c.nodes[1].deleteRecords("t", 12, time.Minute).Err)
			c.startInTurn(3)
			c.stopInTurn(1)
			c.nodes[3].crash(1, 100)
			c.startInTurn(3, 2, 1)
			c.requireBounds(12, 12)
			c.requireNoDamageFound()
		})
	}
}
