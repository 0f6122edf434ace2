package command

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// DefaultBootstrap is the address of a node without any configuration.
const DefaultBootstrap = "localhost:9092"

const requestRetries = 3

// Timeouts of interactive commands.
const (
	dialTimeout    = 5 * time.Second
	connectTimeout = 10 * time.Second
	defaultTimeout = 30 * time.Second
)

// Remote holds the flags of every command that talks to a cluster.
type Remote struct {
	Options
	// Timeout bounds the requests of a command.
	Timeout time.Duration
	// JSON is set if the command writes JSON.
	JSON bool

	bootstrap string
	config    string
	profile   string
	registry  string

	flags *pflag.FlagSet
	// takesControllers allows the address of a controller. controller is the one that Connect has found.
	takesControllers bool
	controller       string

	flagPrefix  string       // of the connection flags of a command's second cluster
	destination *destination // resolved once, so that all clients of a command reach the same cluster
}

// NormalizeBootstrap accepts the names that Kafka's own tools use.
func NormalizeBootstrap(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "bootstrap-server" || name == "bootstrap-controller" {
		name = "bootstrap"
	}
	return pflag.NormalizedName(name)
}

// Remote adds the connection flags to a command.
func (o Options) Remote(c *cobra.Command) *Remote {
	r := &Remote{Options: o, flags: c.Flags()}
	c.Flags().SetNormalizeFunc(NormalizeBootstrap)
	c.Flags().StringVar(&r.profile, "profile", "", "`name` of the profile to use in place of the current one")
	_ = c.RegisterFlagCompletionFunc("profile", o.CompleteProfiles) // the flag exists
	c.Flags().StringVarP(&r.bootstrap, "bootstrap", "b", DefaultBootstrap,
		"the bootstrap `servers`, as HOST:PORT separated by commas; overrides KBROKER_BOOTSTRAP and the profile")
	c.Flags().StringVar(&r.config, "command-config", "",
		"a Kafka client's properties `file` with the settings for authentication and TLS")
	c.Flags().BoolVar(&r.JSON, "json", false, "print JSON")
	c.Flags().DurationVar(&r.Timeout, "timeout", defaultTimeout, "how long requests may take")
	return r
}

// RemoteOrController is Remote for a command that also works at a controller's listener, and so while all brokers are down.
func (o Options) RemoteOrController(c *cobra.Command) *Remote {
	r := o.Remote(c)
	r.takesControllers = true
	c.Flag("bootstrap").Usage += "; may name controllers"
	return r
}

// SplitSeeds returns the addresses of a list; a name without a port gets 9092.
func SplitSeeds(list string) []string {
	var seeds []string
	for _, s := range strings.Split(list, ",") {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		if last := s[strings.LastIndexByte(s, ']')+1:]; !strings.Contains(last, ":") {
			s += ":9092"
		}
		seeds = append(seeds, s)
	}
	return seeds
}

// prepare checks the connection flags and resolves the destination.
func (r *Remote) prepare() (err error) {
	if r.destination == nil {
		if r.destination, err = r.resolveDestination(); err != nil {
			return err
		}
	}
	if r.Timeout <= 0 {
		return Usagef("--timeout %v: want a time such as 30s", r.Timeout)
	}
	return nil
}

