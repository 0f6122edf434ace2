package localcluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/cli/process"
)

const (
	clusterDir   = "kbroker-cluster"
	clusterPort  = 19092
	clusterNodes = 3
	// startLimit bounds the wait for a cluster, stopLimit that for its processes to end.
	startLimit = 60 * time.Second
	stopLimit  = 30 * time.Second
)

// Command runs several nodes on this machine, to develop against and to try what happens when one is missing.
func Command(o command.Options) *cobra.Command {
	return command.Group("cluster", "Run a test cluster on this machine, or generate the configuration of one for several machines",
		clusterStart(o), clusterStop(o), clusterStatus(o), clusterInit(o))
}

func clusterStart(o command.Options) *cobra.Command {
	var (
		dir                      string
		nodes, port              int
		set                      []string
		secure, tiered, registry bool
	)
	c := &cobra.Command{
		Use: "start [NODE...]", Short: "Start the cluster, or the given nodes of it, and wait until it accepts clients",
		Long: "Start a cluster of combined nodes. Each is a process of its own, with server.properties, data and output.log in DIR/N.\n" +
			"The first start writes these files. Later starts use them as they are, so you can edit them.",
		Example: "  kbroker cluster start\n  kbroker cluster stop 2     # one node is missing\n  kbroker cluster start 2",
	}
	c.Flags().StringVar(&dir, "dir", clusterDir, "`directory` of the cluster")
	c.Flags().IntVarP(&nodes, "nodes", "n", clusterNodes, "number of nodes; a cluster that has fewer gets more brokers")
	c.Flags().IntVar(&port, "port", clusterPort, "first port of a new cluster: clients use it and the following ones, "+
		"controllers those from 100 above, consoles from 300 above, schema registries from 400 above; 0 takes free ones")
	c.Flags().StringArrayVar(&set, "set", nil, "a broker `property=value` for all nodes, repeatable; a cluster that exists must be stopped")
	c.Flags().BoolVar(&secure, "secure", false,
		"give a new cluster TLS, SCRAM and ACLs; DIR/admin.properties authenticates as its super user")
	c.Flags().BoolVar(&tiered, "tiered", false, "give a new cluster tiered storage, in the directory DIR/"+tierDir)
	c.Flags().BoolVar(&registry, "schema-registry", false, "give a new cluster a schema registry on every node")
	c.PreRunE = func(*cobra.Command, []string) error { return process.CheckSystem(runtime.GOOS) }
	c.RunE = func(c *cobra.Command, args []string) error {
		dir, err := dirToStart(o, c, dir)
		if err != nil {
			return err
		}
		l := localCluster{dir: dir, withRegistry: registry}
		given := func(flag string, value int) int {
			if c.Flags().Changed(flag) {
				return value
			}
			return 0
		}
		pairs, err := command.ParseProperties(kmsg.ConfigResourceTypeBroker, "set", set)
		switch {
		case err != nil:
		case !l.exists() && tiered:
			err = l.createTiered(nodes, port, secure, pairs)
		case !l.exists():
			err = l.create(nodes, port, secure, pairs)
		case secure && l.adminConfig() == "":
			err = command.Usagef("the cluster in %s is not secured, and --secure applies only to a new one: "+
				"choose another directory with --dir", dir)
		case tiered && !l.isTiered():
			err = command.Usagef("the cluster in %s has no tiered storage, and --tiered applies only to a new one: "+
				"choose another directory with --dir", dir)
		case registry && !l.hasRegistry():
			err = command.Usagef("the cluster in %s has no schema registry, and --schema-registry applies only to a new one: "+
				"stop it and set %s to a different HOST:PORT in each %s, or choose another directory with --dir", dir, registryKey, propertiesFile)
		default:
			err = l.adapt(given("nodes", nodes), given("port", port), pairs)
		}
		if err != nil {
			return err
		}
		chosen, err := l.choose(args)
		if err != nil {
			return err
		}
		for _, n := range chosen {
			if err := n.start(); err != nil {
				return err
			}
		}
		return awaitCluster(c.Context(), o, l, chosen)
	}
	return c
}

