package harness

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/kraftest"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
)

// KRaftCluster is a cluster whose controllers look like Apache Kafka's.
type KRaftCluster struct {
	*Cluster
	Kafka *kraftest.Quorum
	// StopVoter ends Kafka's controller on a node and frees its port.
	StopVoter map[int32]func()
	Decider   *Node
}

// NewKRaftCluster runs Kafka's controller on every node that has the role, and starts kbroker on the nodes that are only brokers.
func NewKRaftCluster(t *testing.T, roles []string, settings ...string) *KRaftCluster {
	t.Helper()
	const deciderID = 200
	c := &KRaftCluster{Cluster: NewCluster(t, nil, settings...), StopVoter: map[int32]func(){}}
	c.Decider = &Node{Cluster: c.Cluster, ID: deciderID, Roles: ControllerOnly, Disk: memfs.New()}
	decider := HostOf(deciderID) + ":9093"
	require.NoError(t, c.Decider.Start(fmt.Sprintf("controller.quorum.voters=%d@%s", deciderID, decider)))
	c.Kafka = kraftest.New(c.Decider.Node.Parts().Disks.ClusterID())
	c.Kafka.Relay(c.Net.Host(HostOf(deciderID)).Dial, decider)
	for i, r := range roles {
		id := int32(i + 1)
		if c.Nodes[id] = (&Node{Cluster: c.Cluster, ID: id, Roles: r, Disk: memfs.New()}); r != BrokerOnly {
			c.StartVoter(id)
		}
	}
	c.Await("Kafka's first records", func() bool { return c.Kafka.Image().Offset() >= 0 })
	c.Each(func(n *Node) error {
		if n.Roles != BrokerOnly {
			return nil
		}
		return n.Start()
	})
	return c
}

// StartVoter serves the mock of Kafka's controller on a node.
func (c *KRaftCluster) StartVoter(id int32) {
	l, err := c.Net.Host(HostOf(id)).Listen("tcp", HostOf(id)+":9093")
	require.NoError(c, err)
	c.StopVoter[id] = c.Kafka.Serve(id, l)
}

// LeaveKafkaFiles gives a stopped node the metadata folder that Kafka would leave, and a meta.properties if it has none.
func (c *KRaftCluster) LeaveKafkaFiles(n *Node) {
	require.NoError(c, c.Kafka.WriteDir(n.Disk, "/data/"+kraft.Folder))
	if _, err := n.Disk.Stat("/data/meta.properties"); err != nil {
		meta := fmt.Appendf(nil, "version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", c.Decider.Node.Parts().Disks.ClusterID(), n.ID, model.NewUUID())
		require.NoError(c, vfs.WriteFileAtomic(n.Disk, "/data/meta.properties", meta))
	}
}

// Close also fails the test if Kafka would have logged an error.
func (c *KRaftCluster) Close() {
	c.Helper()
	c.Cluster.Close()
	c.Kafka.Close()
	require.NoError(c, c.Decider.Stop())
	require.NoError(c, c.Kafka.Violations())
}

// HandoverCluster has brokers that run kbroker, and controllers of Kafka that hold their directories' locks.
type HandoverCluster struct {
	*KRaftCluster
	locks map[int32]*logdir.Dir
}

// WithHandover runs a test on a HandoverCluster, in virtual time.
func WithHandover(t *testing.T, roles []string, test func(t *testing.T, c *HandoverCluster), settings ...string) {
	WithUnsyncedHandover(t, roles, test, append(settings, "log.flush.interval.messages=1")...)
}

// WithUnsyncedHandover is WithHandover without its flush setting.
func WithUnsyncedHandover(t *testing.T, roles []string, test func(t *testing.T, c *HandoverCluster), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := &HandoverCluster{KRaftCluster: NewKRaftCluster(t, roles, settings...), locks: map[int32]*logdir.Dir{}}
		defer c.Close()
		for id := range c.StopVoter {
			n := c.Nodes[id]
			if c.LeaveKafkaFiles(n); n.Roles == Combined {
				o, err := n.Options()
				require.NoError(t, err)
				require.NoError(t, split.Do(n.Disk, &o.Config.Node, n.ControllerDir(), nil))
				require.NoError(t, n.Start())
			}
			require.True(t, c.Lock(id))
		}
		defer func() {
			for _, lock := range c.locks {
				lock.Release()
			}
		}()
		test(t, c)
	})
}

