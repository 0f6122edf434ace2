package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/kafkatools"
	"github.com/kbroker/kbroker/internal/cli/kafkatools/names"
	"github.com/kbroker/kbroker/internal/cli/process"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/node/logoutput"
)

// runProgram runs one of Kafka's scripts if argv names one, and otherwise kbroker's own commands.
func runProgram(ctx context.Context, argv []string, in io.Reader, out, errOut io.Writer) int {
	script, args, ok := names.Find(argv)
	if !ok {
		return run(ctx, argv[1:], in, out, errOut)
	}
	signal.Ignore(syscall.SIGPIPE) // a consumer whose reader has gone must still leave its group
	messages := errOut
	if script == "kafka-server-start" { // See reportEnd.
		unblocked := logoutput.New(errOut, nil)
		defer unblocked.Flush(flushTimeout)
		messages = unblocked
	}
	var nodeErr error
	code := kafkatools.Run(ctx, script, args, kafkatools.Env{
		In: in, Out: out, Err: messages, Environ: os.Environ(), FS: vfs.OS{}, Format: formatForScript, Servers: process.Servers,
		Serve: func(o config.Options) error {
			nodeErr = serve(ctx, o, out, errOut)
			return nodeErr
		},
	})
	if exit, ok := errors.AsType[*command.ExitError](nodeErr); ok {
		return exit.Code
	}
	return code
}

func formatForScript(cfg *config.Config, b quorum.Bootstrap) error {
	return node.FormatWith(node.Options{Config: cfg, FS: vfs.OS{}, Logger: zap.NewNop()}, b)
}

func scriptsCommand(out io.Writer) *cobra.Command {
	link := &cobra.Command{Use: "link DIRECTORY", Short: "Create symlinks with the names of Kafka's scripts", Example: "  kbroker kafka-scripts link /opt/kafka/bin"}
	target := link.Flags().String("target", "", "the `path` that the links point to; without it, this program")
	force := link.Flags().Bool("force", false, "replace files that have these names")
	link.RunE = func(_ *cobra.Command, args []string) (err error) {
		if len(args) != 1 || args[0] == "" {
			return configError{errors.New("name one directory for the links, such as /opt/kafka/bin")}
		}
		if *target == "" {
			if *target, err = os.Executable(); err != nil {
				return err
			}
		}
		if err := kafkatools.Link(args[0], *target, *force); err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "%s has %d links to %s\n", args[0], len(names.Links()), *target)
		return err
	}
	c := &cobra.Command{
		Use: "kafka-scripts", Short: "Replace kafka-topics.sh and Kafka's other scripts, without Java",
		Long: "kbroker acts as one of these scripts if it is run through a symlink with that name, or if the name is its first argument.\n" +
			"The name may end in .sh.\n\n  " + strings.Join(names.Scripts(), "\n  "),
		Example: "  kbroker kafka-topics --bootstrap-server localhost:9092 --list",
		Args:    cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(link)
	return c
}
