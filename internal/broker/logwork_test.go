package broker

import (
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/protocol/private"
)

// stall makes the given operations below a path hang. release fails the test unless one has.
func (n *clusterNode) stall(ops faultfs.Op, path string) (release func()) {
	hung, over := make(chan struct{}, 1), make(chan struct{})
	n.faults.SetHook(func(c faultfs.Call) error {
		if c.Op&ops != 0 && strings.HasPrefix(c.Path, path) {
			select {
			case hung <- struct{}{}:
			default:
			}
			<-over
		}
		return nil
	})
	end := sync.OnceFunc(func() { close(over) })
	n.c.t.Cleanup(end)
	return func() {
		require.Len(n.c.t, hung, 1)
		end()
		time.Sleep(time.Second)
	}
}

// stallCreation makes the creation of the topic "new" hang in the second directory.
func (n *clusterNode) stallCreation() (release func()) {
	require.ErrorIs(n.c.t, n.move("new", "more"), kerr.UnknownTopicOrPartition)
	return n.stall(faultfs.OpMkdirAll, "more/new-0")
}

// stallReopening takes a log of the second directory offline, and returns when its reopening hangs.
func (n *clusterNode) stallReopening(topic string) (release func()) {
	release = n.stall(faultfs.Mutating, "more/"+topic+"-0")
	r := n.replica(topic)
	r.Log().Fail(syscall.EMFILE)
	r.Stored.HandleError(r.Log().Err())
	time.Sleep(2 * minReopenPause)
	return release
}

func TestElectionsDoNotWaitForLogsOnAnotherDisk(t *testing.T) {
	for _, work := range []string{"creation", "deletion", "reopening"} {
		t.Run(work, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c, _, second := twoDisks(t)
				n := c.nodes[1]
				c.createTopic("healthy", []int32{2, 1})
				require.Equal(t, "data", n.replica("healthy").Stored.Dir().Path())
				var release func()
				switch work {
				case "creation":
					release = n.stallCreation()
					go c.createTopic("new", []int32{1})
				case "deletion":
					release = n.stall(faultfs.OpRename, "more/"+second[0])
					go c.deleteTopic(second[0])
				default:
					release = n.stallReopening(second[0])
				}
				time.Sleep(time.Millisecond)
				go c.reassign("healthy", 1)
				time.Sleep(500 * time.Millisecond)
				require.EqualValues(t, 1, n.b.Image().Topic("healthy").Partition(0).Leader)
				n.must("healthy", "a")
				release()
			})
		})
	}
}

// elections is a coordinator that records the epochs in which it was elected.
type elections struct {
	Coordinator
	epochs chan int32
}

func (e elections) Elected(_, epoch int32) { e.epochs <- epoch }

func TestAReplicaThatIsNotOpenYet(t *testing.T) {
	run(t, func(t *testing.T) {
		c, _, _ := twoDisks(t)
		n, told := c.nodes[1], elections{epochs: make(chan int32, 10)}
		n.b.applying.Lock()
		n.b.coordinators = map[string]Coordinator{"new": told}
		n.b.applying.Unlock()
		release := n.stallCreation()
		c.createTopic("new", []int32{2, 1})
		c.reassign("new", 1)
		c.configure("new", "retention.bytes", "12345")
		require.Empty(t, n.b.Shortages())
		time.Sleep(time.Minute)

		id := n.b.Image().Topic("new").ID
		require.ErrorIs(t, (<-n.produce("new", "a", 1, time.Second)).err, kerr.NotLeaderForPartition)
		require.Equal(t, model.NoLeader, n.fetch("new", 0).LeaderID)
		_, answered := n.b.logEnd(private.LogEndQuery{Topic: id})
		require.False(t, answered)
		logs, err := n.b.LogsOf(model.PartitionID{Topic: id})
		require.NoError(t, err)
		require.Contains(t, logs[0].Obstacle.What, "being created")
		require.Zero(t, n.metric("kbroker_partitions", "offline"))
		require.Equal(t, "log-creation-stalled", n.b.Shortages()[0].Code)
		require.EqualValues(t, 1, c.partition("new").Leader)
		require.Empty(t, told.epochs)

		release()
		n.must("new", "a")
		require.EqualValues(t, 12345, n.replica("new").Log().Config().RetentionBytes)
		require.Len(t, told.epochs, 1)
		require.Equal(t, c.partition("new").LeaderEpoch, <-told.epochs)
		require.Equal(t, n.b.o.Dirs[1].ID(), c.partition("new").Directory(1))
		require.Empty(t, n.b.Shortages())
	})
}

func TestTopicsChangeWhileACreationStalls(t *testing.T) {
	for _, then := range []string{"go on", "stop", "crash"} {
		t.Run(then, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c, first, _ := twoDisks(t)
				n := c.nodes[1]
				release := n.stallCreation()
				for _, topic := range []string{"new", "brief", "moved", "back"} {
					c.createTopic(topic, []int32{2, 1})
				}
				c.deleteTopic("brief")
				c.reassign("moved", 2)
				c.reassign("back", 2)
				c.reassign("back", 2, 1)
				old := n.b.Image().Topic(first[0])
				recreated := []string{"new", old.Name}
				for _, topic := range recreated {
					c.deleteTopic(topic)
					c.createTopic(topic, []int32{1})
				}
				require.True(t, slices.ContainsFunc(n.b.LooseCopies(), func(l copies.Loose) bool { return l.Of(old.Name, old.ID) }),
					"an erasure waits for the log whose deletion has not begun")

				disk := n.fs.CrashClone(1, 50)
				time.AfterFunc(time.Second, release)
				if then != "go on" {
					if n.shutDown(false); then == "crash" {
						n.fs, n.faults = disk, nil
					}
					n.start()
				}
				time.Sleep(2 * time.Minute)
				for _, topic := range recreated {
					require.Equal(t, produced{}, <-n.produce(topic, "a", -1, time.Second), topic)
					require.True(t, len(n.folders(topic)) == 1 || then == "crash", n.folders(topic))
				}
				c.settles("back")
				require.Equal(t, c.partition("back").Incarnation(1), n.replica("back").Stored.Incarnation())
				require.Empty(t, slices.Concat(n.folders("brief"), n.folders("moved")))
				require.Empty(t, c.lossKinds())
			})
		})
	}
}

func TestATopicIsRecreatedWhileItsLogIsReopened(t *testing.T) {
	run(t, func(t *testing.T) {
		c, _, second := twoDisks(t)
		n, topic := c.nodes[1], second[0]
		release := n.stallReopening(topic)
		c.deleteTopic(topic)
		c.createTopic(topic, []int32{1})
		release()
		require.Equal(t, produced{}, <-n.produce(topic, "a", -1, time.Second))
		time.Sleep(2 * time.Minute)
		require.Len(t, n.folders(topic), 1)
		dirs := n.b.LogDirs(func(tp model.TopicPartition) bool { return tp.Topic == topic })
		require.Len(t, slices.Concat(dirs[0].Replicas, dirs[1].Replicas), 1)
	})
}
