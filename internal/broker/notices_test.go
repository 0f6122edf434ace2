package broker

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/partition"
)

// These tests and those in tier_test.go show what each notice of a replica is for.

// saved returns what a checkpoint file has for topic t, or -1.
func (n *clusterNode) saved(file string) int64 {
	content, err := vfs.ReadFile(n.fs, "data/"+file)
	require.NoError(n.c.t, err)
	for line := range strings.Lines(string(content)) {
		var offset int64
		if _, err := fmt.Sscanf(line, "t 0 %d", &offset); err == nil {
			return offset
		}
	}
	return -1
}

// waitAt lets a consumer wait for up to an hour at an offset of topic t.
func (n *clusterNode) waitAt(offset int64) <-chan fetched {
	answer := make(chan fetched, 1)
	go func() {
		answer <- n.fetch("t", offset, func(r *FetchRequest) { r.MaxWait, r.MinBytes = time.Hour, 1<<20 })
	}()
	synctest.Wait()
	require.Empty(n.c.t, answer)
	return answer
}

// requireAnswer fails unless a waiting consumer has got an error by the time that the followers have fetched.
func requireAnswer(t *testing.T, answer <-chan fetched, want error) {
	t.Helper()
	time.Sleep(time.Second)
	require.Len(t, answer, 1)
	require.ErrorIs(t, (<-answer).Err, want)
}

func TestEditWorksOutWhatHasMoved(t *testing.T) {
	by := removal.Operator("a test")
	for name, tc := range map[string]struct {
		change func(*partition.Partition) error
		want   replica.Move
	}{
		"nothing":      {func(*partition.Partition) error { return nil }, 0},
		"a new start":  {func(log *partition.Partition) error { return log.By(by).SetLogStartOffset(1) }, replica.Start | replica.Segments},
		"a truncation": {func(log *partition.Partition) error { return log.By(by).Truncate(2) }, replica.Truncated},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 1)
				c.createTopic("t", []int32{1})
				c.write(3)
				moved, err := c.nodes[1].replica("t").Edit(replica.Tier, model.NoEpoch, func(log *partition.Partition) error {
					require.NoError(t, tc.change(log))
					return errDisk // What was done before a failure counts too.
				})
				require.ErrorIs(t, err, errDisk)
				require.Equal(t, tc.want, moved)
			})
		})
	}
}

func TestADeletionThatFailsHalfwayIsAnnounced(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1})
		c.write(3)
		moved, _ := c.nodes[1].replica("t").Edit(replica.Deleter, model.NoEpoch, func(log *partition.Partition) error {
			return errors.Join(log.By(removal.Operator("a test")).SetLogStartOffset(1), errDisk)
		})
		require.True(t, moved.Any(replica.Deleted))
	})
}

func TestCheckpointHearsOfTheHighWatermark(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		time.Sleep(10 * time.Minute)
		c.write(3)
		time.Sleep(10 * time.Second)
		for _, n := range c.nodes {
			require.EqualValues(t, 3, n.saved("replication-offset-checkpoint"), "broker %d", n.id)
		}
	})
}

func TestCheckpointHearsOfANewLogStart(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1})
		c.write(3)
		time.Sleep(10 * time.Minute)
		_, err := c.nodes[1].replica("t").Edit(replica.Tier, model.NoEpoch, func(log *partition.Partition) error {
			return log.By(removal.Operator("a test")).SetLogStartOffset(1)
		})
		require.NoError(t, err)
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, 1, c.nodes[1].saved("log-start-offset-checkpoint"))
	})
}

// deposeWithUncommitted lets broker 1 append two records that nobody else gets, and has broker 2 elected. Healing the links truncates them.
func (c *cluster) deposeWithUncommitted() (heal func()) {
	c.setCut(2, 1, true)
	for range 2 {
		require.NoError(c.t, (<-c.nodes[1].produce("t", "lost", 1, time.Second)).err)
	}
	c.setCut(1, controllerID, true)
	c.nodes[1].replica("t").Stored.Flush()
	time.Sleep(10 * time.Minute)
	require.EqualValues(c.t, 2, c.partition("t").Leader)
	return func() {
		c.setCut(2, 1, false)
		c.setCut(1, controllerID, false)
	}
}

func TestCheckpointHearsOfATruncation(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.write(2)
		n, heal := c.nodes[1], c.deposeWithUncommitted()
		require.EqualValues(t, 4, n.saved("recovery-point-offset-checkpoint"))
		heal()
		c.settles("t")
		require.EqualValues(t, 2, n.saved("recovery-point-offset-checkpoint"))
	})
}

func TestCompactionHearsOfATruncation(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1}, tiny...)
		n := c.nodes[1]
		for i := range 5 {
			n.keyed("t", 0, fmt.Sprint(i), []byte("v"))
		}
		time.Sleep(time.Minute)
		require.EqualValues(t, 4, n.cleanUpTo("t"))
		r := n.replica("t")
		_, err := r.Edit(replica.Tier, model.NoEpoch, func(log *partition.Partition) error {
			return log.By(removal.Operator("a test")).Truncate(2)
		})
		require.NoError(t, err)
		require.LessOrEqual(t, n.cleanUpTo("t"), int64(2))
	})
}

// The log is clean and idle, so nothing else would bring a pass to the value below its new start.
func TestCompactionHearsOfANewLogStart(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1}, "cleanup.policy", "compact,delete", "max.compaction.lag.ms", "60000")
		n := c.nodes[1]
		n.keyed("t", 0, "a", []byte("deleted value"))
		n.keyed("t", 0, "b", []byte("kept value"))
		time.Sleep(10 * time.Minute)
		require.NoError(t, n.deleteRecords("t", 1, time.Second).Err)
		time.Sleep(10 * time.Minute)
		require.False(t, n.holds("t", "deleted value"))
		require.True(t, n.holds("t", "kept value"))
	})
}

