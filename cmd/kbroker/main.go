// Command kbroker is a Kafka-wire-compatible broker, and a small client for it. Without a subcommand it runs a broker.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/docs"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/cli"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/manual"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/cli/process"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/node/logoutput"
	_ "github.com/kbroker/kbroker/internal/security/auth/mskiam"
	_ "github.com/kbroker/kbroker/internal/tier/holder/clouds"
	_ "github.com/kbroker/kbroker/internal/tier/holder/s3"
)

// version is set by the linker. Without that, as after go install, command.BuildVersion takes the module's version.
var version string

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	limitMemory(zap.NewNop()) // Commands such as apply run in containers too.
	code := runProgram(ctx, os.Args, os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	root := allCommands(in, out, errOut)
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errOut)
	err := root.ExecuteContext(ctx)
	code := command.Report(errOut, err)
	if errors.As(err, new(configError)) {
		return command.ExitUsage
	}
	return code
}

//go:generate go test . -run CommandReference -rewrite

func allCommands(in io.Reader, out, errOut io.Writer) *cobra.Command {
	root := rootCommand(out, errOut)
	root.AddCommand(formatCommand(out, errOut), recoverCommand(in, out), readyCommand(out))
	root.AddCommand(scriptsCommand(out), manual.Command(docs.Pages))
	cli.AddTo(root, command.Options{
		In: in, Out: out, Err: errOut, Version: command.BuildVersion(version), Env: command.ProcessEnvironment(), Interrupted: exitOnNextSignal,
		Takeover: takeoverCommands(out), CheckCredentials: node.CheckCredentials,
	})
	return root
}

// configError marks a failure that the configuration caused. It gives exit code 2.
type configError struct{ error }

func (e configError) Unwrap() error { return e.error }

// unusableConfig puts a heading above the lines of an error of config.Load.
type unusableConfig struct{ cause error }

func (e unusableConfig) Error() string {
	return "the configuration cannot be used:\n  " + strings.ReplaceAll(e.cause.Error(), "\n", "\n  ")
}

func (e unusableConfig) Unwrap() error { return e.cause }

func rootCommand(out, errOut io.Writer) *cobra.Command {
	var o config.Options
	c := &cobra.Command{
		Use:   "kbroker",
		Short: "A Kafka-compatible broker in one binary",
		Long: "Without a subcommand kbroker runs a broker, by default on localhost:9092 with its data in ./kbroker-data.\n" +
			"Properties come from --config, then from KAFKA_... variables as in the apache/kafka image, then from --override. A later\n" +
			"source overrides an earlier one. Names, units and defaults are Kafka's; kbroker help settings lists them.",
		Example: "  kbroker --config server.properties\n  kbroker --override listeners=PLAINTEXT://:19092 --override log.dirs=/var/lib/kbroker",
	}
	configFlags(c, &o)
	registry := c.Flags().Bool("schema-registry", false,
		"serve the schema registry, on port "+registryPort+" unless schema.registry.listener is set")
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if *registry {
			if o, err = withSchemaRegistry(o); err != nil {
				return err
			}
		}
		return reportEnd(errOut, serve(cmd.Context(), o, out, errOut))
	}
	c.AddCommand(settingsTopic(out))
	return c
}

func configFlags(c *cobra.Command, o *config.Options) {
	c.Flags().StringVarP(&o.File, "config", "c", "", "a Kafka server.properties `file`")
	c.Flags().StringArrayVar(&o.Overrides, "override", nil, "set a `property=value`, repeatable")
	c.PreRunE = func(*cobra.Command, []string) error {
		// An unset shell variable must not start a new cluster with the defaults.
		if c.Flags().Changed("config") && o.File == "" {
			return configError{errors.New("--config is empty: name a file, or leave the flag out to start with the defaults")}
		}
		return nil
	}
}

// format prepares a node's directories and returns the end of a sentence about the node.
func format(o node.Options, standalone bool, addSCRAM []string) (done string, err error) {
	users := make([]scram.User, len(addSCRAM))
	for i, argument := range addSCRAM {
		if users[i], err = scram.ParseUser(argument); err != nil {
			return "", configError{fmt.Errorf("--add-scram number %d: %w", i+1, err)}
		}
	}
	handOver := logdir.KeepOwners(append([]string{o.Config.Node.MetadataLogDir}, o.Config.Node.LogDirs...))
	defer func() {
		if err := handOver(); err != nil {
			o.Logger.Warn("the formatted files belong to root", zap.Error(err))
		}
	}()
	switch {
	case standalone:
		id, err := node.Format(o, users...)
		return "begins cluster " + id, err
	case !o.Config.Node.Controller:
		return "needs no formatting: it gets its users from the controllers", nil
	}
	return "has the first users of a new cluster", node.FormatUsers(o, users)
}

