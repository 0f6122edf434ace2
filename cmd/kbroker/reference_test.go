package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/commands.md anew")

func TestCommandReferenceIsCurrent(t *testing.T) {
	const path = "../../docs/reference/commands.md"
	page := commandReference(allCommands(nil, io.Discard, io.Discard))
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
	}
	stored, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, page, string(stored), "run go generate ./cmd/kbroker")
}

func commandReference(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString("# Commands\n\nThis page is made from the commands by `go generate ./cmd/kbroker`. [Operations](../operate/operations.md) shows them at work.\n\n" +
		"Results go to standard output and messages to standard error. The exit code is 0 for success, 1 for a failure and 2 for a wrong\n" +
		"command line.\n\n| command | purpose |\n|---|---|\n")
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			fmt.Fprintf(&b, "| [`%s`](#kbroker-%s) | %s |\n", c.Name(), c.Name(), c.Short)
		}
	}
	plain, _, _ := root.Find([]string{"broker", "list"}) // it has no flags of its own
	fmt.Fprintf(&b, "\nEvery command that talks to a cluster also takes these flags:\n\n```\n%s```\n", plain.Flags().FlagUsages())
	writeCommand(&b, root, plain.Flags())
	return b.String()
}

func writeCommand(b *strings.Builder, c *cobra.Command, common *pflag.FlagSet) {
	level := max(2, len(strings.Fields(c.CommandPath())))
	fmt.Fprintf(b, "\n%s %s\n\n", strings.Repeat("#", level), c.CommandPath())
	if len(c.Aliases) > 0 {
		fmt.Fprintf(b, "%s. Also called `%s`.\n", c.Short, strings.Join(c.Aliases, "`, `"))
	} else {
		fmt.Fprintf(b, "%s.\n", c.Short)
	}
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if same := common.Lookup(f.Name); same == nil || same.Usage != f.Usage || c.Flags().Lookup("timeout") == nil {
			own.AddFlag(f)
		}
	})
	if !c.HasSubCommands() || c.Long != "" {
		parts := []string{c.UseLine(), c.Long, strings.TrimRight(own.FlagUsages(), "\n")}
		if c.HasExample() {
			parts = append(parts, "Examples:\n"+c.Example)
		}
		fmt.Fprintf(b, "\n```\n%s\n```\n", strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "\n\n"))
	}
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			writeCommand(b, sub, common)
		}
	}
}
