package cluster

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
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

// sharedOutput collects what a command and its client's goroutines write.
type sharedOutput struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *sharedOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

// invocation is the surroundings of a command. Only dial is required.
type invocation struct {
	dial  func(ctx context.Context, network, address string) (net.Conn, error)
	input string
	env   command.Environment
	// disk has the files that Kafka's scripts read and format.
	disk vfs.FS
	// access and registry are for listeners that need more than a plain connection.
	access   []kgo.Opt
	registry *http.Transport
	// patience is an hour by default. It makes a command that waits in vain fail its test.
	patience time.Duration
}

// run runs a subcommand of kbroker or one of Kafka's scripts. It takes the end of the context as Ctrl-C.
func (v invocation) run(ctx context.Context, line string) (code int, output string) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(v.patience, time.Hour))
	defer cancel()
	// Cobra keeps every command with flag completions in a global map. The dialer would keep all disks of its cluster there.
	var dial atomic.Pointer[func(context.Context, string, string) (net.Conn, error)]
	if v.dial != nil {
		dial.Store(new(v.dial))
		defer dial.Store(nil)
		v.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if d := dial.Load(); d != nil {
				return (*d)(ctx, network, address)
			}
			return nil, net.ErrClosed
		}
	}
	in, out := strings.NewReader(v.input), &sharedOutput{}
	if script, args, ok := names.Find(strings.Fields(line)); ok {
		format := func(cfg *config.Config, b quorum.Bootstrap) error {
			return node.FormatWith(node.Options{Config: cfg, FS: v.disk, Logger: zap.NewNop()}, b)
		}
		code = kafkatools.Run(ctx, script, args, kafkatools.Env{In: in, Out: out, Err: out, Dial: v.dial, FS: v.disk, Format: format})
	} else {
		root := &cobra.Command{Use: "kbroker"}
		cli.AddTo(root, command.Options{In: in, Out: out, Err: out, Env: v.env, Client: append([]kgo.Opt{kgo.Dialer(v.dial)}, v.access...),
			CheckCredentials: func(ctx context.Context, cfg, effective *config.Config) error {
				return nodeauth.Check(ctx, cfg, effective, v.dial)
			},
			RegistryTransport: cmp.Or(v.registry, &http.Transport{DialContext: v.dial, DisableKeepAlives: true})})
		root.SetOut(out)
		root.SetArgs(strings.Fields(line))
		code = command.Report(out, root.ExecuteContext(ctx))
	}
	out.mu.Lock()
	defer out.mu.Unlock()
	return code, out.text.String()
}

// dialAsCommand stands in for a resolver too, which the in-memory network lacks.
func (c *cluster) dialAsCommand(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); strings.HasSuffix(host, ".invalid") {
		return nil, &net.OpError{Op: "dial", Net: network, Err: &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // as the command's own dialer does
	defer cancel()
	return c.net.Host("client").Dial(ctx, network, address)
}

// commandLine runs a kbroker command with one line of input. Node 3 comes first in the bootstrap list.
func (c *cluster) commandLine(line string) (code int, output string) {
	return c.commandLineIn(c.Context(), line)
}

func (c *cluster) commandLineIn(ctx context.Context, line string) (code int, output string) {
	return invocation{dial: c.dialAsCommand, input: "k:hello\n"}.run(ctx, line+" --bootstrap "+cmp.Or(c.bootstrap, hostOf(3)+","+hostOf(1)))
}
