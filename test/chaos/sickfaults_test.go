package chaos

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/apps"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// sickCluster is the cluster of one case of TestSickNode.
type sickCluster struct {
	*apps.Cluster
	// logReaders has the process that reads each node's standard error, after pipeLogs.
	logReaders map[*kafka.Node]*exec.Cmd
	// slowestWriter is the longest stall of a producer or of transactions while the fault lasted.
	slowestWriter time.Duration
	// needsComparison is set if the case passes only provided that Kafka's slowest writer is no faster.
	needsComparison bool
}

// hangCalls makes some system calls of a node hang. A topic is created meanwhile, because an idle metadata log is never synced.
func hangCalls(calls string) func(*sickCluster, *kafka.Node) func() {
	return func(c *sickCluster, n *kafka.Node) func() {
		c.Net.Need("strace")
		release, err := kit.DelayCalls(c.T.Context(), n, calls, 10*time.Minute)
		require.NoError(c.T, err)
		c.Await("strace to attach", func(context.Context) error { return kit.Traced(n) })
		ctx, cancel := context.WithCancel(c.T.Context())
		admin := c.Admin()
		var creating sync.WaitGroup
		creating.Go(func() { admin.CreateTopic(ctx, 1, 3, nil, "meanwhile") })
		return func() {
			cancel()
			creating.Wait()
			require.NoError(c.T, release())
		}
	}
}

func (c *sickCluster) cutOff(n *kafka.Node) (heal func()) { return c.AroundNode(n, c.Net.Cut) }

// reject is a firewall that refuses connections, as the host of a stopped node would.
func (c *sickCluster) reject(n *kafka.Node) (heal func()) {
	return c.AroundNode(n, func(from, to int32) func() { return c.Net.Filter(from, to, "ip protocol tcp reject") })
}

func (c *sickCluster) loseLargePackets(n *kafka.Node) (heal func()) {
	return c.FromNode(n, c.Net.LoseLargePackets)
}

// loseLargePacketsBothWays also keeps the metadata from the node, so that it does not learn of the election.
func (c *sickCluster) loseLargePacketsBothWays(n *kafka.Node) (heal func()) {
	return c.AroundNode(n, c.Net.LoseLargePackets)
}

func logPipe(n *kafka.Node) string { return filepath.Join(filepath.Dir(n.ConfigFile()), "stderr") }

// pipeLogs passes the standard error of each node through a pipe, as a container's log driver does.
func (c *sickCluster) pipeLogs() {
	c.logReaders = map[*kafka.Node]*exec.Cmd{}
	for _, n := range c.Nodes() {
		require.NoError(c.T, syscall.Mkfifo(logPipe(n), 0o600))
		n.Wrapper = append(n.Wrapper, "sh", "-c", `exec "$@" 2>"$0"`, logPipe(n))
		reader := kafka.Command(c.T.Context(), "sh", "-c", "exec cat stderr >>output.log")
		reader.Dir = filepath.Dir(logPipe(n))
		require.NoError(c.T, reader.Start())
		c.T.Cleanup(func() { reader.Wait() })
		c.logReaders[n] = reader
	}
}

// stopLogReader freezes the reader and fills the pipe.
func (c *sickCluster) stopLogReader(n *kafka.Node) (heal func()) {
	reader := c.logReaders[n].Process
	require.NoError(c.T, reader.Signal(syscall.SIGSTOP))
	pipe, err := syscall.Open(logPipe(n), os.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	require.NoError(c.T, err)
	defer syscall.Close(pipe)
	for err == nil {
		_, err = syscall.Write(pipe, []byte(" "))
	}
	require.ErrorIs(c.T, err, syscall.EAGAIN)
	c.causeLogLines(n)
	return func() { require.NoError(c.T, reader.Signal(syscall.SIGCONT)) }
}

func (c *sickCluster) endLogReader(n *kafka.Node) (heal func()) {
	require.NoError(c.T, c.logReaders[n].Process.Kill())
	c.logReaders[n].Wait()
	c.causeLogLines(n)
	return func() {}
}

// causeLogLines gives the controller, the coordinator and the sick node something to log. Health must then name the log.
func (c *sickCluster) causeLogLines(n *kafka.Node) {
	browser, err := net.DialTimeout("tcp", n.Addr, c.Patience) // A follower logs nothing else, but it warns of the wrong protocol.
	require.NoError(c.T, err)
	defer browser.Close()
	_, err = browser.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
	require.NoError(c.T, err)
	c.Run("topic create meanwhile --replication-factor 3")
	member := c.DefaultClient(kgo.ConsumeTopics(apps.Feed), kgo.ConsumerGroup("meanwhile"))
	defer member.Close()
	c.Await("a new group to commit", func(ctx context.Context) error {
		return errors.Join(member.PollFetches(ctx).Err(), member.CommitUncommittedOffsets(ctx))
	})
	c.AwaitOutput("node-log-unwritable", "health --json")
}
