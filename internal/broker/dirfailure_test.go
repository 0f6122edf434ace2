package broker

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition"
)

var errDisk = errors.New("the disk is gone")

// twoDisks starts a cluster whose first broker has two directories, the second of which can be made to fail, and topics in
// both, led by it. It returns those in the first and in the second directory.
func twoDisks(t *testing.T, config ...string) (c *cluster, first, second []string) {
	c = newCluster(t, 2, config...)
	n := c.nodes[1]
	n.shutDown(false)
	n.dirs = []string{"data", "more"}
	n.faults = faultfs.New(n.fs, 1)
	n.start()
	for i := range 6 {
		topic := fmt.Sprint("t", i)
		c.createTopic(topic, []int32{1, 2})
		n.must(topic, "a")
		if _, err := n.fs.Stat(filepath.Join("data", topic+"-0")); err == nil {
			first = append(first, topic)
		} else {
			second = append(second, topic)
		}
	}
	require.Len(t, first, 3)
	require.Len(t, second, 3)
	return c, first, second
}

// failDisk makes everything below a path fail.
func (n *clusterNode) failDisk(path string) {
	n.faults.SetHook(func(c faultfs.Call) error {
		if strings.HasPrefix(c.Path, path) {
			return errDisk
		}
		return nil
	})
}

// One directory fails: others lead what was in it, at once, and the broker serves the rest.
func TestLeadersLeaveAFailedDirectory(t *testing.T) {
	run(t, func(t *testing.T) {
		c, first, second := twoDisks(t)
		n := c.nodes[1]
		n.failDisk("more")
		require.ErrorIs(t, (<-n.produce(second[0], "x", 1, time.Second)).err, kerr.KafkaStorageError)
		time.Sleep(time.Millisecond)
		for _, topic := range second {
			require.EqualValues(t, 2, c.partition(topic).Leader, topic)
			require.Equal(t, []int32{2}, c.partition(topic).ISR)
			c.nodes[2].must(topic, "b")
		}
		for _, topic := range first {
			require.EqualValues(t, 1, c.partition(topic).Leader, topic)
			n.must(topic, "b")
		}
		require.Equal(t, []string{"data"}, onlineDirs(n.b))

		before := map[string]int64{}
		for _, topic := range second {
			before[topic] = c.partition(topic).Incarnation(1)
		}
		n.crash(1, 100) // and the disk is repaired
		n.start()
		for _, topic := range append(first, second...) {
			c.settles(topic)
		}
		for _, topic := range second {
			require.Equal(t, before[topic], c.partition(topic).Incarnation(1), "an offline directory is not a lost one")
		}
	})
}

// A directory that is missing when the broker starts is offline, not lost, also when it comes back much later.
func TestMissingDirectoryAtAStart(t *testing.T) {
	run(t, func(t *testing.T) {
		c, first, second := twoDisks(t)
		n := c.nodes[1]
		was := c.partition(second[0]).Incarnation(1)
		n.crash(1, 100)
		n.faults = faultfs.New(n.fs, 1)
		n.failDisk("more")
		n.start()
		c.settles(first[0])
		c.nodes[2].must(second[0], "b")
		require.ErrorIs(t, (<-n.produce(second[0], "x", 1, time.Second)).err, kerr.KafkaStorageError)
		n.crash(1, 100)
		n.start()
		c.settles(second[0])
		require.Equal(t, was, c.partition(second[0]).Incarnation(1))
	})
}

// One log is damaged, its directory works: only this replica is given up, and a restart that can read it brings it back.
func TestLeaderOfADamagedLogIsReplaced(t *testing.T) {
	run(t, func(t *testing.T) {
		c, first, _ := twoDisks(t)
		n := c.nodes[1]
		n.failDisk(filepath.Join("data", first[0]+"-0"))
		require.ErrorIs(t, (<-n.produce(first[0], "x", 1, time.Second)).err, kerr.KafkaStorageError)
		time.Sleep(time.Millisecond)
		require.EqualValues(t, 2, c.partition(first[0]).Leader)
		require.EqualValues(t, 1, c.partition(first[1]).Leader)
		require.Equal(t, []string{"data", "more"}, onlineDirs(n.b))
		require.Equal(t, model.LostDirectory, c.partition(first[0]).Directory(1))
		c.nodes[2].must(first[0], "b")
		n.crash(1, 100)
		n.start()
		c.settles(first[0])
		require.Equal(t, n.replica(first[0]).Stored.Dir().ID(), c.partition(first[0]).Directory(1))
	})
}

