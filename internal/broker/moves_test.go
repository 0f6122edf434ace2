package broker

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// move begins to move the replica of a topic's only partition.
func (n *clusterNode) move(topic, dir string) error {
	return n.b.MoveReplica(model.TopicPartition{Topic: topic}, dir)
}

// elsewhere returns the directory in which a replica is not.
func (n *clusterNode) elsewhere(topic string) string {
	if n.replica(topic).Stored.Dir().Path() == "data" {
		return "more"
	}
	return "data"
}

// awaitMove waits until a replica is where it shall be.
func (n *clusterNode) awaitMove(topic, dir string) {
	n.c.t.Helper()
	require.Eventually(n.c.t, func() bool { return n.replica(topic).Stored.Dir().Path() == dir && !n.replica(topic).Stored.Moving() }, 10*time.Minute, time.Second)
}

// A leader moves under appends and replication without a failed request.
func TestReplicaMovesUnderLoad(t *testing.T) {
	run(t, func(t *testing.T) {
		c, topics, _ := twoDisks(t)
		n, topic := c.nodes[1], topics[0]
		stop := make(chan struct{})
		written := make(chan int)
		go func() {
			i := 0
			for ; ; i++ {
				select {
				case <-stop:
					written <- i
					return
				default:
				}
				if got := <-n.produce(topic, fmt.Sprint(i), -1, time.Minute); got.err != nil {
					t.Error(got.err)
				}
				time.Sleep(5 * time.Millisecond)
			}
		}()
		for range 4 {
			time.Sleep(100 * time.Millisecond)
			to := n.elsewhere(topic)
			require.NoError(t, n.move(topic, to))
			require.NoError(t, n.move(topic, to), "asking twice is no harm")
			n.awaitMove(topic, to)
			require.NoError(t, n.move(topic, to), "it is there")
			time.Sleep(time.Second)
			require.Equal(t, n.replica(topic).Stored.Dir().ID(), c.partition(topic).Directory(1), "the controller knows")
		}
		close(stop)
		count := <-written
		require.Greater(t, count, 400)
		c.settles(topic)
		require.EqualValues(t, count+1, n.replica(topic).Log().LogEndOffset())
		time.Sleep(2 * time.Minute)
		require.Equal(t, []string{topic + "-0"}, n.folders(topic+"-0"), "nothing is left behind")
	})
}

// A backfill writes old timestamps, so its producer looks expired to a log that is opened.
func TestMoveKeepsAProducerWithOldTimestamps(t *testing.T) {
	run(t, func(t *testing.T) {
		n := movable(t, "data", "more")
		send := func(sequence int32) {
			b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: 7, BaseSequence: sequence})
			b.Add(time.Now().Add(-48*time.Hour).UnixMilli(), nil, []byte("v"))
			batch, err := b.Finish()
			require.NoError(t, err)
			req := ProduceRequest{Acks: -1, Timeout: time.Minute, Version: 12, Partitions: []ProducePartition{{Topic: TopicRef{Name: "t"}, Records: batch}}}
			out := make(chan error, 1)
			n.b.Produce(t.Context(), req, func(r []ProduceResult) { out <- r[0].Err })
			require.NoError(t, <-out)
		}
		send(0)
		send(1)
		for _, dir := range []string{"more", "data"} {
			require.NoError(t, n.move("t", dir))
			n.awaitMove("t", dir)
			send(0)
			send(1)
			log := n.replica("t").Log()
			require.EqualValues(t, 7, log.LogEndOffset())
			read, err := log.Read(partition.ReadRequest{MaxBytes: 1 << 20})
			require.NoError(t, err)
			read.Release()
			require.LessOrEqual(t, read.ProducersExpiredBelow, int64(5), "a follower must keep the producer too")
		}
	})
}

// A follower moves as well, also when its log is cut meanwhile.
func TestFollowerMovesAndIsCut(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "replica.alter.log.dirs.io.max.bytes.per.second=20")
		n := c.nodes[2]
		n.shutDown(false)
		n.dirs = []string{"data", "more"}
		n.start()
		c.createTopic("t", []int32{1, 2}, "unclean.leader.election.enable", "true")
		c.nodes[1].must("t", "a", "b", "c", "d", "e")
		to := n.elsewhere("t")
		require.NoError(t, n.move("t", to))
		time.Sleep(time.Second)
		require.NotEqual(t, to, n.replica("t").Stored.Dir().Path(), "slowly")
		var future []logstore.ReplicaInfo
		for _, d := range n.b.LogDirs(nil) {
			for _, r := range d.Replicas {
				if r.Future {
					require.Equal(t, to, d.Path)
					future = append(future, r)
				}
			}
		}
		require.Len(t, future, 1)
		old := n.replica("t")
		old.EditAlone(func(log *partition.Partition) { require.NoError(t, log.Truncate(2)) }) // as a new leader would have it
		n.awaitMove("t", to)
		c.settles("t")
	})
}

