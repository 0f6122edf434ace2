package cli

import (
	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func versionCommand(o command.Options) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use: "version", Short: "Print the version of this program", Args: command.Args(0, 0, "no argument"),
		RunE: func(*cobra.Command, []string) error {
			if asJSON {
				return output.WriteJSON(o.Out, o.Version)
			}
			return output.Say(o.Out, "kbroker %s", o.Version)
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}
