package broker

import (
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

var shortageStride = flag.Int("shortage-stride", 23, "begin a shortage at every n-th file operation; 1 tries all")

// A shortage begins at one file operation after the other, and lasts for one operation or for many. Afterwards the broker
// must do all of its work without a restart, and must have lost nothing.
func TestEveryShortagePasses(t *testing.T) {
	long.Test(t)
	const space = faultfs.OpCreate | faultfs.OpWrite | faultfs.OpMkdirAll | faultfs.OpRename | faultfs.OpSync | faultfs.OpSyncDir
	const files = faultfs.OpOpen | faultfs.OpCreate | faultfs.OpReadDir | faultfs.OpSyncDir | faultfs.OpRemoveAll
	for i, rule := range []faultfs.Rule{
		{Ops: space, Err: syscall.ENOSPC, Count: 1, Partial: 10}, {Ops: space, Err: syscall.EDQUOT, Count: 40},
		{Ops: files, Err: syscall.EMFILE, Count: 1}, {Ops: files, Err: syscall.ENFILE, Count: 40},
	} {
		for rule.Nth = 1 + 3*i%*shortageStride; ; rule.Nth += *shortageStride {
			struck := true // if -run skips this one
			t.Run(fmt.Sprintf("%v at %d", rule.Err, rule.Nth), func(t *testing.T) {
				run(t, func(t *testing.T) { struck = outlastShortage(t, rule) })
			})
			if !struck || rule.Nth > 1000 {
				break
			}
		}
		require.Greater(t, rule.Nth, 100, "the story has too few file operations")
	}
}

// busyBroker does a little of everything on broker 1, and remembers what was acknowledged.
type busyBroker struct {
	*cluster
	n     *clusterNode
	acked map[string][]string
}

func (b *busyBroker) write(topics ...string) {
	for _, topic := range topics {
		leader := b.nodes[b.partition(topic).Leader]
		value := fmt.Sprintf("<%d>", time.Now().UnixMilli())
		if leader != nil && (<-leader.produce(topic, value, -1, time.Second)).err == nil {
			b.acked[topic] = append(b.acked[topic], value)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (b *busyBroker) requireAcked() {
	for topic, values := range b.acked {
		b.settles(topic)
		stored := string(content(b.t, b.n.replica(topic)))
		for _, v := range values {
			require.Contains(b.t, stored, v, topic)
		}
	}
}

func outlastShortage(t *testing.T, rule faultfs.Rule) (struck bool) {
	c := newCluster(t, 2, "log.segment.delete.delay.ms=1000", "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=1000")
	n := c.nodes[1]
	n.shutDown(false)
	n.dirs, n.faults = []string{"data", "more"}, faultfs.New(n.fs, 1)
	n.start()
	b := &busyBroker{c, n, map[string][]string{}}
	small := []string{"internal.segment.bytes", "200"}
	c.createTopic("led", []int32{1, 2}, small...)
	c.createTopic("followed", []int32{2, 1}, "flush.messages", "1")
	c.createTopic("moved", []int32{1})
	c.createTopic("trimmed", []int32{2, 1}, small...)
	c.createTopic("compacted", []int32{1}, tiny...)
	c.createTopic("deleted", []int32{1})
	b.write("led", "followed", "moved", "deleted")
	c.nodes[2].must("trimmed", "a", "b", "c", "d", "e")
	target := n.elsewhere("moved")
	for range 3 {
		n.keyed("compacted", 0, "k", []byte("v"))
	}

	shortage := n.faults.Add(rule)
	c.createTopic("new", []int32{1, 2})
	c.createTopic("alone", []int32{1})
	refusedMove := n.move("moved", target) // If the journal has failed, its checkpoint has met the shortage too, and the log is offline.
	b.write("led", "led", "followed", "moved", "new", "alone")
	c.deleteTopic("deleted")
	delete(b.acked, "deleted")
	c.nodes[2].deleteRecords("trimmed", 4, time.Second)
	c.setCut(1, 2, true) // broker 1 takes a record that it must truncate later
	c.setCut(1, controllerID, true)
	<-n.produce("led", "diverged", 1, time.Second)
	time.Sleep(5 * time.Second)
	b.write("led")
	c.setCut(1, 2, false)
	c.setCut(1, controllerID, false)
	time.Sleep(3 * time.Second)
	b.write("led", "followed", "moved", "new", "alone")
	struck = shortage.Fired() > 0
	shortage.Remove()

	time.Sleep(40 * time.Second)
	if refusedMove != nil {
		require.ErrorIs(t, refusedMove, kerr.KafkaStorageError)
		require.NoError(t, n.move("moved", target))
		time.Sleep(5 * time.Second)
	}
	require.Len(t, onlineDirs(n.b), 2)
	require.Empty(t, n.b.Shortages())
	require.Zero(t, n.metric("kbroker_log_dir_full"))
	for _, topic := range []string{"led", "followed", "moved", "new", "alone", "trimmed"} {
		c.settles(topic)
		c.nodes[c.partition(topic).Leader].must(topic, "last")
		b.acked[topic] = append(b.acked[topic], "last")
	}
	require.Equal(t, target, n.replica("moved").Stored.Dir().Path())
	require.EqualValues(t, 4, n.replica("trimmed").Log().LogStartOffset())
	require.EqualValues(t, 2, n.cleanUpTo("compacted"))
	var folders []string
	for _, d := range n.b.o.Dirs {
		found, _, err := d.Scan()
		require.NoError(t, err)
		for _, f := range found {
			require.Equal(t, logdir.Live, f.State, f.Path)
			folders = append(folders, f.Topic)
		}
	}
	require.ElementsMatch(t, []string{"led", "followed", "moved", "trimmed", "compacted", "new", "alone"}, folders)
	b.requireAcked()
	n.crash(1, 100)
	n.start()
	b.requireAcked()
	return struck
}

const smallVolume = 8 << 20

// smallDisks starts brokers on volumes of smallVolume bytes, with a ballast.
func smallDisks(t *testing.T, brokers int) *cluster {
	c := newCluster(t, brokers)
	for _, n := range c.nodes {
		n.fs.SetCapacity(smallVolume)
		n.b.o.Dirs[0].KeepBallast()
	}
	time.Sleep(6 * time.Second)
	return c
}

var largeValue = strings.Repeat("x", 20_000)

// fill produces until the leader refuses.
func (n *clusterNode) fill(topic string) {
	for {
		if got := <-n.produce(topic, largeValue, -1, time.Second); got.err != nil {
			require.ErrorIs(n.c.t, got.err, kerr.KafkaStorageError)
			return
		}
		time.Sleep(time.Second)
	}
}

// crowd lets another program take all that is free.
func (n *clusterNode) crowd() {
	require.ErrorIs(n.c.t, vfs.WriteFile(n.fs, fmt.Sprint("other", n.free()), make([]byte, smallVolume)), syscall.ENOSPC)
}

func (n *clusterNode) free() int64 {
	_, free, err := n.fs.Usage("data")
	require.NoError(n.c.t, err)
	return free
}

// All records are in one active segment, and the periodic check of retention is minutes away.
func TestEveryRemedyFreesAFullDisk(t *testing.T) {
	long.Test(t)
	for name, remedy := range map[string]func(c *cluster){
		"retention.ms":              func(c *cluster) { c.configure("big", "retention.ms", "1000") },
		"retention.ms keeping some": func(c *cluster) { c.configure("big", "retention.ms", "12000") },
		"retention.bytes":           func(c *cluster) { c.configure("big", "retention.bytes", "50000") },
		"delete all records":        func(c *cluster) { require.NoError(c.t, c.nodes[1].deleteRecords("big", -1, time.Minute).Err) },
		"delete most records": func(c *cluster) {
			end := c.nodes[1].replica("big").Log().LogEndOffset()
			require.NoError(c.t, c.nodes[1].deleteRecords("big", end-3, time.Minute).Err)
		},
		"delete the topic": func(c *cluster) { c.deleteTopic("big") },
		"move it away":     func(c *cluster) { c.reassign("big", 3) },
	} {
		for _, crowded := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, to the last block: %t", name, crowded), func(t *testing.T) {
				run(t, func(t *testing.T) { freeFullDisks(t, remedy, crowded) })
			})
		}
	}
}

func freeFullDisks(t *testing.T, remedy func(c *cluster), crowded bool) {
	c := smallDisks(t, 3)
	c.nodes[3].fs.SetCapacity(1 << 30)
	full := []*clusterNode{c.nodes[1], c.nodes[2]}
	c.createTopic("big", []int32{1, 2})
	c.createTopic("small", []int32{1, 2})
	c.nodes[1].fill("big")
	for _, n := range full {
		require.InDelta(t, smallVolume/8, n.free(), 100_000, "the reserve is left")
		if crowded {
			n.crowd()
		}
	}
	time.Sleep(6 * time.Second)
	require.ErrorIs(t, (<-c.nodes[1].produce("small", "a", 1, time.Second)).err, kerr.KafkaStorageError)
	require.EqualValues(t, 1, c.nodes[1].metric("kbroker_log_dir_full"))
	require.Zero(t, c.nodes[1].b.LogDirs(nil)[0].UsableBytes)

	remedy(c)
	time.Sleep(6 * time.Second)
	for _, n := range full {
		require.Greater(t, n.free(), int64(smallVolume/2))
		require.Zero(t, n.metric("kbroker_log_dir_full"))
	}
	c.nodes[1].must("small", "b")
	if c.quorum.Image().Topic("big") != nil {
		c.settles("big")
	}
}

func TestDeleteRecordsFreesAFullFollowerThatIsBehind(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 2)
		leader, follower := c.nodes[1], c.nodes[2]
		leader.fs.SetCapacity(1 << 30)
		c.createTopic("big", []int32{1, 2})
		for range smallVolume / len(largeValue) {
			leader.must("big", largeValue)
		}
		require.Equal(t, []int32{1}, c.partition("big").ISR)
		require.Greater(t, follower.free(), int64(smallVolume/8*6/8), "most of the reserve is left")
		require.NoError(t, leader.deleteRecords("big", follower.replica("big").Log().LogEndOffset()-2, 10*time.Second).Err)
		c.settles("big")
	})
}

