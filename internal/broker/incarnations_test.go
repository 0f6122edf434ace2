package broker

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// reassign changes the replicas of a topic's only partition.
func (c *cluster) reassign(topic string, replicas ...int32) {
	c.t.Helper()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	rt := kmsg.NewAlterPartitionAssignmentsRequestTopic()
	p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
	p.Replicas = replicas
	rt.Topic, rt.Partitions = topic, append(rt.Partitions, p)
	req.Topics = append(req.Topics, rt)
	resp := c.admin(req).(*kmsg.AlterPartitionAssignmentsResponse)
	require.NoError(c.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// elect asks for an unclean election.
func (c *cluster) elect(topic string) {
	c.t.Helper()
	req := kmsg.NewPtrElectLeadersRequest()
	req.Version, req.ElectionType = 2, 1
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	resp := c.admin(req).(*kmsg.ElectLeadersResponse)
	require.NoError(c.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// settles waits until every replica of a topic is in sync and has all that its leader has.
func (c *cluster) settles(topic string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		p := c.partition(topic)
		return p.Leader >= 0 && len(p.ISR) == len(p.Replicas) && len(p.Adding)+len(p.Removing) == 0
	}, time.Minute, time.Second, "%+v", c.partition(topic))
	time.Sleep(time.Second) // the followers hear of the last high watermark with their next answer
	c.requireEqualLogs(topic, c.partition(topic).Replicas...)
}

// A swapped disk is refilled. It does not inherit the trust placed in the old disk.
func TestWipedFollowerIsRefilled(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, "min.insync.replicas", "3")
		c.nodes[1].must("t", "a", "b")
		was := c.partition("t").Incarnation(2)
		c.nodes[2].crash(1, 100)
		c.nodes[2].fs = memfs.New()
		c.nodes[2].start()
		require.Greater(t, c.partition("t").Incarnation(2), was)
		c.settles("t")
		c.nodes[1].must("t", "c")
	})
}

// The last in-sync replica returns with an empty disk. The partition has no leader until an unclean election, which picks the replica that
// has records.
func TestWipedDiskNeverLeads(t *testing.T) {
	for name, elr := range map[string]bool{"with ELR": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 2)
				if !elr {
					req := kmsg.NewPtrUpdateFeaturesRequest()
					req.Version = 1
					req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "eligible.leader.replicas.version", UpgradeType: 2}}
					require.Zero(t, c.admin(req).(*kmsg.UpdateFeaturesResponse).ErrorCode)
				}
				c.createTopic("t", []int32{1, 2})
				c.nodes[1].must("t", "a")
				c.nodes[2].shutDown(false)
				c.nodes[1].must("t", "b")
				c.nodes[1].crash(1, 100)
				c.nodes[1].fs = memfs.New()
				c.nodes[1].start()
				c.nodes[2].start()
				time.Sleep(20 * time.Second)
				require.EqualValues(t, -1, c.partition("t").Leader)
				require.ErrorIs(t, (<-c.nodes[1].produce("t", "x", 1, time.Second)).err, kerr.KafkaStorageError)
				c.elect("t")
				require.EqualValues(t, 2, c.partition("t").Leader, "it has the first record")
				c.settles("t")
				require.EqualValues(t, 1, c.nodes[1].replica("t").Log().LogEndOffset())
			})
		})
	}
}

// folders lists those of a partition on a disk.
func (n *clusterNode) folders(tp string) (names []string) {
	for _, dir := range n.dirs {
		entries, err := n.fs.ReadDir(dir)
		require.NoError(n.c.t, err)
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), tp) {
				names = append(names, e.Name())
			}
		}
	}
	return names
}

// requireStray checks that a partition has its folder and one stray with records.
func (n *clusterNode) requireStray(tp string) {
	n.c.t.Helper()
	names := n.folders(tp)
	require.Len(n.c.t, names, 2)
	require.True(n.c.t, strings.HasSuffix(names[1], "-stray"), names)
	require.True(n.c.t, logdir.HasRecords(n.fs, filepath.Join("data", names[1])))
}

