package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/wire"
)

// Node is one process of a cluster. It is safe for concurrent use.
type Node struct {
	// ID is the node's id, from 1.
	ID int32
	// Addr is where clients reach it: the first listener. It is empty for a node that is a controller only.
	Addr string
	// Wrapper holds words before the node's command, such as those that enter a network namespace.
	Wrapper []string

	cluster    *Cluster
	dir        string
	config     string
	controller string
	listeners  map[string]string
	run        launcher

	mu struct {
		sync.Mutex
		cmd   *exec.Cmd
		ended chan struct{} // closed once cmd has been waited for
		// endRequested is set once Stop or Kill has been called for cmd.
		endRequested bool
	}
}

// Listener is the address of one of the node's listeners.
func (n *Node) Listener(name string) string { return n.listeners[name] }

// SetBinary chooses the kbroker that the next Start runs. The node must be stopped.
func (n *Node) SetBinary(path string) { n.run = goBroker{path: path} }

// Use chooses the software that the next Start runs on the same files. The node must be stopped.
func (n *Node) Use(ctx context.Context, software Software) (err error) {
	o := n.cluster.options
	o.Software = software
	n.run, err = n.cluster.workspace.launcher(ctx, o)
	return err
}

// Software returns what the node runs, or would run if it were started.
func (n *Node) Software() Software {
	if _, ok := n.run.(goBroker); ok {
		return KBroker
	}
	return ApacheKafka
}

// Configure adds settings to the node's server.properties for the next Start. They replace those that stand there.
func (n *Node) Configure(lines ...string) error {
	text, err := os.ReadFile(n.ConfigFile())
	if err != nil {
		return err
	}
	return os.WriteFile(n.ConfigFile(), append(text, strings.Join(lines, "\n")+"\n"...), 0o600)
}

// ControllerAddr is the address of the node's listener for controllers.
func (n *Node) ControllerAddr() string { return n.controller }

// LogDir is the folder of the node's partitions.
func (n *Node) LogDir() string { return filepath.Join(n.dir, "data") }

// Command prepares the node's process for a caller that runs it itself.
func (n *Node) Command(ctx context.Context) *exec.Cmd { return n.run.command(ctx, n) }

// Name tells the node from others with the same id.
func (n *Node) Name() string { return filepath.Base(n.dir) }

// ConfigFile is the path of the properties that the node starts with.
func (n *Node) ConfigFile() string {
	return cmp.Or(n.config, filepath.Join(n.dir, "server.properties"))
}

// SetConfigFile chooses the properties for the next Start. The node must be stopped.
func (n *Node) SetConfigFile(path string) { n.config = path }

func (n *Node) log4jFile() string { return filepath.Join(n.dir, "log4j.properties") }
func (n *Node) logFile() string   { return filepath.Join(n.dir, "output.log") }

// PID is the process's id, 0 when it does not run.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.cmd == nil {
		return 0
	}
	return n.mu.cmd.Process.Pid
}

// Running reports whether the process is alive.
func (n *Node) Running() bool {
	n.mu.Lock()
	cmd, ended := n.mu.cmd, n.mu.ended
	n.mu.Unlock()
	if cmd == nil {
		return false
	}
	select {
	case <-ended:
		return false
	default:
		return true
	}
}

// EndedByItself reports whether the process has ended although neither Stop nor Kill has been called since its start.
func (n *Node) EndedByItself() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.mu.ended:
		return !n.mu.endRequested
	default:
		return false
	}
}

// Start runs a stopped node and returns once it serves clients. It does not wait for a node that is a controller only.
func (n *Node) Start(ctx context.Context) error {
	if n.Running() {
		return fmt.Errorf("node %d runs already", n.ID)
	}
	if err := n.Launch(); err != nil || n.Addr == "" {
		return err
	}
	return n.await(ctx, 1)
}

