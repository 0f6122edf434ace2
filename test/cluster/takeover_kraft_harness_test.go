package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/kraftest"
)

// kraftCluster is a cluster whose controllers look like Apache Kafka's.
type kraftCluster struct {
	*cluster
	kafka *kraftest.Quorum
	// stopVoter ends Kafka's controller on a node and frees its port.
	stopVoter map[int32]func()
	decider   *clusterNode
}

// newKRaftCluster runs Kafka's controller on every node that has the role, and starts kbroker on the nodes that are only brokers.
func newKRaftCluster(t *testing.T, roles []string, settings ...string) *kraftCluster {
	t.Helper()
	const deciderID = 200
	c := &kraftCluster{cluster: newCluster(t, nil, settings...), stopVoter: map[int32]func(){}}
	c.decider = &clusterNode{c: c.cluster, id: deciderID, roles: controllerOnly, disk: memfs.New()}
	decider := hostOf(deciderID) + ":9093"
	require.NoError(t, c.decider.start(fmt.Sprintf("controller.quorum.voters=%d@%s", deciderID, decider)))
	c.kafka = kraftest.New(c.decider.node.Parts().Disks.ClusterID())
	c.kafka.Relay(c.net.Host(hostOf(deciderID)).Dial, decider)
	for i, r := range roles {
		id := int32(i + 1)
		if c.nodes[id] = (&clusterNode{c: c.cluster, id: id, roles: r, disk: memfs.New()}); r != brokerOnly {
			c.startVoter(id)
		}
	}
	c.await("Kafka's first records", func() bool { return c.kafka.Image().Offset() >= 0 })
	c.each(func(n *clusterNode) error {
		if n.roles != brokerOnly {
			return nil
		}
		return n.start()
	})
	return c
}

func (c *kraftCluster) startVoter(id int32) {
	l, err := c.net.Host(hostOf(id)).Listen("tcp", hostOf(id)+":9093")
	require.NoError(c, err)
	c.stopVoter[id] = c.kafka.Serve(id, l)
}

// leaveKafkaFiles gives a stopped node the metadata folder that Kafka would leave, and a meta.properties if it has none.
func (c *kraftCluster) leaveKafkaFiles(n *clusterNode) {
	require.NoError(c, c.kafka.WriteDir(n.disk, "/data/"+kraft.Folder))
	if _, err := n.disk.Stat("/data/meta.properties"); err != nil {
		meta := fmt.Appendf(nil, "version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", c.decider.node.Parts().Disks.ClusterID(), n.id, model.NewUUID())
		require.NoError(c, vfs.WriteFileAtomic(n.disk, "/data/meta.properties", meta))
	}
}

// close also fails the test if Kafka would have logged an error.
func (c *kraftCluster) close() {
	c.Helper()
	c.cluster.close()
	c.kafka.Close()
	require.NoError(c, c.decider.stop())
	require.NoError(c, c.kafka.Violations())
}
