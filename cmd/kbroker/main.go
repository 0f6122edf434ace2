// Command kbroker is a Kafka-wire-compatible broker, and a small client for it. Without a subcommand it runs a broker.
package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"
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
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/node/logoutput"
	_ "github.com/kbroker/kbroker/internal/security/auth/mskiam"
	"github.com/kbroker/kbroker/internal/server/sockets"
	_ "github.com/kbroker/kbroker/internal/tier/holder/clouds"
	_ "github.com/kbroker/kbroker/internal/tier/holder/s3"
)

// version is set by the linker. Without that, as after go install, command.BuildVersion takes the module's version.
var version string

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	limitMemory(memlimit.FromCgroup, zap.NewNop()) // Commands such as apply run in containers too.
	code := runProgram(ctx, os.Args, os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// rootCommand is kbroker without a subcommand, which starts a node.
func rootCommand(out, errOut io.Writer) *cobra.Command {
	var o config.Options
	c := &cobra.Command{
		Use:   "kbroker",
		Short: "A Kafka-compatible broker in one binary",
		Long: "Without a subcommand kbroker runs a broker, by default on localhost:9092 with its data in ./kbroker-data.\n" +
			"Properties come from --config, then from KAFKA_... variables as in the apache/kafka image, then from --override. A later\n" +
			"source overrides an earlier one. Names, units and defaults are Kafka's; kbroker help settings lists them.",
		Example: "  kbroker --config server.properties --override listeners=PLAINTEXT://:19092 --override log.dirs=/var/lib/kbroker",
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

// serve runs a broker until ctx ends or it fails.
func serve(ctx context.Context, o config.Options, out, errOut io.Writer) error {
	return untilHangup(ctx, func(ctx context.Context) error { return runNode(ctx, o, out, errOut) })
}

// runNode loads the configuration, starts a node, and waits until it has stopped.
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
	go limitMemory(memlimit.FromCgroup, log).follow(ctx)
	tuneCollector(ctx)
	if !cfg.HTTP.Profiles {
		runtime.MemProfileRate = 0 // nobody can read the samples, and their table takes over a megabyte
	}
	executable, _ := os.Executable() // without it the banner uses the plain name
	hostName := node.ChooseHostName(ctx, cfg, log)
	wait, err := node.Serve(ctx, node.Options{
		Config: cfg, FS: vfs.OS{}, HostName: hostName, Listen: net.Listen, Reserve: sockets.Reserve, Logger: log, LogOutput: logOutput,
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

// run executes a command line, and returns the exit code.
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