func TestCompactionFreesAFullDisk(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1}, "cleanup.policy", "compact")
		for !n.b.o.Dirs[0].Full() {
			for !n.b.o.Dirs[0].Full() {
				n.keyed("t", 0, "k", []byte(largeValue))
			}
			time.Sleep(6 * time.Second) // A full disk gives up its journal, and may then take records again.
		}
		c.configure("t", "max.compaction.lag.ms", "1000")
		time.Sleep(10 * time.Second)
		require.Greater(t, n.free(), int64(smallVolume/2))
	})
}

// The pass reads more at a time than the disk has room for, but writes only one record.
func TestCompactionFreesADiskThatIsAlmostFull(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1}, "cleanup.policy", "compact")
		for range smallVolume / 2 / len(largeValue) {
			n.keyed("t", 0, "k", []byte(largeValue))
		}
		time.Sleep(11 * time.Minute) // The journal is gone by then, so that nothing else frees space.
		require.NoError(t, vfs.WriteFile(n.fs, "other", make([]byte, n.free()-n.b.o.Dirs[0].Reserve()*5/4)))
		time.Sleep(6 * time.Second)
		require.False(t, n.b.o.Dirs[0].Full())
		c.configure("t", "max.compaction.lag.ms", "1000")
		time.Sleep(70 * time.Second) // Only a full disk removes replaced segments before log.segment.delete.delay.ms.
		require.Greater(t, n.free(), int64(smallVolume/2))
	})
}