// Connect makes a client and makes sure that a broker answers, so that a wrong address is a clear error and not silence.
func (r *Remote) Connect(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	if err := r.prepare(); err != nil {
		return nil, err
	}
	seeds := r.destination.seeds
	all := []kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.ClientID("kbroker-cli"), kgo.DialTimeout(dialTimeout), kgo.RetryTimeout(r.Timeout),
		kgo.RequestRetries(requestRetries),
		// If a broker closes a new connection, the client assumes that TLS or SASL is missing, and gives up. But a broker that is
		// killed does the same. The ping below is never repeated, so it still reports wrong settings at once.
		kgo.AlwaysRetryEOF(),
	}
	all = append(all, r.destination.access...)
	all, err := rememberTimeouts(append(all, r.Client...))
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	cl, err := kgo.NewClient(append(all, opts...)...)
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	ping, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if err = pingAny(ping, cl, seeds); err == nil {
		return cl, nil
	}
	controller := ""
	if !errors.As(err, new(*kerr.Error)) { // a failed authentication must not be repeated
		controller = findController(ping, cl, seeds)
	}
	if controller != "" && r.takesControllers {
		r.controller = controller
		return cl, nil
	}
	cl.Close()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case controller != "":
		return nil, fmt.Errorf("%s is the listener of a controller, which serves only kbroker quorum, config and feature; "+
			"give --bootstrap the address of a broker", controller)
	}
	return nil, r.destination.unreachable(err)
}

// Warnf writes a warning to the error stream.
func (r *Remote) Warnf(format string, a ...any) {
	_ = output.Say(r.Err, "kbroker: "+format, a...) // a lost warning does not fail the command
}

// Progressf tells the error stream what a command is doing or waiting for. The line lacks the program's name, which marks errors
// and warnings.
func (r *Remote) Progressf(format string, a ...any) {
	_ = output.Say(r.Err, format, a...) // a lost line does not fail the command
}

// AdminClient wraps a client so that its warnings go to the error stream.
func (r *Remote) AdminClient(cl *kgo.Client) *admin.Client {
	a := admin.New(cl)
	a.Kadm.SetTimeoutMillis(int32(min(r.Timeout.Milliseconds(), math.MaxInt32)))
	a.Warn = func(message string) { r.Warnf("%s", message) }
	return a
}

// Ask runs fn with a client of package admin and the time limit of --timeout.
func (r *Remote) Ask(ctx context.Context, fn func(context.Context, *admin.Client) error) error {
	cl, err := r.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	a := r.AdminClient(cl)
	if r.controller != "" {
		if err := a.UseControllers(ctx, r.controller); err != nil {
			return Explain(err)
		}
	}
	return Explain(fn(ctx, a))
}

// AskUntil repeats a question until its answer is good, or else until the first answer after the deadline.
func (r *Remote) AskUntil(
	ctx context.Context, deadline time.Time, question func(context.Context, *admin.Client) (good bool, err error),
) error {
	for {
		good := false
		err := r.Ask(ctx, func(ctx context.Context, a *admin.Client) (err error) {
			good, err = question(ctx, a)
			return err
		})
		if good || ExitCode(err) == ExitUsage || !time.Now().Before(deadline) {
			return err
		}
		if err := admin.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// TargetFlags adds the flags that name a second cluster, such as --to-bootstrap. The function that it returns gives that
// cluster once the flags are parsed, or r if they name none.
func (r *Remote) TargetFlags(c *cobra.Command) func() (*Remote, error) {
	to := &Remote{flags: c.Flags(), flagPrefix: "to-"}
	c.Flags().StringVar(&to.bootstrap, "to-bootstrap", "",
		"the bootstrap `servers` of the target cluster; the source's credentials are not sent there")
	c.Flags().StringVar(&to.config, "to-command-config", "", "a Kafka client's properties `file` for the target's cluster")
	c.Flags().StringVar(&to.profile, "to-profile", "", "`name` of the profile of the target's cluster")
	_ = c.RegisterFlagCompletionFunc("to-profile", r.CompleteProfiles) // the flag exists
	return func() (*Remote, error) {
		switch {
		case to.Given("bootstrap") || to.Given("profile"):
			to.Options, to.Timeout, to.JSON = r.Options, r.Timeout, r.JSON
			to.Env.Bootstrap = "" // it names the first cluster
			return to, nil
		case to.config != "":
			return nil, Usagef("--to-command-config needs --to-bootstrap or --to-profile")
		}
		return r, nil
	}
}
