package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/config"
)

// settingsTopic is the page of kbroker help settings. It is too long for the help of the root command.
func settingsTopic(out io.Writer) *cobra.Command {
	c := &cobra.Command{Use: "settings", Short: "The configuration properties of a node and their defaults"}
	c.SetHelpFunc(func(*cobra.Command, []string) {
		_, _ = fmt.Fprintln(out, "Settings:")
		_ = config.WriteHelp(out) // a closed pipe is not worth reporting
	})
	return c
}

// similarKeys returns the broker keys that are within two typing errors of an unknown one.
func similarKeys(unknown string) []string {
	keys := &cobra.Command{SuggestionsMinimumDistance: 2} // cobra offers its spelling check only for subcommands
	for _, k := range config.Keys(config.ResourceBroker) {
		if len(k.Name) <= len(unknown)+keys.SuggestionsMinimumDistance { // it would also offer every key that begins so
			keys.AddCommand(&cobra.Command{Use: k.Name, Run: func(*cobra.Command, []string) {}})
		}
	}
	return keys.SuggestionsFor(unknown)
}