func TestMoveIsCanceled(t *testing.T) {
	run(t, func(t *testing.T) {
		c, topics, _ := twoDisks(t)
		n, topic := c.nodes[1], topics[0]
		from, to := n.replica(topic).Stored.Dir().Path(), n.elsewhere(topic)
		n.must(topic, strings.Repeat("x", 1000))
		require.NoError(t, n.move(topic, to))
		require.NoError(t, n.move(topic, from))
		time.Sleep(2 * time.Minute)
		require.Equal(t, from, n.replica(topic).Stored.Dir().Path())
		require.Equal(t, []string{topic + "-0"}, n.folders(topic+"-0"))

		require.NoError(t, n.move(topic, to))
		c.reassign(topic, 2)
		time.Sleep(2 * time.Minute)
		require.Empty(t, n.folders(topic+"-0"), "a replica that leaves takes its copy along")
	})
}

// The last request decides where a replica ends up, at whichever file operation of an earlier move it arrives.
func TestLastRequestOfAMoveWins(t *testing.T) {
	long.Search(t)
	for name, later := range map[string][]string{
		"canceled":               {"data"},
		"canceled and resumed":   {"data", "more"},
		"redirected":             {"third"},
		"redirected, then ended": {"third", "data"},
	} {
		t.Run(name, func(t *testing.T) {
			at := 0
			for reached := true; reached; at++ {
				run(t, func(t *testing.T) {
					n := movable(t, "data", "more", "third")
					var operations atomic.Int64
					reached = n.moveInterrupted(func(faultfs.Call) bool { return operations.Add(1) > int64(at) }, later...)
					if !reached {
						return
					}
					r := n.replica("t")
					require.Equal(t, later[len(later)-1], r.Stored.Dir().Path(), "asked at operation %d", at)
					require.False(t, r.Stored.Moving())
					require.EqualValues(t, 5, r.Log().LogEndOffset())
					require.Equal(t, r.Stored.Dir().ID(), n.c.partition("t").Directory(1), "the controller knows")
					require.Equal(t, []string{"t-0"}, n.folders("t-0"), "nothing is left behind")
				})
			}
			require.Greater(t, at, 30)
		})
	}
}

// Syncing the copy can take seconds. A move that is canceled meanwhile must not swap the logs and then copy everything back.
func TestMoveCanceledWhileTheCopyIsSyncedKeepsTheOriginal(t *testing.T) {
	run(t, func(t *testing.T) {
		n := movable(t, "data", "more")
		original := n.replica("t").Log()
		require.True(t, n.moveInterrupted(syncsCopy, "data"))
		require.True(t, original == n.replica("t").Log(), "the log was swapped")
	})
}

// moveInterrupted moves the replica of "t" to "more". Before the first file operation that when accepts, it asks for the later directories
// in turn. It reports whether there was such an operation, and returns once deleted folders are gone.
func (n *clusterNode) moveInterrupted(when func(faultfs.Call) bool, later ...string) bool {
	var interrupted atomic.Bool
	n.faults.SetHook(func(c faultfs.Call) error {
		if when(c) && !interrupted.Swap(true) {
			for _, dir := range later {
				assert.NoError(n.c.t, n.move("t", dir))
			}
		}
		return nil
	})
	require.NoError(n.c.t, n.move("t", "more"))
	synctest.Wait()
	n.faults.SetHook(nil)
	time.Sleep(2 * time.Minute)
	return interrupted.Load()
}

func syncsCopy(c faultfs.Call) bool {
	return c.Op == faultfs.OpSync && strings.Contains(c.Path, "-future") && strings.HasSuffix(c.Path, ".log")
}

