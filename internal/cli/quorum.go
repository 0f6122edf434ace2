package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func quorumCommand(o command.Options) *cobra.Command {
	add := &cobra.Command{
		Use: "add ID...", Short: "Add running controllers to the voters of the quorum",
		Long: "Add controllers to the voters. " +
			"First start each one with controller.quorum.bootstrap.servers, so that it joins as an observer.",
	}
	remove := &cobra.Command{
		Use: "remove ID...", Short: "Remove controllers from the voters of the quorum",
		Long: "Remove voters, whether they are running or not. If a controller has controller.quorum.auto.join.enable=true, stop it first,\n" +
			"or it joins again.",
	}
	c := command.Group("quorum", "Show the controller quorum, and add or remove voters", quorumDescribe(o),
		eachNode(o.RemoteOrController(add), add, "added", "controller %d is a voter now", (*admin.Client).AddVoter),
		eachNode(o.RemoteOrController(remove), remove, "removed", "controller %d is no longer a voter", (*admin.Client).RemoveVoter))
	c.Aliases = []string{"controller"}
	return c
}

func quorumDescribe(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "describe", Aliases: []string{"list", "status"},
		Short: "Show the active controller, the voters and observers, and their lag",
		Args:  command.Args(0, 0, "no argument"),
	}
	r := o.RemoteOrController(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			q, err := a.Quorum(ctx)
			if err != nil {
				return err
			}
			if risk := q.Risk(); risk != "" {
				r.Warnf("%s", risk)
			}
			if r.JSON {
				return output.WriteJSON(r.Out, q)
			}
			if err := output.Say(r.Out, "controller %d, epoch %d, %s, high watermark %d", q.Leader, q.Epoch,
				output.Plural(len(q.Voters), "voter"), q.HighWatermark); err != nil {
				return err
			}
			tab := output.NewTable(r.Out, "NODE", "ROLE", "END", "LAG", "LAST-HEARD", "DIRECTORY", "ENDPOINTS")
			for _, m := range slices.Concat(q.Voters, q.Observers) {
				heard := "never"
				if m.SilentMillis >= 0 {
					heard = fmt.Sprint(time.Duration(m.SilentMillis)*time.Millisecond, " ago")
				}
				tab.Row(m.ID, m.Role, output.Count(m.End), output.Count(m.Lag), heard, m.Directory, strings.Join(m.Endpoints, ","))
			}
			return tab.Flush()
		})
	}
	return c
}