// Without its sync, a sealed segment of a topic that has opted out would stay in memory until the next durable point.
func TestSealedSegmentsAreSynced(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, unsynced)
		c.createTopic("t", []int32{1, 2}, "internal.segment.bytes", "100")
		c.write(3)
		for _, n := range c.nodes {
			require.GreaterOrEqual(t, n.replica("t").Log().RecoveryPoint(), int64(2), "broker %d", n.id)
		}
	})
}

func TestConsumersHearOfANewLogStart(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.write(3)
		atLeader, atFollower := c.nodes[1].waitAt(0), c.nodes[2].waitAt(0)
		require.NoError(t, c.nodes[1].deleteRecords("t", 2, time.Minute).Err)
		requireAnswer(t, atLeader, kerr.OffsetOutOfRange)
		requireAnswer(t, atFollower, kerr.OffsetOutOfRange)
	})
}

func TestConsumersHearOfRetention(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1}, "retention.ms", "60000")
		c.write(3)
		waiting := c.nodes[1].waitAt(0)
		time.Sleep(10 * time.Minute)
		requireAnswer(t, waiting, kerr.OffsetOutOfRange)
	})
}

func TestConsumersHearOfANewLeaderEpoch(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		c.write(1)
		answer := make(chan fetched, 1)
		go func() {
			answer <- c.nodes[3].fetch("t", 1, func(r *FetchRequest) { r.MaxWait, r.Partitions[0].CurrentLeaderEpoch = time.Hour, 0 })
		}()
		synctest.Wait()
		c.setCut(3, 2, true) // No response of the new leader wakes it instead.
		c.nodes[1].shutDown(true)
		requireAnswer(t, answer, kerr.FencedLeaderEpoch)
	})
}

func TestWaitingRequestsHearOfARemovedReplica(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.setCut(2, 1, true)
		write, read := c.nodes[1].produce("t", "a", -1, time.Hour), c.nodes[1].waitAt(0)
		c.deleteTopic("t")
		time.Sleep(time.Second)
		require.Len(t, write, 1)
		require.ErrorIs(t, (<-write).err, kerr.NotEnoughReplicasAfterAppend)
		require.Len(t, read, 1)
	})
}

// The tracker of clients has no state for a partition that nobody has read, except for what an election tells it.
func TestClientTrackerHearsOfAnElection(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		tracked := reflect.ValueOf(&c.nodes[2].replica("t").consumers).Elem()
		require.True(t, tracked.IsZero())
		c.nodes[1].shutDown(true)
		synctest.Wait()
		require.False(t, tracked.IsZero())
	})
}

func TestCompactionHearsOfARoll(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1}, tiny...)
		n := c.nodes[1]
		for range 3 {
			n.keyed("t", 0, "k", []byte("v"))
			time.Sleep(time.Minute)
		}
		require.EqualValues(t, 2, n.cleanUpTo("t"))
	})
}

// max.compaction.lag.ms counts from these records, although they fill no segment.
func TestCompactionHearsOfTheFirstCommitInAnIdleLog(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1}, "cleanup.policy", "compact", "max.compaction.lag.ms", "60000")
		n := c.nodes[1]
		time.Sleep(10 * time.Minute)
		n.keyed("t", 0, "k", []byte("old value"))
		n.keyed("t", 0, "k", []byte("new value"))
		time.Sleep(5 * time.Minute)
		require.False(t, n.holds("t", "old value"))
	})
}

// The controller removes the follower at the end of its session, long before the leader would look at it.
func TestWritersHearOfASmallerISR(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "replica.lag.time.max.ms=3600000")
		c.createTopic("t", []int32{1, 2})
		c.write(1)
		c.nodes[2].crash(1, 0)
		write := c.nodes[1].produce("t", "a", -1, time.Minute)
		require.Eventually(t, func() bool { return len(c.partition("t").ISR) == 1 }, time.Minute, 10*time.Millisecond)
		synctest.Wait()
		require.Len(t, write, 1)
		require.NoError(t, (<-write).err)
	})
}

// The session leaves an idle partition out of its requests. Unless it names it again, its follower never rejoins the ISR.
func TestFollowersSessionHearsThatItHasLeftTheISR(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.write(1)
		c.setCut(2, 1, true) // From now on the test fetches in its place.
		time.Sleep(time.Second)
		w := c.nodes[1].watcher(asFollower, "t")
		w.parts["t"].Offset, w.parts["t"].FollowerIncarnation = 1, c.nodes[2].replica("t").Stored.Incarnation()
		w.settle()
		require.Empty(t, w.watch.AppendMoved(nil))
		c.nodes[2].shutDown(true)
		synctest.Wait()
		require.Len(t, w.watch.AppendMoved(nil), 1)
	})
}

// The start moves without a notice, so the consumer shows when the readers are next woken.
func TestReadersHearOfAConfirmedLogStart(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.write(3)
		c.setCut(2, 1, true)
		time.Sleep(time.Second)
		waiting := c.nodes[1].waitAt(0)
		r := c.nodes[1].replica("t")
		r.DoubtLogStart(2)
		require.NoError(t, r.Log().By(removal.Operator("a test")).SetLogStartOffset(2))
		require.NoError(t, c.nodes[1].fetch("t", 3, func(req *FetchRequest) {
			req.ReplicaID, req.ReplicaEpoch = 2, c.nodes[2].b.Epoch()
			req.Partitions[0].FollowerLogStartOffset, req.Partitions[0].FollowerIncarnation = 2, c.nodes[2].replica("t").Stored.Incarnation()
		}).Err)
		requireAnswer(t, waiting, kerr.OffsetOutOfRange)
	})
}