// The expected answers are those of Apache Kafka 4.4.0.
func TestMoveErrors(t *testing.T) {
	run(t, func(t *testing.T) {
		c, topics, _ := twoDisks(t)
		n := c.nodes[1]
		require.ErrorIs(t, n.move(topics[0], "/nowhere"), kerr.LogDirNotFound)
		require.ErrorIs(t, n.move(topics[0], ""), kerr.LogDirNotFound)
		require.ErrorIs(t, n.move("nope", "data"), kerr.UnknownTopicOrPartition)

		c.createTopic("later", []int32{2})
		require.ErrorIs(t, n.move("later", "more"), kerr.ReplicaNotAvailable)
		c.deleteTopic(topics[1]) // the other directory has fewer partitions now
		c.reassign("later", 2, 1)
		c.settles("later")
		require.Equal(t, "more", n.replica("later").Stored.Dir().Path(), "it begins where it was told to")

		for _, name := range []string{"new1", "new2", "new3"} {
			require.ErrorIs(t, n.move(name, "more"), kerr.UnknownTopicOrPartition)
			c.createTopic(name, []int32{1})
			require.Equal(t, "more", n.replica(name).Stored.Dir().Path(), "the request came before the topic")
		}

		n.failDisk("more")
		n.must(topics[0], "b")
		time.Sleep(time.Minute) // the next checkpoint finds the failure
		require.ErrorIs(t, n.move(topics[0], "more"), kerr.KafkaStorageError)
		n.crash(1, 100)
	})
}

// The other directory fails while a replica moves there: it stays where it is.
func TestTargetOfAMoveFails(t *testing.T) {
	run(t, func(t *testing.T) {
		c, topics, _ := twoDisks(t)
		n, topic := c.nodes[1], topics[0]
		n.failDisk("more")
		require.NoError(t, n.move(topic, "more"))
		time.Sleep(time.Second)
		require.Equal(t, "data", n.replica(topic).Stored.Dir().Path())
		n.must(topic, "b")
		require.False(t, n.replica(topic).Stored.Moving())
		n.crash(1, 100)
	})
}

// A power failure at any file operation of a move loses nothing that was acknowledged, and the broker finds one log.
func TestCrashWhileAReplicaMoves(t *testing.T) {
	long.Search(t)
	operations := 0
	run(t, func(t *testing.T) { operations, _ = moveWatched(t, -1) })
	require.Greater(t, operations, 30)
	for i := range operations {
		t.Run(fmt.Sprint("operation ", i), func(t *testing.T) {
			run(t, func(t *testing.T) {
				_, c := moveWatched(t, i)
				n := c.nodes[1]
				n.start()
				time.Sleep(time.Minute)
				require.False(t, n.replica("t").Stored.Moving(), "an unfinished move goes on")
				n.must("t", "after")
				require.EqualValues(t, 6, n.replica("t").Log().LogEndOffset())
				require.Equal(t, int64(1), c.partition("t").Incarnation(1))
				require.Equal(t, n.replica("t").Stored.Dir().ID(), c.partition("t").Directory(1))
				time.Sleep(2 * time.Minute)
				require.Len(t, n.folders("t-0"), 1)
			})
		})
	}
}

// moveWatched moves a replica and counts the file operations that change something. Before the one of the given number the
// broker loses power.
func moveWatched(t *testing.T, crashAt int) (operations int, c *cluster) {
	n := movable(t, "data", "more")
	return n.losesPower(crashAt, func() { require.NoError(t, n.move("t", "more")) }), n.c
}

// movable starts a single broker with the given directories. The first holds five synced records of the topic "t".
func movable(t *testing.T, dirs ...string) *clusterNode {
	c := newCluster(t, 1)
	n := c.nodes[1]
	n.shutDown(false)
	n.dirs = dirs
	n.faults = faultfs.New(n.fs, 1)
	n.start()
	c.createTopic("t", []int32{1}, "flush.messages", "1")
	n.must("t", "a", "b", "c", "d", "e")
	require.Equal(t, dirs[0], n.replica("t").Stored.Dir().Path())
	return n
}

// The copy is synced while the original still serves, because syncing a whole segment takes seconds.
func TestAppendsDoNotWaitForTheCopyToBeSynced(t *testing.T) {
	run(t, func(t *testing.T) {
		c, topics, _ := twoDisks(t)
		n, topic := c.nodes[1], topics[0]
		r := n.replica(topic)
		var synced atomic.Bool
		n.faults.SetHook(func(c faultfs.Call) error {
			if syncsCopy(c) && !synced.Load() {
				r.Role() // This would wait for ever if the move held the role.
				synced.Store(true)
			}
			return nil
		})
		to := n.elsewhere(topic)
		require.NoError(t, n.move(topic, to))
		n.awaitMove(topic, to)
		n.faults.SetHook(nil)
		require.True(t, synced.Load())
	})
}
