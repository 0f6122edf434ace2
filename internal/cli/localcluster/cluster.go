package localcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/problem"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/process"
)

// Files in the directory of a node.
const (
	propertiesFile = "server.properties"
	outputFile     = "output.log"
	pidFile        = "pid"
	dataDir        = "data"
)

// localCluster is a directory with one directory per node, named by its id.
type localCluster struct {
	dir string
	// withRegistry gives the nodes a schema registry when the cluster is created.
	withRegistry bool
	// elsewhere is the directory of the current profile's cluster, if a command has found none where it runs. command is that command.
	elsewhere, command string
}

// localNode is one of them.
type localNode struct {
	id       int
	dir      string
	address  string // of its clients
	console  string // address of its http.listener, or empty
	registry string // URL of its schema registry, or empty
}

// exists reports whether some node has its properties, even with a mistake in them. Such a mistake must not make cluster start write all
// files anew, or cluster stop take the cluster of a folder further up.
func (l localCluster) exists() bool {
	entries, _ := os.ReadDir(l.dir)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			return false
		}
		_, err := os.Stat(filepath.Join(l.dir, e.Name(), propertiesFile))
		return err == nil
	})
}

// flag returns the flag that a command needs to find the cluster.
func (l localCluster) flag() string {
	if l.dir == clusterDir {
		return ""
	}
	return " --dir " + l.dir
}

func (l localCluster) errMissing() error {
	err := fmt.Errorf("there is no cluster in %s; kbroker cluster start%s makes one", l.dir, l.flag())
	if l.elsewhere == "" {
		return err
	}
	return fmt.Errorf("%w. For the cluster of the current profile, run: %s --dir %s", err, l.command, problem.ShellWord(l.elsewhere))
}

// nodes returns the nodes by id.
func (l localCluster) nodes() ([]*localNode, error) {
	entries, err := os.ReadDir(l.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var nodes []*localNode
	for _, e := range entries {
		id, err := strconv.Atoi(e.Name())
		if err != nil || !e.IsDir() {
			continue
		}
		n := &localNode{id: id, dir: filepath.Join(l.dir, e.Name())}
		cfg, _, err := config.Load(config.Options{File: n.file(propertiesFile)})
		if err != nil {
			return nil, fmt.Errorf("node %d: %w", id, err)
		}
		n.address, n.console, n.registry = cfg.Node.Advertised[0].Address(), cfg.HTTP.Listener, registryURL(cfg)
		nodes = append(nodes, n)
	}
	if len(nodes) == 0 {
		return nil, l.errMissing()
	}
	lists.SortFunc(nodes, func(a, b *localNode) int { return a.id - b.id })
	return nodes, nil
}

// choose returns the nodes with the given ids, all of them when there are none.
func (l localCluster) choose(ids []string) ([]*localNode, error) {
	nodes, err := l.nodes()
	if err != nil || len(ids) == 0 {
		return nodes, err
	}
	var chosen []*localNode
	for _, id := range ids {
		i := slices.IndexFunc(nodes, func(n *localNode) bool { return strconv.Itoa(n.id) == id })
		if i < 0 {
			return nil, command.Usagef("there is no node %s; kbroker cluster status%s shows them, and kbroker cluster start "+
				"--nodes N%[2]s adds more", id, l.flag())
		}
		chosen = append(chosen, nodes[i])
	}
	return chosen, nil
}

// create writes the files of a new cluster.
func (l localCluster) create(size, port int, secure bool, settings [][2]string) error {
	if size < 1 || size > maxClusterNodes {
		return command.Usagef("--nodes %d: from 1 to %d are possible", size, maxClusterNodes)
	}
	ports, err := choosePorts(size, port)
	if err != nil {
		return err
	}
	settings = slices.Insert(settings, 0, [2]string{"group.initial.rebalance.delay.ms", "0"}) // a first consumer need not wait for others
	plan := clusterPlan{dir: l.dir, secure: secure, settings: settings}
	for i := range size {
		dir, err := filepath.Abs(filepath.Join(l.dir, strconv.Itoa(i+1)))
		if err != nil {
			return err
		}
		plan.nodes = append(plan.nodes, plannedNode{
			id: i + 1, dir: dir, home: dir, host: "localhost", bind: "localhost",
			clientPort: ports[i], controllerPort: ports[size+i], internalPort: ports[2*size+i], httpPort: ports[3*size+i],
		})
		if l.withRegistry {
			plan.nodes[i].registryPort = ports[4*size+i]
		}
	}
	return plan.write()
}

// adminConfig returns the client properties of a secured cluster's super user, or an empty string for a plaintext cluster.
func (l localCluster) adminConfig() string {
	path := filepath.Join(l.dir, adminFile)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

func (n *localNode) file(name string) string { return filepath.Join(n.dir, name) }

// config is what the node's process is started with, and known by, from whichever directory the command is given.
func (n *localNode) config() (string, error) { return filepath.Abs(n.file(propertiesFile)) }

// start runs the node in a process that outlives this one. A node that runs is left alone.
func (n *localNode) start() error {
	if n.running() {
		return nil
	}
	properties, err := n.config()
	if err != nil {
		return err
	}
	env := slices.DeleteFunc(os.Environ(), func(e string) bool { // properties in the environment would be those of all nodes
		return strings.HasPrefix(e, "KAFKA_") || strings.HasPrefix(e, "CLUSTER_ID=")
	})
	p, err := process.Start([]string{"--config", properties}, env, n.file(outputFile))
	if err != nil {
		return fmt.Errorf("start node %d: %w", n.id, err)
	}
	if err := os.WriteFile(n.file(pidFile), []byte(strconv.Itoa(p.Pid)+"\n"), 0o644); err != nil {
		return errors.Join(err, p.Kill())
	}
	return p.Release()
}

// pid returns the process that the node was last started in, 0 for none.
func (n *localNode) pid() int {
	b, err := os.ReadFile(n.file(pidFile))
	if err != nil {
		return 0
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		return 0
	}
	return pid
}

// running reports whether the node's process lives. Its id may have passed to another one, so its command line counts.
func (n *localNode) running() bool {
	pid := n.pid()
	properties, err := n.config()
	if pid <= 0 || err != nil {
		return false
	}
	return process.RunsWith(pid, properties)
}

// signal tells the process to end.
func (n *localNode) signal(kill bool) error {
	if !n.running() {
		return nil
	}
	p, err := os.FindProcess(n.pid())
	if err != nil {
		return err
	}
	if kill {
		err = p.Kill()
	} else {
		err = p.Signal(process.Terminate)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop node %d: %w", n.id, err)
	}
	return nil
}

func (n *localNode) awaitEnd(ctx context.Context) error {
	for n.running() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("node %d does not stop: %w; kbroker cluster stop %d --kill%s ends it",
				n.id, ctx.Err(), n.id, localCluster{dir: filepath.Dir(n.dir)}.flag())
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// outputLines is how much of a node's output is shown when it has ended.
const outputLines = 8

func (n *localNode) lastOutput() string {
	b, err := os.ReadFile(n.file(outputFile))
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	return strings.Join(lines[max(0, len(lines)-outputLines):], "\n")
}