// formatCommand bootstraps a cluster. A node that is configured with other controllers never does that by itself.
func formatCommand(out, errOut io.Writer) *cobra.Command {
	var o config.Options
	var standalone bool
	var cluster string
	var addSCRAM []string
	c := &cobra.Command{
		Use:   "format --standalone",
		Short: "Format the storage of the first controller of a new cluster",
		Long: "Mark the empty directories of one controller as those of a new cluster, of which it is the only voter. Do this once, on one\n" +
			"node, when controller.quorum.bootstrap.servers names several controllers; the others join it. No other node has to be\n" +
			"formatted, and none whose configuration names only itself.\n\n" +
			"--add-scram gives the new cluster its first users. With controller.quorum.voters, run it on every controller without\n" +
			"--standalone.",
		Example: "  kbroker format --standalone --config server.properties\n" +
			"  kbroker format --config server.properties --add-scram 'SCRAM-SHA-512=[name=admin,password=secret]'",
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if !standalone && len(addSCRAM) == 0 {
				return configError{errors.New("say --standalone: this node begins a new cluster")}
			}
			cfg, report, err := load(o)
			if err != nil {
				return err
			}
			if cluster != "" {
				cfg.Node.ClusterID = cluster
			}
			for _, warning := range report.Warnings {
				_ = output.Say(errOut, "kbroker: %s", warning) // a lost warning does not fail the command
			}
			cfg.Logging.Level = "warn" // the steps of formatting would bury its result
			log, err := logger(cfg, errOut)
			if err != nil {
				return configError{err}
			}
			done, err := format(node.Options{Config: cfg, FS: vfs.OS{}, Logger: log}, standalone, addSCRAM)
			if err == nil {
				_, err = fmt.Fprintf(out, "node %d %s\n", cfg.Node.ID, done)
			}
			return err
		},
	}
	configFlags(c, &o)
	c.Flags().BoolVarP(&standalone, "standalone", "s", false, "this node starts a new cluster as its only voter")
	c.Flags().StringArrayVarP(&addSCRAM, "add-scram", "S", nil, "a first `user`, as SCRAM-SHA-512=[name=NAME,password=PASSWORD]; may be repeated")
	c.Flags().StringVarP(&cluster, "cluster-id", "t", "", "the cluster's `id`; without it that of CLUSTER_ID in the environment, or a new one")
	return c
}

func load(o config.Options) (*config.Config, *config.Report, error) {
	if err := process.CheckSystem(runtime.GOOS); err != nil {
		return nil, nil, err
	}
	o.Env = os.Environ()
	cfg, report, err := config.Load(withTrialDefaults(o))
	if err != nil {
		err = configError{unusableConfig{err}}
	}
	return cfg, report, err
}

// serve runs a broker until ctx ends or it fails.
func serve(ctx context.Context, o config.Options, out, errOut io.Writer) error {
	return untilHangup(ctx, func(ctx context.Context) error { return runNode(ctx, o, out, errOut) })
}

func runNode(ctx context.Context, o config.Options, out, errOut io.Writer) error {
	cfg, report, err := load(o)
	if err != nil {
		return withServiceExitCode(err)
	}
	quiet := output.IsTerminal(errOut) && isTrial(o, cfg)
	if quiet {
		cfg.Logging.Level = "warn"
	}
	log, logOutput, err := nodeLogger(cfg, errOut)
	if err != nil {
		return configError{err}
	}
	defer logOutput.Flush(flushTimeout)
	out = logoutput.New(out, nil) // Standard output usually has the same reader.
	logReport(log, report)
	for _, warning := range logdir.OwnerWarnings(append([]string{cfg.Node.MetadataLogDir}, cfg.Node.LogDirs...)) {
		log.Warn(warning)
	}
	limitMemory(log)
	tuneCollector(ctx)
	if !cfg.HTTP.Profiles {
		runtime.MemProfileRate = 0 // nobody can read the samples, and their table takes over a megabyte
	}
	executable, _ := os.Executable() // without it the banner uses the plain name
	hostName := node.ChooseHostName(ctx, cfg, log)
	wait, err := node.Serve(ctx, node.Options{
		Config: cfg, FS: vfs.OS{}, HostName: hostName, Listen: net.Listen, Logger: log, LogOutput: logOutput,
		Banner: out, Command: shellCommand(executable), Version: command.BuildVersion(version).Version,
	})
	if err != nil {
		return withContainerAdvice(err, cfg.Node.MetadataLogDir)
	}
	announceStart(out, cfg.Node.ID)
	if quiet {
		_ = output.Say(logOutput, readyForTrial) // a closed terminal is no reason not to serve
	}
	for _, w := range advertisedWarnings(ctx, hostName.Apply(cfg)) {
		log.Warn(w)
	}
	return wait()
}

// lookupTimeout bounds the look-up of all advertised names.
const lookupTimeout = 5 * time.Second

// advertisedWarnings returns a warning for each advertised name that does not resolve, none when ctx ends meanwhile.
func advertisedWarnings(ctx context.Context, cfg *config.Config) []string {
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	warnings := cfg.UnreachableAdvertised(lookup, net.DefaultResolver.LookupHost)
	if ctx.Err() != nil {
		return nil
	}
	return warnings
}

// logReport logs the findings of config.Load: one line for all unknown keys, one for all keys without effect, and each
// warning.
func logReport(log *zap.Logger, r *config.Report) {
	names := func(list []config.Origin) (out []string) {
		for _, o := range list {
			out = append(out, o.Key)
		}
		return out
	}
	if len(r.Unknown) > 0 {
		log.Warn("unknown settings are ignored", zap.Strings("keys", names(r.Unknown)))
	}
	for _, o := range r.Unknown {
		if similar := command.SimilarKeys(o.Key); len(similar) > 0 {
			log.Warn("an unknown setting looks misspelled", zap.String("key", o.Key), zap.Strings("didYouMean", similar))
		}
	}
	if len(r.WithoutEffect) > 0 {
		log.Info("settings that have no effect in kbroker", zap.Strings("keys", names(r.WithoutEffect)))
	}
	if len(r.ForBrokers) > 0 {
		log.Info("this node is no broker, so these settings take effect only if the brokers have them too",
			zap.Strings("keys", names(r.ForBrokers)))
	}
	for _, w := range r.Warnings {
		log.Warn(w)
	}
}