// awaitCluster returns once every node that runs answers and knows all the others, and says how to go on.
func awaitCluster(ctx context.Context, o command.Options, l localCluster, started []*localNode) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	all, err := l.nodes()
	if err != nil {
		return err
	}
	login := ""
	if path := l.adminConfig(); path != "" {
		opts, err := command.ReadClientConfig(path)
		if err != nil {
			return err
		}
		o.Client, login = slices.Concat(o.Client, opts), " --command-config "+path
	}
	var running []*localNode
	for _, n := range all {
		// A node that has ended right after its start stays in the list, so that awaitNode shows its output.
		if n.running() || slices.ContainsFunc(started, func(s *localNode) bool { return s.id == n.id }) {
			running = append(running, n)
		}
	}
	for _, n := range running {
		if err := awaitNode(ctx, o, n, len(running)); err != nil {
			return err
		}
	}
	rememberCluster(o, l, all)
	addrs := make([]string, len(running))
	for i, n := range running {
		addrs[i] = n.address
	}
	console := ""
	if running[0].console != "" {
		console = "\nconsole   http://" + running[0].console
	}
	if urls := registryURLs(running); urls != "" {
		console += "\nschemas   " + urls
	}
	return output.Say(o.Out, "%s in %s\nbootstrap %s%s\n"+
		"try       kbroker topic create hello --replication-factor %d --bootstrap %s\nend       kbroker cluster stop%s",
		output.Plural(len(running), "node"), l.dir, strings.Join(addrs, ","), printable.Lines(console), min(3,
			len(running)), addrs[0]+login, l.flag())
}

func awaitNode(ctx context.Context, o command.Options, n *localNode, brokers int) error {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.address)}, o.Client...)...)
	if err != nil {
		return fmt.Errorf("client: %w", err)
	}
	defer cl.Close()
	for {
		m, err := admin.New(cl).SeedMetadata(ctx)
		if err == nil && len(m.Brokers) >= brokers && m.ControllerID >= 0 {
			return nil
		}
		if !n.running() {
			return fmt.Errorf("node %d has ended; the last lines of %s:\n%s", n.id, n.file(outputFile), n.lastOutput())
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("node %d does not serve with %s: %w; see %s", n.id, output.Plural(brokers, "broker"),
				errors.Join(ctx.Err(), err), n.file(outputFile))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func clusterStop(o command.Options) *cobra.Command {
	var dir string
	var kill bool
	c := &cobra.Command{
		Use: "stop [NODE...]", Short: "Stop the cluster, or the given nodes of it; their files stay",
		Example: "  kbroker cluster stop\n  kbroker cluster stop 2 --kill     # as a crash does",
	}
	c.Flags().StringVar(&dir, "dir", clusterDir, "`directory` of the cluster")
	c.Flags().BoolVar(&kill, "kill", false, "kill the processes without a clean shutdown")
	c.RunE = func(c *cobra.Command, args []string) error {
		l := findCluster(o, c, dir)
		defer forgetCluster(o, l) // also if the directory is gone
		chosen, err := l.choose(args)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(c.Context(), stopLimit)
		defer cancel()
		chosen = slices.DeleteFunc(chosen, func(n *localNode) bool { return !n.running() })
		for _, n := range chosen {
			if err := n.signal(kill); err != nil {
				return err
			}
		}
		for _, n := range chosen {
			if err := n.awaitEnd(ctx); err != nil {
				return err
			}
		}
		return output.Say(o.Out, "stopped %s", output.Plural(len(chosen), "node"))
	}
	return c
}

type nodeStatus struct {
	Node    int    `json:"node"`
	Address string `json:"address"`
	PID     int    `json:"pid,omitempty"`
	Dir     string `json:"dir"`
}

func clusterStatus(o command.Options) *cobra.Command {
	var dir string
	var asJSON bool
	c := &cobra.Command{Use: "status", Short: "Show which nodes are running", Args: command.Args(0, 0, "no argument")}
	c.Flags().StringVar(&dir, "dir", clusterDir, "`directory` of the cluster")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	c.RunE = func(c *cobra.Command, _ []string) error {
		nodes, err := findCluster(o, c, dir).nodes()
		if err != nil {
			return err
		}
		var list []nodeStatus
		for _, n := range nodes {
			s := nodeStatus{Node: n.id, Address: n.address, Dir: n.dir}
			if n.running() {
				s.PID = n.pid()
			}
			list = append(list, s)
		}
		if asJSON {
			return output.WriteJSON(o.Out, list)
		}
		t := output.NewTable(o.Out, "NODE", "ADDRESS", "PROCESS", "FILES")
		for _, s := range list {
			process := "stopped"
			if s.PID > 0 {
				process = strconv.Itoa(s.PID)
			}
			t.Row(s.Node, s.Address, process, filepath.Clean(s.Dir))
		}
		return t.Flush()
	}
	return c
}