// ControllerDir returns the directory of Kafka's controller on this node.
func (n *Node) ControllerDir() string {
	if n.Roles == Combined {
		return "/controller"
	}
	return "/data"
}

// Lock tries to lock a controller's directory, as Kafka does when it starts.
func (c *HandoverCluster) Lock(id int32) bool {
	lock, err := logdir.Hold(c.Nodes[id].Disk, c.Nodes[id].ControllerDir())
	if err == nil {
		c.locks[id] = lock
	}
	return err == nil
}

// StopKafka ends a controller of Kafka. The others elect the one with the highest id if they are a majority.
func (c *HandoverCluster) StopKafka(id int32) {
	lock, leader := c.locks[id], model.NoLeader
	if delete(c.locks, id); len(c.locks) > len(c.StopVoter)/2 {
		for other := range c.locks {
			leader = max(leader, other)
		}
	}
	c.StopVoter[id]()
	c.Kafka.Elect(leader)
	time.Sleep(50 * time.Millisecond) // requests in flight are decided before the files are final
	require.NoError(c, c.Kafka.WriteDir(c.Nodes[id].Disk, c.Nodes[id].ControllerDir()+"/"+kraft.Folder))
	lock.Release()
}

// AwaitStatus waits until kbroker takeover controllers prints a text.
func (c *HandoverCluster) AwaitStatus(text string) {
	c.Helper()
	var out string
	for range 60 {
		if _, out = c.CommandLine("takeover controllers --no-wait"); strings.Contains(out, text) {
			return
		}
		time.Sleep(500 * time.Millisecond)
	}
	require.Contains(c, out, text)
}

// RestartAll stops all nodes and then starts them.
func (c *HandoverCluster) RestartAll() {
	c.Each((*Node).Stop)
	c.Each(func(n *Node) error { return n.Start() })
}

// RestartKafka starts Kafka's controller on a node again and makes it the leader.
func (c *HandoverCluster) RestartKafka(id int32) {
	c.Await("the directory is free", func() bool { return c.Lock(id) })
	c.StartVoter(id)
	c.Kafka.Elect(id)
	time.Sleep(5 * time.Second)
}

// OfflineOptions returns the options of an offline takeover or export of this node.
func (n *Node) OfflineOptions() offline.Options {
	o, err := n.Options()
	require.NoError(n.Cluster, err)
	return offline.Options{FS: n.Disk, Config: o.Config, From: []string{"/copies"}, OwnFiles: recovery.OwnFiles()}
}

// GatherCopies carries the controllers' copies to every stopped node.
func (c *Cluster) GatherCopies(from offline.Owner) {
	for _, n := range c.Nodes {
		if n.Roles == BrokerOnly {
			continue
		}
		_, err := offline.Save(n.OfflineOptions(), from, "/copy")
		require.NoError(c, err)
		data, err := vfs.ReadFile(n.Disk, "/copy")
		require.NoError(c, err)
		for _, to := range c.Nodes {
			require.NoError(c, to.Disk.MkdirAll("/copies", 0o700))
			require.NoError(c, vfs.WriteFile(to.Disk, fmt.Sprint("/copies/", n.ID), data))
		}
	}
}

// ConvertOffline converts the disks of all nodes, which must be stopped.
func (c *Cluster) ConvertOffline(from offline.Owner, convert func(offline.Options) (*offline.Result, error)) {
	c.GatherCopies(from)
	for _, n := range c.Nodes {
		result, err := convert(n.OfflineOptions())
		require.NoError(c, err)
		require.Equal(c, offline.Converted, result.Outcome)
	}
}