// A replica that was removed and added again while its broker was away is a new one: the old log on its disk is not its.
func TestLogOfAnEarlierIncarnationIsSetAside(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a", "b", "c")
		c.nodes[2].shutDown(false)
		c.reassign("t", 1)
		c.reassign("t", 1, 2)
		require.NoError(t, vfs.WriteFileAtomic(c.nodes[2].fs, "data/t-0/old", nil))
		c.nodes[2].start()
		c.settles("t")
		time.Sleep(2 * time.Minute)
		c.nodes[2].requireStray("t-0")
		_, err := c.nodes[2].fs.Stat("data/t-0/old")
		require.ErrorIs(t, err, fs.ErrNotExist)
		c.nodes[2].shutDown(false)
		c.nodes[2].start()
		c.settles("t")
		require.Len(t, c.nodes[2].folders("t-0"), 2, "the new one is the replica's")
	})
}

// The same on a broker that runs, and sees both changes as one.
func TestNewIncarnationOnARunningBroker(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a")
		old := c.nodes[2].replica("t")
		c.nodes[2].alive.behind.Store(true)
		c.reassign("t", 1)
		c.nodes[2].alive.behind.Store(false)
		c.reassign("t", 1, 2)
		c.settles("t")
		require.NotSame(t, old, c.nodes[2].replica("t"))
		require.Equal(t, c.partition("t").Incarnation(2), c.nodes[2].replica("t").Stored.Incarnation())
		c.nodes[1].must("t", "b")
	})
}

// A broker that is unregistered while it runs fetches its replicas anew, and keeps the old logs.
func TestUnregisteredRunningBrokerSetsItsLogsAside(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.createTopic("empty", []int32{1, 2})
		c.nodes[1].must("t", "a")
		c.nodes[2].alive.behind.Store(true)
		was := c.partition("t").Incarnation(2)
		require.Zero(t, c.admin(&kmsg.UnregisterBrokerRequest{BrokerID: 2}).(*kmsg.UnregisterBrokerResponse).ErrorCode)
		time.Sleep(10 * time.Second)
		c.nodes[2].alive.behind.Store(false)
		c.createTopic("next", []int32{1}) // delivers the images that were kept back
		require.Greater(t, c.partition("t").Incarnation(2), was)
		c.settles("t")
		time.Sleep(2 * time.Minute)
		c.nodes[2].requireStray("t-0")
		require.Equal(t, []string{"empty-0"}, c.nodes[2].folders("empty-0"))
	})
}

// A log is lost if its folder was deleted or its directory is no longer configured.
func TestDeletedFolderIsALostLog(t *testing.T) {
	for name, lose := range map[string]func(n *clusterNode){
		"folder":    func(n *clusterNode) { require.NoError(n.c.t, n.fs.RemoveAll("data/t-0")) },
		"directory": func(n *clusterNode) { n.dirs = []string{"other"} },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 2)
				c.createTopic("t", []int32{2})
				c.createTopic("u", []int32{1, 2})
				c.nodes[2].must("t", "a")
				c.nodes[1].must("u", "b")
				c.nodes[2].shutDown(false)
				lose(c.nodes[2])
				for range 2 { // it stays so until somebody decides
					c.nodes[2].start()
					time.Sleep(time.Second)
					require.EqualValues(t, -1, c.partition("t").Leader)
					require.ErrorIs(t, (<-c.nodes[2].produce("t", "x", 1, time.Second)).err, kerr.KafkaStorageError)
					c.settles("u")
					c.nodes[2].shutDown(false)
				}
				c.nodes[2].start()
				c.elect("t")
				c.nodes[2].must("t", "c")
			})
		})
	}
}

// A crash at any moment of a partition's creation leaves a partition that can be written, with or without its folder.
func TestCrashWhileAReplicaBegins(t *testing.T) {
	operations := 0
	run(t, func(t *testing.T) { operations, _ = createWatched(t, -1) })
	require.Greater(t, operations, 10)
	for i := range operations {
		t.Run(fmt.Sprint("operation ", i), func(t *testing.T) {
			run(t, func(t *testing.T) {
				_, c := createWatched(t, i)
				n := c.nodes[1]
				n.start()
				time.Sleep(time.Second)
				n.must("t", "a")
				require.Equal(t, int64(1), c.partition("t").Incarnation(1), "it was never lost")
			})
		})
	}
}

// createWatched creates a topic on a cluster of one broker and counts the file operations that change something. Before the
// one of the given number the broker loses power.
func createWatched(t *testing.T, crashAt int) (operations int, c *cluster) {
	c = newCluster(t, 1)
	n := c.nodes[1]
	n.shutDown(false)
	n.faults = faultfs.New(n.fs, 1)
	n.start()
	return n.losesPower(crashAt, func() { c.createTopic("t", []int32{1}) }), c
}

