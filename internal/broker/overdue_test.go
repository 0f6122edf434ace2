package broker

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// readersTime is the delete.retention.ms of a table.
const readersTime = 30 * time.Minute

// createTable makes the topic t, and compacts it. A few more records do not raise its dirty ratio enough for another pass.
func (c *cluster) createTable(replicas ...int32) {
	c.createTopic("t", replicas, "cleanup.policy", "compact", "internal.segment.bytes", "8000", "max.compaction.lag.ms", distantDeadline,
		"delete.retention.ms", fmt.Sprint(readersTime.Milliseconds()))
	for i := range 20 {
		c.tableLeader().keyed("t", 0, strconv.Itoa(i), make([]byte, 1000))
	}
	c.compactTable(replicas...)
}

func (c *cluster) tableLeader() *clusterNode { return c.nodes[c.partition("t").Leader] }

func (c *cluster) compactTable(ids ...int32) {
	c.trickle(time.Minute)
	for _, id := range ids {
		r := c.nodes[id].replica("t")
		r.compaction.Force(r.Log().LogEndOffset())
	}
	time.Sleep(time.Minute)
}

// trickle lets time pass, with a record now and then.
func (c *cluster) trickle(d time.Duration) {
	for ; d > 0; d -= readersTime / 3 {
		c.tableLeader().keyed("t", 0, "busy", []byte("v"))
		time.Sleep(min(d, readersTime/3))
	}
}

// deleteAndCommit writes a tombstone and a marker.
func (c *cluster) deleteAndCommit() {
	c.tableLeader().keyed("t", 0, "0", nil)
	c.tableLeader().inTransaction("t", 0, "other", "v")
	c.tableLeader().endTransaction("t", true)
}

// requireHeld checks the number of tombstones and markers on some brokers.
func (c *cluster) requireHeld(want int, ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		require.EqualValues(c.t, want, c.nodes[id].metric("kbroker_compaction_held"), "broker %d", id)
	}
}

// compaction.K13
func TestReadersTimeCountsFromTheLastReplicasPass(t *testing.T) {
	restart := func(c *cluster) {
		for id := int32(1); id <= 3; id++ {
			c.nodes[id].shutDown(true)
			c.nodes[id].start()
			time.Sleep(30 * time.Second)
		}
	}
	for name, tc := range map[string]struct {
		disturb func(*cluster)
		late    time.Duration
	}{
		"undisturbed":            {func(*cluster) {}, time.Minute},
		"restarts and elections": {restart, 11 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 3, quiet...)
				c.createTable(1, 2, 3)
				c.deleteAndCommit()
				c.compactTable(1, 2)
				c.trickle(readersTime - 5*time.Minute)
				c.compactTable(3)
				due := time.Now().Add(readersTime - time.Minute)
				require.InDelta(t, due.UnixMilli(), c.tableLeader().b.DescribeCompaction(nil)[0].NextPass, 65_000)
				c.trickle(readersTime / 2)
				tc.disturb(c)
				c.trickle(time.Until(due) - time.Second)
				c.requireHeld(2, 1, 2, 3)
				c.trickle(tc.late)
				c.requireHeld(0, 1, 2, 3)
				require.NotEmpty(t, c.partition("t").Integrity.Rises)
			})
		})
	}
}

func TestReadersTimeCountsFromTheRemovalOfAReplica(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, quiet...)
		c.createTable(1, 2)
		c.deleteAndCommit()
		c.compactTable(1)
		c.trickle(readersTime - 5*time.Minute)
		c.reassign("t", 1)
		c.trickle(readersTime - time.Minute)
		c.requireHeld(2, 1)
		c.trickle(2 * time.Minute)
		c.requireHeld(0, 1)
	})
}

func TestCrashesOfASoleReplicaDoNotBeginTheReadersTimeAnew(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1, quiet...)
		c.createTable(1)
		c.deleteAndCommit()
		c.compactTable(1)
		for seed := range uint64(4) {
			c.trickle(readersTime / 3)
			c.nodes[1].crash(seed, 0)
			c.nodes[1].start()
			time.Sleep(2 * time.Minute)
		}
		require.Zero(t, c.nodes[1].b.DescribeCompaction(nil)[0].Tombstones)
	})
}

// compaction.K14
func TestRunningReplicasCompactForAnOverdueRemoval(t *testing.T) {
	for name, first := range map[string]int32{"the leader is ahead": 1, "a follower is ahead": 3} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 3, quiet...)
				c.createTable(1, 2, 3)
				c.deleteAndCommit()
				c.compactTable(first)
				ahead := c.nodes[first].cleanUpTo("t")
				c.trickle(readersTime - 2*time.Minute)
				require.Less(t, c.nodes[2].cleanUpTo("t"), ahead, "nothing is overdue yet")
				c.trickle(readersTime)
				c.requireHeld(2, 1, 2, 3)
				c.trickle(2 * time.Minute)
				c.requireHeld(0, 1, 2, 3)
				require.Equal(t, ahead, c.nodes[2].cleanUpTo("t"), "it goes no further than the others")
			})
		})
	}
}

