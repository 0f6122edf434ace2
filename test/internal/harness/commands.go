package harness

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/cli"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/kafkatools"
	"github.com/kbroker/kbroker/internal/cli/kafkatools/names"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/security/nodeauth"
)

// SharedOutput collects what a command and its client's goroutines write.
type SharedOutput struct {
	mu   sync.Mutex
	Text strings.Builder
}

// Write appends to the output.
func (o *SharedOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.Text.Write(p)
}

// Invocation is the surroundings of a command. Only dial is required.
type Invocation struct {
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
	Input string
	// File replaces Input.
	File *os.File
	env  command.Environment
	// disk has the files that Kafka's scripts read and format.
	disk vfs.FS
	// Access and Registry are for listeners that need more than a plain connection.
	Access   []kgo.Opt
	Registry *http.Transport
	// Patience is an hour by default. It makes a command that waits in vain fail its test.
	Patience time.Duration
}

// Run runs a subcommand of kbroker or one of Kafka's scripts. It takes the end of the context as Ctrl-C.
func (v Invocation) Run(ctx context.Context, line string) (code int, output string) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(v.Patience, time.Hour))
	defer cancel()
	// Cobra keeps every command with flag completions in a global map. The dialer would keep all disks of its cluster there.
	var dial atomic.Pointer[func(context.Context, string, string) (net.Conn, error)]
	if v.Dial != nil {
		dial.Store(new(v.Dial))
		defer dial.Store(nil)
		v.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if d := dial.Load(); d != nil {
				return (*d)(ctx, network, address)
			}
			return nil, net.ErrClosed
		}
	}
	in, out := io.Reader(strings.NewReader(v.Input)), &SharedOutput{}
	if v.File != nil {
		in = v.File
	}
	if script, args, ok := names.Find(strings.Fields(line)); ok {
		format := func(cfg *config.Config, b quorum.Bootstrap) error {
			return node.FormatWith(node.Options{Config: cfg, FS: v.disk, Logger: zap.NewNop()}, b)
		}
		code = kafkatools.Run(ctx, script, args, kafkatools.Env{In: in, Out: out, Err: out, Dial: v.Dial, FS: v.disk, Format: format})
	} else {
		root := &cobra.Command{Use: "kbroker"}
		cli.AddTo(root, command.Options{In: in, Out: out, Err: out, Env: v.env, Client: append([]kgo.Opt{kgo.Dialer(v.Dial)}, v.Access...),
			CheckCredentials: func(ctx context.Context, cfg, effective *config.Config) error {
				return nodeauth.Check(ctx, cfg, effective, v.Dial)
			},
			RegistryTransport: cmp.Or(v.Registry, &http.Transport{DialContext: v.Dial, DisableKeepAlives: true})})
		root.SetOut(out)
		root.SetArgs(strings.Fields(line))
		code = command.Report(out, root.ExecuteContext(ctx))
	}
	out.mu.Lock()
	defer out.mu.Unlock()
	return code, out.Text.String()
}

// DialAsCommand stands in for a resolver too, which the in-memory network lacks.
func (c *Cluster) DialAsCommand(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); strings.HasSuffix(host, ".invalid") {
		return nil, &net.OpError{Op: "dial", Net: network, Err: &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // as the command's own dialer does
	defer cancel()
	return c.Net.Host("client").Dial(ctx, network, address)
}

// CommandLine runs a kbroker command with one line of input. Node 3 comes first in the bootstrap list.
func (c *Cluster) CommandLine(line string) (code int, output string) {
	return c.CommandLineIn(c.Context(), line)
}

// CommandLineIn is CommandLine with a context, whose end acts as Ctrl-C.
func (c *Cluster) CommandLineIn(ctx context.Context, line string) (code int, output string) {
	return Invocation{Dial: c.DialAsCommand, Input: "k:hello\n"}.Run(ctx, line+" --bootstrap "+cmp.Or(c.Bootstrap, HostOf(3)+","+HostOf(1)))
}

// ExpectCommand runs a command, checks its exit code and looks for texts in its output, whose columns it joins with one blank.
func (c *Cluster) ExpectCommand(code int, line string, want ...string) string {
	c.Helper()
	got, output := c.CommandLine(line)
	require.Equal(c, code, got, "%s\n%s", line, output)
	for _, w := range want {
		require.Contains(c, strings.Join(strings.Fields(output), " "), w, line)
	}
	time.Sleep(100 * time.Millisecond) // until every broker has seen a change
	return output
}

// Operate runs a test on one combined node and further brokers.
func Operate(t *testing.T, brokers int, test func(t *testing.T, c *Cluster), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, append([]string{Combined}, slices.Repeat([]string{BrokerOnly}, brokers-1)...),
			append(settings, "replica.fetch.max.bytes=10000", "auto.leader.rebalance.enable=false", "transaction.state.log.num.partitions=1")...)
		defer c.Close()
		test(t, c)
	})
}

// Follow runs the command that a message suggests, exactly as it is printed. pattern matches what follows "kbroker ".
func (c *Cluster) Follow(message, pattern string, want ...string) string {
	c.Helper()
	found := regexp.MustCompile(`kbroker (` + pattern + `)`).FindStringSubmatch(message)
	require.NotEmpty(c, found, "%s does not suggest kbroker %s", message, pattern)
	return c.ExpectCommand(0, found[1], want...)
}

// GroupCommand runs `kbroker group` over the connections of a client, and returns what it prints.
func GroupCommand(w *World, via *kgo.Client, line string) string {
	return AnyCommand(w, via, "group "+line)
}

// AnyCommand runs a subcommand of kbroker and returns its output and errors.
func AnyCommand(w *World, via *kgo.Client, line string) string {
	dial := via.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	_, output := Invocation{Dial: dial}.Run(w.Context(), line+" --bootstrap "+via.OptValue(kgo.SeedBrokers).([]string)[0])
	return output
}

// Expect runs a command, checks its exit code and returns its output unchanged.
func (c *Cluster) Expect(code int, line string) string {
	c.Helper()
	got, out := c.CommandLine(line)
	require.Equal(c, code, got, out)
	return out
}
