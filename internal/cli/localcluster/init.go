package localcluster

import (
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

const (
	maxClusterNodes = 100
	// securedPorts is the number of ports of a secured node: for clients, controllers and other brokers.
	securedPorts = 3
)

func clusterInit(o command.Options) *cobra.Command {
	plan := clusterPlan{secure: true}
	var set []string
	c := &cobra.Command{
		Use:   "init HOST[:PORT]...",
		Short: "Generate the configuration of a cluster with TLS, SCRAM and ACLs, in one directory for each machine",
		Long: "Write the files of a secured cluster: a certificate authority, the credentials of the super user admin, and a directory for\n" +
			"each node. Copy each directory to its machine and start kbroker inside it. Clients use PORT (default 9092), and nodes\n" +
			"the next two ports. The command contacts no host.",
		Example: "  kbroker cluster init kafka1.example.com kafka2.example.com kafka3.example.com",
		Args:    command.Args(1, maxClusterNodes, "the host of each node"),
	}
	c.Flags().StringVar(&plan.dir, "dir", "kbroker-nodes", "new or empty `directory` to write to")
	c.Flags().StringArrayVar(&set, "set", nil, "a broker `property=value` for all nodes, repeatable")
	c.RunE = func(_ *cobra.Command, hosts []string) (err error) {
		if plan.settings, err = command.ParseProperties(kmsg.ConfigResourceTypeBroker, "set", set); err != nil {
			return err
		}
		for _, host := range hosts {
			if err := plan.addHost(host); err != nil {
				return err
			}
		}
		if entries, _ := os.ReadDir(plan.dir); len(entries) > 0 { // write reports any other problem with the directory
			return command.Usagef("%s is not empty, and its keys may be in use: choose another directory with --dir", plan.dir)
		}
		if err := plan.write(); err != nil {
			return err
		}
		return output.Text(o.Out, plan.nextSteps())
	}
	return c
}

var hostName = regexp.MustCompile(`^\w[\w-]*(\.\w[\w-]*)*$`)

// addHost plans a node at HOST or HOST:PORT.
func (p *clusterPlan) addHost(address string) error {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		host, portText = strings.Trim(address, "[]"), "9092"
	}
	ip := net.ParseIP(host)
	if ip.IsUnspecified() || ip == nil && !hostName.MatchString(host) {
		return command.Usagef("%q is not a host that clients can reach: give one name or IP address for each node, separated by blanks", address)
	}
	const lastPort = math.MaxUint16 - securedPorts + 1
	port, err := strconv.Atoi(portText)
	if err != nil || port < 1 || port > lastPort {
		return command.Usagef("%s: the port must be a number from 1 to %d", address, lastPort)
	}
	for _, other := range p.nodes {
		if strings.EqualFold(other.host, host) && max(port-other.clientPort, other.clientPort-port) < securedPorts {
			return command.Usagef("%s overlaps with node %d: each node needs %d ports in a row", address, other.id, securedPorts)
		}
	}
	id := len(p.nodes) + 1
	n := plannedNode{id: id, dir: filepath.Join(p.dir, fmt.Sprint("node-", id)), host: host, clientPort: port,
		controllerPort: port + 1, internalPort: port + 2}
	if host == "localhost" || ip.IsLoopback() {
		n.bind = host
	}
	p.nodes = append(p.nodes, n)
	return nil
}

func (p *clusterPlan) nextSteps() string {
	var b strings.Builder
	for _, n := range p.nodes {
		fmt.Fprintf(&b, "copy      %s to %s\n", n.dir, n.host)
	}
	fmt.Fprintf(&b, "start     kbroker --config %s, inside each copy\n", propertiesFile)
	admin := filepath.Join(p.dir, adminFile)
	fmt.Fprintf(&b, "try       kbroker topic create hello --bootstrap %s --command-config %s\n",
		hostPort(p.nodes[0].host, p.nodes[0].clientPort), admin)
	fmt.Fprintf(&b, "protect   %s, %s and the nodes' directories: each gives full access", admin,
		filepath.Join(p.dir, authorityKeyFile))
	return b.String()
}