// Launch starts the process of a stopped node without waiting for it.
func (n *Node) Launch() error {
	out, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	// The process outlives the context of its start.
	cmd := n.run.command(context.Background(), n)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start node %d: %w", n.ID, err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait() // ProcessState has the result
		killGroup(cmd)
	}()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.cmd, n.mu.ended = cmd, ended
	n.mu.endRequested = false
	return nil
}

// await returns once the node answers with that many brokers and a controller.
func (n *Node) await(ctx context.Context, brokers int) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for {
		err := n.ask(ctx, brokers)
		if err == nil {
			return nil
		}
		if !n.Running() {
			return fmt.Errorf("node %d ended during its start: %w; the end of its output:\n%s", n.ID, err, n.Log())
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("node %d does not serve: %w; the end of its output:\n%s", n.ID, err, n.Log())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// ask returns an error unless the node reports that many brokers and a controller.
func (n *Node) ask(ctx context.Context, brokers int) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 9
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := n.request(ctx, req)
	if err != nil {
		return err
	}
	m := resp.(*kmsg.MetadataResponse)
	if len(m.Brokers) < brokers || m.ControllerID < 0 {
		return fmt.Errorf("%d of %d brokers, controller %d", len(m.Brokers), brokers, m.ControllerID)
	}
	return nil
}

func (n *Node) request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if login := n.cluster.options.Login; len(login) > 0 {
		cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.Addr)}, login...)...)
		if err != nil {
			return nil, err
		}
		defer cl.Close()
		return cl.SeedBrokers()[0].Request(ctx, req)
	}
	conn, err := wire.Dial(ctx, n.Addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.Request(ctx, req)
}

// stopLimit bounds a controlled stop.
const stopLimit = 60 * time.Second

// Stop asks the node to end and waits until it has.
func (n *Node) Stop(ctx context.Context) error { return n.StopWithin(ctx, stopLimit) }

// StopWithin is Stop with another limit, after which the node is killed.
func (n *Node) StopWithin(ctx context.Context, limit time.Duration) error {
	n.mu.Lock()
	n.mu.endRequested = true
	cmd, ended := n.mu.cmd, n.mu.ended
	n.mu.Unlock()
	if cmd == nil {
		return nil
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop node %d: %w", n.ID, err)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		n.Kill()
		return fmt.Errorf("node %d does not stop: %w; the end of its output:\n%s", n.ID, ctx.Err(), n.Log())
	}
}

// Kill ends the node at once, with all that it started, and waits until it is gone.
func (n *Node) Kill() {
	n.mu.Lock()
	n.mu.endRequested = true
	cmd, ended := n.mu.cmd, n.mu.ended
	n.mu.Unlock()
	if cmd == nil {
		return
	}
	select {
	case <-ended: // That may have been long ago, and a node of another suite may have its process id by now.
	default:
		killGroup(cmd)
		<-ended
	}
}

// killGroup ends a node and all that it has started.
func killGroup(cmd *exec.Cmd) {
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // They may have ended by themselves.
}

// CPUTime returns what the node's last process has used. It must follow Stop or Kill.
func (n *Node) CPUTime() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.cmd.ProcessState.UserTime() + n.mu.cmd.ProcessState.SystemTime()
}

// logTail is how much of a node's output Log returns.
const logTail = 8 << 10

// Log is the end of what the node has printed.
func (n *Node) Log() string { return Tail(n.Output()) }

// Tail returns as much of the end of an output as the report of a failure should show.
func Tail(output string) string { return output[max(0, len(output)-logTail):] }

// Output is all that the node has printed, through all its starts.
func (n *Node) Output() string {
	b, err := os.ReadFile(n.logFile())
	if err != nil {
		return err.Error()
	}
	return string(b)
}

// SchemaRegistryURL returns the address that a kbroker with a schema registry has printed at its last start, or nothing.
func (n *Node) SchemaRegistryURL() (url string) {
	for line := range strings.Lines(n.Output()) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "schemas" {
			url = words[1]
		}
	}
	return url
}
