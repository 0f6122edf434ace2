package localcluster

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
)

// clusterPlan describes the files of a new cluster of combined nodes.
type clusterPlan struct {
	dir   string
	nodes []plannedNode
	// settings come last in every server.properties, so they win.
	settings [][2]string
	secure   bool
	// backupSecret encrypts the users' credentials in the bucket, if a secured cluster has or gets tiered storage.
	backupSecret string
}

// plannedNode is one node of a clusterPlan.
type plannedNode struct {
	id int
	// dir is where its files are written. home is the same directory as its server.properties names it.
	dir, home string
	host      string
	// bind is the host to listen on. Empty means all addresses.
	bind string
	// Only a secured cluster has an internalPort.
	clientPort, controllerPort, internalPort int
	// httpPort is 0 to keep the default of http.listener.
	httpPort int
	// registryPort is 0 for a node without a schema registry.
	registryPort int
}

// propertiesMode keeps server.properties from other users, because --set may put a password into it.
const propertiesMode = 0o600

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// write creates the directories of all nodes.
func (p *clusterPlan) write() error {
	if p.secure {
		if err := p.writeSecrets(); err != nil {
			return err
		}
	}
	cluster := model.NewUUID().String()
	for i := range p.nodes {
		n := &p.nodes[i]
		if err := os.MkdirAll(filepath.Join(n.dir, dataDir), 0o755); err != nil {
			return err
		}
		meta := formatProperties([][2]string{{"version", "1"}, {"cluster.id", cluster}, {"node.id", strconv.Itoa(n.id)}})
		if err := os.WriteFile(filepath.Join(n.dir, dataDir, "meta.properties"), meta, 0o644); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(n.dir, propertiesFile), formatProperties(p.properties(n)), propertiesMode); err != nil {
			return err
		}
	}
	return nil
}

func (p *clusterPlan) properties(n *plannedNode) [][2]string {
	var voters []string
	for _, v := range p.nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", v.id, hostPort(v.host, v.controllerPort)))
	}
	listeners := [][2]string{{"listeners", "PLAINTEXT://" + hostPort(n.bind, n.clientPort) + ",CONTROLLER://" +
		hostPort(n.bind, n.controllerPort)}}
	if p.secure {
		listeners = append(n.securedProperties(), [2]string{config.BackupSecretKey, p.backupSecret})
	}
	if n.httpPort != 0 {
		listeners = append(listeners, [2]string{"http.listener", hostPort(n.bind, n.httpPort)})
	}
	copies := min(len(p.nodes), 3)
	replicas, inSync := strconv.Itoa(copies), strconv.Itoa(max(1, copies-1))
	return slices.Concat([][2]string{
		{"process.roles", "broker,controller"}, {"node.id", strconv.Itoa(n.id)},
		{"controller.quorum.voters", strings.Join(voters, ",")},
		{"controller.listener.names", "CONTROLLER"}, {"log.dirs", filepath.Join(n.home, dataDir)},
		{"default.replication.factor", replicas}, {"min.insync.replicas", inSync}, {"offsets.topic.replication.factor", replicas},
		{"transaction.state.log.replication.factor", replicas}, {"transaction.state.log.min.isr", inSync},
		{"share.coordinator.state.topic.replication.factor", replicas}, {"share.coordinator.state.topic.min.isr", inSync},
	}, listeners, p.registryProperties(n, replicas), p.settings)
}

func formatProperties(settings [][2]string) []byte {
	var b []byte
	for _, s := range settings {
		b = fmt.Appendf(b, "%s=%s\n", s[0], s[1])
	}
	return b
}
