package kafka

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// zooKeeperServer runs the ZooKeeper among a version's jars.
type zooKeeperServer struct{ javaBroker }

func (z zooKeeperServer) command(ctx context.Context, n *Node) *exec.Cmd {
	return z.java(ctx, n, "org.apache.zookeeper.server.ZooKeeperServerMain", n.ConfigFile())
}

// addZooKeeper adds a node for ZooKeeper, which listens where a controller would.
func (c *Cluster) addZooKeeper(ctx context.Context) error {
	n, err := c.AddNode(ctx, "zookeeper", FirstController, ApacheKafka)
	if err != nil {
		return err
	}
	c.zooKeeper, n.run = n, zooKeeperServer{javaBroker{libs: n.run.(javaBroker).libs, jvm: SmallJVM(128)}}
	host, port, _ := strings.Cut(n.controller, ":")
	const settings = "dataDir=%s\nclientPortAddress=%s\nclientPort=%s\nadmin.enableServer=false\nforceSync=no\n"
	return os.WriteFile(n.ConfigFile(), fmt.Appendf(nil, settings, n.LogDir(), host, port), 0o600)
}

// useZooKeeper turns a combined node's properties into those of a broker with ZooKeeper.
func (c *Cluster) useZooKeeper(p map[string]string, n *Node) {
	for _, key := range []string{"process.roles", "node.id", "controller.listener.names"} {
		delete(p, key)
	}
	p["broker.id"] = fmt.Sprint(n.ID)
	p["listeners"] = strings.TrimSuffix(p["listeners"], ",CONTROLLER://"+n.controller)
	p["zookeeper.connect"] = c.zooKeeper.controller
	p["zookeeper.connection.timeout.ms"] = fmt.Sprint(startLimit.Milliseconds()) // ZooKeeper starts at the same time
	p["zookeeper.session.timeout.ms"] = "30000"
}