func TestAPassOfTheCleanerDoesNotFillTheDisk(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1}, "cleanup.policy", "compact")
		for i := range smallVolume / 2 / len(largeValue) {
			n.keyed("t", 0, fmt.Sprint(max(i, 1)), []byte(largeValue))
		}
		c.setBrokers("log.cleaner.io.max.bytes.per.second", "1000000")
		c.configure("t", "max.compaction.lag.ms", "1000")
		for range 300 {
			time.Sleep(100 * time.Millisecond)
			require.False(t, n.b.o.Dirs[0].Full())
		}
		require.Zero(t, n.cleanUpTo("t"))
		n.fs.SetCapacity(2 * smallVolume)
		time.Sleep(time.Minute)
		require.Positive(t, n.cleanUpTo("t"))
	})
}

func TestCoordinatorsWriteWithinABoundWhileProducersAreRefused(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 2)
		n := c.nodes[1]
		c.createTopic("big", []int32{1, 2})
		n.fill("big")
		c.createTopic(model.GroupMetadataTopic, []int32{1, 2}) // the first consumer comes
		r, written := n.replica(model.GroupMetadataTopic), 0
		for ; ; written++ {
			batch := record.Batch(batchOf(t, strings.Repeat("o", 1000)))
			if _, err := r.appendAsLeader(batch, -1, partition.AppendOptions{Origin: partition.Coordinator}, nil); err != nil {
				require.ErrorIs(t, err, kerr.KafkaStorageError)
				break
			}
		}
		require.Greater(t, written, 400)
		require.Greater(t, n.free(), int64(smallVolume/8/4))
		c.settles(model.GroupMetadataTopic)
		require.EqualValues(t, written, r.Log().HighWatermark())
	})
}

