package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/config"
)

// Options is what the commands get from the process. The zero value is not useful: In, Out and Err must be set.
type Options struct {
	In       io.Reader
	Out, Err io.Writer
	// Version is what the version command prints.
	Version Version
	// Client is added to the options of every client, after the connection options; tests connect through it.
	Client []kgo.Opt
	// Env selects the cluster where flags do not.
	Env Environment
	// Interrupted, if set, runs in its own goroutine when the context ends during a command that moves records. Such a
	// command goes on to flush or commit, so the process should exit at the next signal.
	Interrupted func()
	// Takeover holds further subcommands of takeover. They need the inside of a node, which this package does not know.
	Takeover []*cobra.Command
	// CheckCredentials loads the key stores and logins of a node's configuration, and tries them at the other nodes.
	// effective has the dynamic configs too. takeover check --config needs it.
	CheckCredentials func(ctx context.Context, cfg, effective *config.Config) error
}

// AddTo adds the client subcommands to a root command. Usage errors of the root are then reported in the same way as
// theirs. The root's context should be cancelled by signals.
func AddTo(root *cobra.Command, o Options) {
	root.AddCommand(
		o.aclCommand(),
		o.auditCommand(),
		o.balanceCommand(),
		o.brokerCommand(),
		o.clusterCommand(),
		o.compactionCommand(),
		o.configCommand(),
		o.consumeCommand(),
		o.copyCommand(),
		o.featureCommand(),
		o.groupCommand(),
		o.healthCommand(),
		o.leaderCommand(),
		o.logDirCommand(),
		o.produceCommand(),
		o.profileCommand(),
		o.quorumCommand(),
		o.quotaCommand(),
		o.reassignCommand(),
		o.scrubCommand(),
		o.takeoverCommand(),
		o.topicCommand(),
		o.transactionCommand(),
		o.userCommand(),
		o.versionCommand(),
	)
	root.Version = o.Version.String() // for --version
	root.Args = hintConfigFlag(onlySubcommands(root.Commands()))
	silenceUsage(root)
}

// silenceUsage leaves the printing of errors to Report and turns wrong flags into usage errors. It also disables file name
// completion for commands that take no files.
func silenceUsage(c *cobra.Command) {
	c.SilenceErrors, c.SilenceUsage = true, true
	if c.ValidArgsFunction == nil {
		c.ValidArgsFunction = cobra.NoFileCompletions
	}
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return usageOf(c, plainFlagError(err)) })
	for _, sub := range c.Commands() {
		silenceUsage(sub)
	}
}

// group makes a command that only has subcommands: without one it shows its help, with a wrong one it names them.
func group(use, short string, subs ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true}, Args: onlySubcommands(subs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
	c.AddCommand(subs...)
	return c
}

// onlySubcommands refuses every argument as an unknown subcommand, and lists the known ones.
func onlySubcommands(subs []*cobra.Command) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		names := make([]string, len(subs))
		for i, s := range subs {
			names[i] = s.Name()
		}
		return usageOf(c, fmt.Errorf("unknown command %q; there are %s", args[0], strings.Join(names, ", ")))
	}
}

// hintConfigFlag points to --config when a properties file is given as an argument, which is how Kafka's start script
// takes it.
func hintConfigFlag(next cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) > 0 && strings.HasSuffix(args[0], ".properties") {
			return usageOf(c, fmt.Errorf("a configuration file is named with --config: kbroker --config %s", args[0]))
		}
		return next(c, args)
	}
}

// args checks the number of arguments and says what is expected. most < 0 means any number.
func args(least, most int, want string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < least || most >= 0 && len(args) > most {
			return usageOf(c, fmt.Errorf("want %s, got %s", want, plural(len(args), "argument")))
		}
		return nil
	}
}

const (
	defaultBootstrap = "localhost:9092"
	requestRetries   = 3
)

// Timeouts of interactive commands.
const (
	dialTimeout    = 5 * time.Second
	connectTimeout = 10 * time.Second
	defaultTimeout = 30 * time.Second
)

// remote holds the flags of every command that talks to a cluster.
type remote struct {
	Options
	bootstrap string
	config    string
	timeout   time.Duration
	json      bool
	profile   string

	flags       *pflag.FlagSet
	flagPrefix  string       // of the connection flags of a command's second cluster
	destination *destination // resolved once, so that all clients of a command reach the same cluster
	meter       *recordMeter // set by beginTransfer
}

// normalizeBootstrap accepts the name that Kafka's own tools use.
func normalizeBootstrap(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "bootstrap-server" {
		name = "bootstrap"
	}
	return pflag.NormalizedName(name)
}

func (o Options) remote(c *cobra.Command) *remote {
	r := &remote{Options: o, flags: c.Flags()}
	c.Flags().SetNormalizeFunc(normalizeBootstrap)
	c.Flags().StringVar(&r.profile, "profile", "", "`name` of the profile to use in place of the current one")
	_ = c.RegisterFlagCompletionFunc("profile", o.completeProfiles) // the flag exists
	c.Flags().StringVar(&r.bootstrap, "bootstrap", defaultBootstrap, "addresses HOST:PORT of brokers to begin with, separated by commas; overrides KBROKER_BOOTSTRAP and the profile")
	c.Flags().StringVar(&r.config, "command-config", "", "a Kafka client's properties `file`: how to log in, and whom to trust")
	c.Flags().BoolVar(&r.json, "json", false, "write JSON")
	c.Flags().DurationVar(&r.timeout, "timeout", defaultTimeout, "how long requests may take")
	return r
}

// splitSeeds returns the addresses of a list; a name without a port gets 9092.
func splitSeeds(list string) []string {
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

// connect makes a client and makes sure that a broker answers, so that a wrong address is a clear error and not silence.
func (r *remote) connect(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	if r.destination == nil {
		var err error
		if r.destination, err = r.resolveDestination(); err != nil {
			return nil, err
		}
	}
	seeds := r.destination.seeds
	if r.timeout <= 0 {
		return nil, usagef("--timeout %v: want a time such as 30s", r.timeout)
	}
	all := []kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.ClientID("kbroker-cli"), kgo.DialTimeout(dialTimeout), kgo.RetryTimeout(r.timeout),
		kgo.RequestRetries(requestRetries),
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
	if err := pingAny(ping, cl, seeds); err != nil {
		cl.Close()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, r.destination.unreachable(err)
	}
	return cl, nil
}

// admin runs fn with an admin client and the time limit of --timeout.
func (r *remote) admin(ctx context.Context, fn func(context.Context, *kadm.Client, *kgo.Client) error) error {
	cl, err := r.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	adm := kadm.NewClient(cl)
	adm.SetTimeoutMillis(int32(min(r.timeout.Milliseconds(), 1<<31-1)))
	return explain(fn(ctx, adm, cl))
}