// A second node with the same id logs once why it does not serve.
func TestDuplicateNodeIDIsLoggedOnce(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		core, logs := observer.New(zap.WarnLevel)
		c.log = zap.New(core)
		c.nodes[1].crash(1, 100)
		c.nodes[1].fs = memfs.New() // another machine: the same directory would show that the former process has ended
		c.nodes[1].start()          // returns when its session is over
		said := logs.FilterMessage("this broker is not registered yet; asking again").All()
		require.Len(t, said, 1)
		require.Contains(t, fmt.Sprint(said[0].ContextMap()["error"]), "another process is registered with this node.id, or was within the last 9s")
	})
}

// A broker that restarts within its session is still the leader in the metadata, but its log has lost its end. If it led before
// registering, followers would truncate committed records.
func TestRestartedLeaderWaitsForItsRegistration(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		c.nodes[1].must("t", "a", "b", "c")
		c.nodes[1].crash(1, 0)
		c.nodes[1].start()
		c.settles("t")
		require.EqualValues(t, 3, c.nodes[2].replica("t").Log().LogEndOffset())
	})
}

// An operator may move folders between directories by hand, as with Kafka, without editing checkpoints.
func TestFolderMovedByHand(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		n.shutDown(false)
		n.dirs = []string{"data", "more"}
		n.start()
		c.createTopic("t", []int32{1})
		n.must("t", "a")
		from, to := "data/t-0", "more/t-0"
		if _, err := n.fs.Stat(from); err != nil {
			from, to = to, from
		}
		n.shutDown(false)
		require.NoError(t, n.fs.Rename(from, to))
		n.start()
		time.Sleep(time.Second)
		n.must("t", "b")
		require.EqualValues(t, 2, n.replica("t").Log().LogEndOffset())
		require.Equal(t, n.replica("t").Stored.Dir().ID(), c.partition("t").Directory(1), "the controller knows")
	})
}

// Directories of Apache Kafka, and a list that was lost, have no numbers: what lies in them is taken as it is.
func TestDirectoryWithoutIncarnations(t *testing.T) {
	for name, damage := range map[string]func(fs *memfs.FS, file string) error{
		"missing": func(fs *memfs.FS, file string) error { return fs.Remove(file) },
		"damaged": func(fs *memfs.FS, file string) error { return vfs.WriteFileAtomic(fs, file, []byte("x")) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 1)
				n := c.nodes[1]
				c.createTopic("t", []int32{1})
				n.must("t", "a")
				n.shutDown(false)
				file := filepath.Join("data", string(logdir.Incarnations))
				text, err := vfs.ReadFile(n.fs, file)
				require.NoError(t, err)
				lines := []string{"0", "2", "t 0 1", "#crc32c 0 4247571722", ""}
				require.ElementsMatch(t, lines, strings.Split(string(text), "\n"))
				require.NoError(t, damage(n.fs, file))
				n.start()
				time.Sleep(time.Second)
				n.must("t", "b")
				require.EqualValues(t, 2, n.replica("t").Log().LogEndOffset())
				again, err := vfs.ReadFile(n.fs, file)
				require.NoError(t, err)
				require.ElementsMatch(t, lines, strings.Split(string(again), "\n"))
			})
		})
	}
}

// A folder that this broker did not write, such as a copy from another broker, is not accepted as a replica.
func TestForeignFolderIsSetAside(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.createTopic("only", []int32{1})
		c.nodes[1].must("t", "a")
		c.nodes[1].must("only", "a", "b")
		c.nodes[1].shutDown(false)
		c.nodes[2].shutDown(false)
		c.reassign("only", 1, 2)
		files, err := c.nodes[1].fs.ReadDir("data/only-0")
		require.NoError(t, err)
		require.NoError(t, c.nodes[2].fs.MkdirAll("data/only-0", 0o755))
		for _, f := range files {
			data, err := vfs.ReadFile(c.nodes[1].fs, "data/only-0/"+f.Name())
			require.NoError(t, err)
			require.NoError(t, vfs.WriteFileAtomic(c.nodes[2].fs, "data/only-0/"+f.Name(), data))
		}
		c.nodes[2].start()
		require.Len(t, c.nodes[2].folders("only-0"), 2)
		c.nodes[1].start()
		c.settles("only")
	})
}