// A full disk refuses appends and is no reason to give anything up.
func TestFullDiskIsNotAFailedOne(t *testing.T) {
	run(t, func(t *testing.T) {
		c, first, _ := twoDisks(t)
		n := c.nodes[1]
		n.faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		})
		require.ErrorIs(t, (<-n.produce(first[0], "x", 1, time.Second)).err, kerr.KafkaStorageError)
		time.Sleep(time.Minute)
		require.Len(t, onlineDirs(n.b), 2)
		require.EqualValues(t, 1, c.partition(first[0]).Leader)
		n.faults.SetHook(nil)
		n.must(first[0], "b")
	})
}

// A broker must stop when it has no directory left, or cannot report that other brokers must lead.
func TestBrokerEndsWithItsLastDirectory(t *testing.T) {
	run(t, func(t *testing.T) {
		c, first, _ := twoDisks(t)
		n := c.nodes[1]
		n.failDisk("")
		for _, topic := range []string{"t0", "t1", "t2", "t3", "t4", "t5"} {
			<-n.produce(topic, "x", 1, time.Second)
		}
		time.Sleep(time.Millisecond)
		require.True(t, n.alive.failed.Load())
		require.EqualValues(t, 2, c.partition(first[0]).Leader, "the others were told before")
		n.crash(1, 100)
	})
	run(t, func(t *testing.T) {
		c, _, second := twoDisks(t)
		n := c.nodes[1]
		c.setCut(1, controllerID, true)
		n.failDisk("more")
		<-n.produce(second[0], "x", 1, time.Second)
		time.Sleep(25 * time.Second)
		require.False(t, n.alive.failed.Load())
		time.Sleep(10 * time.Second)
		require.True(t, n.alive.failed.Load(), "log.dir.failure.timeout.ms has passed")
		n.crash(1, 100)
	})
}

func onlineDirs(b *Broker) (paths []string) {
	for _, d := range b.LogDirs(nil) {
		if d.Err == nil {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// A replica in an offline directory does not block compaction for ever. After compaction.coordination.replica.timeout.ms it starts empty
// in a working directory. The old log is discarded if its directory returns.
func TestAReplicaLeavesADirectoryThatStaysOffline(t *testing.T) {
	run(t, func(t *testing.T) {
		c, _, second := twoDisks(t, append(quiet, "compaction.coordination.replica.timeout.ms=3600000")...)
		c.setBrokers("log.cleanup.policy", "compact")
		n, topic := c.nodes[1], second[0]
		n.failDisk("more")
		n.keyed("t0", 0, "k", []byte("v")) // the next checkpoint finds the failure
		time.Sleep(50 * time.Minute)
		require.Equal(t, []int32{2}, c.partition(topic).ISR)
		time.Sleep(20 * time.Minute)
		require.ElementsMatch(t, []int32{1, 2}, c.partition(topic).ISR)
		require.Equal(t, "data", n.replica(topic).Stored.Dir().Path())
		c.nodes[c.partition(topic).Leader].keyed(topic, 0, "k", []byte("after"))
		n.crash(1, 100) // and the disk is repaired
		n.start()
		c.settles(topic)
		require.Equal(t, "data", n.replica(topic).Stored.Dir().Path())
		require.Equal(t, c.nodes[2].replica(topic).Log().LogEndOffset(), n.replica(topic).Log().LogEndOffset())
	})
}

// A background flush can meet a log that is being deleted. That must not be reported as a failure.
func TestFlushOfADeletedLogIsNoFailure(t *testing.T) {
	run(t, func(t *testing.T) {
		c, topics, _ := twoDisks(t)
		n := c.nodes[1]
		r := n.replica(topics[0])
		flushes := 0
		n.faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpSyncDir && c.Path == "data" { // the folder has another name now
				flushes++
				r.Stored.Flush()
			}
			return nil
		})
		c.deleteTopic(topics[0])
		n.faults.SetHook(nil)
		require.Positive(t, flushes)
		require.ErrorIs(t, r.Log().Err(), partition.ErrDeleted)
		r.Stored.Flush()
		require.NoError(t, r.Stored.Err())
	})
}