func TestATopicCreatedOnFullDisksGetsLeadersLater(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 3)
		for _, n := range c.nodes {
			n.fs.SetCapacity(0)
		}
		time.Sleep(6 * time.Second)
		c.createTopic("late", []int32{1, 2, 3})
		time.Sleep(time.Minute)
		require.Equal(t, model.NoLeader, c.partition("late").Leader)
		require.Equal(t, "replica-offline", c.nodes[1].b.Shortages()[0].Code)
		require.Contains(t, c.nodes[1].b.Shortages()[0].Message, "1 replicas on broker 1")
		for _, n := range c.nodes {
			n.fs.SetCapacity(smallVolume)
		}
		c.settles("late")
		c.nodes[c.partition("late").Leader].must("late", "a")
	})
}

// Dynamic keys: log.dir.reserve.bytes
func TestASmallerReserveOpensAFullDisk(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 1)
		c.createTopic("big", []int32{1})
		c.nodes[1].fill("big")
		c.setBrokers("log.dir.reserve.bytes", "100000")
		time.Sleep(2 * time.Second)
		c.nodes[1].must("big", largeValue)
	})
}

// logstore.L2: after a crash the old recovery point would make the unsynced records in place of the truncated ones look damaged.
func TestATruncatedLogTakesNoRecordsUntilItsCheckpointsAreWritten(t *testing.T) {
	run(t, func(t *testing.T) {
		n := movable(t, "data")
		r := n.replica("t")
		n.b.store.Checkpoint()
		full := n.faults.Add(faultfs.Rule{Ops: faultfs.OpCreate, Path: "recovery-point*", Err: syscall.EMFILE})
		require.NoError(t, r.Log().Truncate(2))
		r.Stored.BoundsChanged()
		n.b.store.Checkpoint()
		require.ErrorIs(t, r.AdmitAppend(1), kerr.KafkaStorageError)
		full.Remove()
		time.Sleep(6 * time.Second)
		require.NoError(t, r.AdmitAppend(1))
	})
}

// The sync after a rename fails, and so do the renames that would undo it.
func TestAMoveWhoseFoldersCannotBeRenamedBackLosesNothing(t *testing.T) {
	for _, failing := range []string{"data", "more"} {
		for _, crash := range []bool{false, true} {
			run(t, func(t *testing.T) {
				n := movable(t, "data", "more")
				var renamed, broken atomic.Bool
				n.faults.SetHook(func(c faultfs.Call) error {
					if c.Op == faultfs.OpRename && strings.HasSuffix(c.NewPath, "-delete") {
						renamed.Store(true)
					}
					if c.Op == faultfs.OpSyncDir && c.Path == failing && renamed.Load() {
						broken.Store(true)
					}
					if broken.Load() && c.Op&(faultfs.OpRename|faultfs.OpSyncDir) != 0 {
						return syscall.ENOSPC
					}
					return nil
				})
				require.NoError(t, n.move("t", "more"))
				time.Sleep(2 * time.Minute)
				require.True(t, broken.Load())
				if n.faults.SetHook(nil); crash {
					n.crash(1, 50)
					n.start()
				}
				n.c.settles("t")
				require.Equal(t, 5, n.records("t"))
			})
		}
	}
}

func TestAMoveWaitsForRoomInItsTarget(t *testing.T) {
	run(t, func(t *testing.T) {
		n := movable(t, "data", "more")
		n.fs.SetCapacity(smallVolume)
		time.Sleep(6 * time.Second) // until the new size is measured
		for range smallVolume / 2 / len(largeValue) {
			n.must("t", largeValue)
		}
		time.Sleep(6 * time.Second)
		require.NoError(t, n.move("t", "more"))
		time.Sleep(time.Minute)
		require.Equal(t, "log-move-waiting", n.b.Shortages()[0].Code)
		require.Contains(t, n.b.Shortages()[0].Message, "1 moves between the log directories of broker 1 wait")
		n.must("t", "the disk is not full")
		n.fs.SetCapacity(2 * smallVolume)
		n.awaitMove("t", "more")
		require.Empty(t, n.b.Shortages())
	})
}

func TestARaisedOrRemovedThrottleOfAMoveActsAtOnce(t *testing.T) {
	const key = "replica.alter.log.dirs.io.max.bytes.per.second"
	for _, rate := range []string{"100000000", ""} {
		run(t, func(t *testing.T) {
			n := movable(t, "data", "more")
			n.c.setBroker("1", key, "1")
			require.NoError(t, n.move("t", "more"))
			time.Sleep(10 * time.Second)
			require.Equal(t, "data", n.replica("t").Stored.Dir().Path())
			n.c.setBroker("1", key, rate)
			time.Sleep(time.Millisecond)
			require.Equal(t, "more", n.replica("t").Stored.Dir().Path())
		})
	}
}