// What waits for the absent broker 3 stays overdue, and the leader is always ahead of broker 2.
func TestReplicaCompactsForOthersOnceInTheRetention(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, quiet...)
		c.createTable(1, 2, 3)
		c.nodes[3].shutDown(true)
		c.deleteAndCommit()
		before := c.nodes[2].metric("kbroker_compaction_passes_total")
		for end := time.Now().Add(5 * readersTime / 2); time.Now().Before(end); {
			c.compactTable(1)
		}
		require.EqualValues(t, 2, c.nodes[2].metric("kbroker_compaction_passes_total")-before)
	})
}

func TestOnlyAnAbsentOrFailingReplicaRaisesTheAlert(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, quiet...)
		c.createTable(1, 2, 3)
		expect := func(cause private.WaitCause, alerts int) {
			t.Helper()
			waits := c.nodes[1].b.DescribeCompaction(nil)[0].Waits
			require.Len(t, waits, 1)
			require.Equal(t, []any{int32(3), cause, int64(1), int64(1)}, []any{waits[0].ID, waits[0].Cause, waits[0].Tombstones, waits[0].Markers})
			require.EqualValues(t, alerts, c.nodes[1].metric("kbroker_compaction_waits_for_broker", "3"))
			require.Len(t, c.nodes[1].b.TombstoneProblems(), alerts)
		}
		c.nodes[3].shutDown(true)
		c.deleteAndCommit()
		c.compactTable(1, 2)
		expect(private.ReplicaDown, 0)
		c.trickle(readersTime + time.Hour)
		expect(private.ReplicaDown, 1)
		require.Regexp(t, "^0.1 MiB .* which is down: .* slow down", c.nodes[1].b.TombstoneProblems()[0].Message)
		c.config = append([]string{"log.cleaner.enable=false"}, c.config...)
		c.nodes[3].start()
		c.trickle(50 * time.Minute)
		expect(private.ReplicaBehind, 0)
		c.trickle(20 * time.Minute)
		expect(private.ReplicaNotCompacting, 1)
		require.Contains(t, c.nodes[1].b.TombstoneProblems()[0].Message, "kbroker compaction run t")
	})
}

// The tombstones take 28 KB, and the live data 20 KB.
func TestUsersTopicWaitsForAnAbsentReplica(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, quiet...)
		c.createTable(1, 2, 3)
		c.nodes[3].shutDown(true)
		for i := range 400 {
			c.nodes[1].keyed("t", 0, strconv.Itoa(19+i), nil)
		}
		c.compactTable(1, 2)
		c.trickle(readersTime + time.Hour)
		c.requireHeld(400, 1, 2)
		require.NotEqual(t, model.ReleasedDirectory, c.partition("t").Directory(3))
		require.Regexp(t, "^0.1 MiB .* broker drain, or set compaction.coordination.replica.timeout.ms", c.nodes[1].b.TombstoneProblems()[0].Message)
	})
}

// A follower has missed one pass of the others, and no segment becomes full.
func TestPassForTheOthersMakesNoFurtherPassDue(t *testing.T) {
	for _, maxLag := range []string{"9223372036854775807", "600000"} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 3, quiet...)
			c.createTopic("t", []int32{1, 2, 3}, "cleanup.policy", "compact", "delete.retention.ms", "100", "max.compaction.lag.ms", maxLag)
			c.nodes[1].keyed("t", 0, "old", []byte("v"))
			time.Sleep(11 * time.Minute)
			c.compactTable(1, 2, 3)
			write := func(d time.Duration) (passes float64) {
				for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
					c.nodes[1].keyed("t", 0, "k", []byte("v"))
					c.nodes[1].keyed("t", 0, time.Now().String(), nil)
				}
				return c.nodes[1].metric("kbroker_compaction_passes_total")
			}
			write(time.Second)
			c.nodes[3].shutDown(true)
			for id := int32(1); id <= 2; id++ {
				r := c.nodes[id].replica("t")
				r.compaction.Force(r.Log().LogEndOffset())
			}
			write(5 * time.Second)
			ahead := c.nodes[1].cleanUpTo("t")
			c.nodes[3].start()
			settled := write(time.Minute)
			require.Equal(t, settled, write(time.Minute))
			for id := int32(1); id <= 3; id++ {
				require.Equal(t, ahead, c.nodes[id].cleanUpTo("t"), "broker %d, max.compaction.lag.ms=%s", id, maxLag)
			}
			c.configure("t", "max.compaction.lag.ms", "600000") // Without a deadline, the tombstones stay for readers.
			time.Sleep(5 * time.Second)
			c.requireHeld(0, 1, 2, 3)
		})
	}
}

// The table has 20 KB beside 70 KB of overdue tombstones, so 40 KB of dirty records are enough for a pass.
func TestHeldBytesAreNotCleanBytes(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, quiet...)
		c.createTable(1, 2)
		c.nodes[2].shutDown(true)
		for i := range 1000 {
			c.nodes[1].keyed("t", 0, fmt.Sprint("gone", i), nil)
		}
		c.compactTable(1)
		c.trickle(readersTime)
		before := c.nodes[1].cleanUpTo("t")
		for range 40 {
			c.nodes[1].keyed("t", 0, "busy", make([]byte, 1000))
		}
		time.Sleep(time.Minute)
		require.Greater(t, c.nodes[1].cleanUpTo("t"), before)
	})
}
