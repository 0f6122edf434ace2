package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/health"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func healthCommand(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "health", Short: "Check the brokers, controllers, partitions and disks of a cluster",
		Args: command.Args(0, 0, "no argument"),
		Long: "Check the whole cluster. The exit code is 0 if it is healthy, even with warnings, and 1 if it is not or does not answer.\n" +
			"Probes of a single node should use its /readyz instead.",
		Example: "  kbroker health\n  kbroker health --wait 10m     # at the end of a rolling restart",
	}
	r := o.Remote(c)
	wait := c.Flags().Duration("wait", 0, "how long to wait until the cluster is healthy and no node is starting")
	c.RunE = func(c *cobra.Command, _ []string) error {
		var h *health.Report
		err := r.AskUntil(c.Context(), time.Now().Add(*wait), func(ctx context.Context, a *admin.Client) (_ bool, err error) {
			h, err = health.Check(ctx, a)
			return err == nil && h.Healthy && !h.HasStartingNode(), err
		})
		if err != nil {
			return err
		}
		if err := showHealth(r, h); err != nil || h.Healthy {
			return err
		}
		return &command.ExitError{Code: command.ExitFailed}
	}
	return c
}

func showHealth(r *command.Remote, h *health.Report) error {
	if r.JSON {
		return output.WriteJSON(r.Out, h)
	}
	verdict, up := "healthy", 0
	if !h.Healthy {
		verdict = "unhealthy"
	}
	for _, b := range h.Brokers {
		if b.State == admin.BrokerUp {
			up++
		}
	}
	facts := []string{fmt.Sprintf("%d of %s up", up, output.Plural(len(h.Brokers), "broker")), controllerPhrase(h.Controller)}
	if len(h.Voters) > 0 {
		facts = append(facts, output.Plural(len(h.Voters), "voter"))
	}
	facts = append(facts, output.Plural(h.Partitions, "partition"))
	if len(h.Unknown) > 0 {
		facts = append(facts, fmt.Sprint(len(h.Unknown), " in an unknown state"))
	}
	if h.Moving > 0 {
		facts = append(facts, fmt.Sprint(h.Moving, " moving"))
	}
	if err := output.Say(r.Out, "%s: %s", verdict, strings.Join(facts, ", ")); err != nil {
		return err
	}
	tab := output.NewTable(r.Out)
	for _, f := range h.Findings {
		tab.Row(f.Severity, f.Check, f.Message)
	}
	if len(h.SingleCopy) > 0 {
		tab.Row("note", "partitions", fmt.Sprintf("a lost disk loses records of %s with a single copy: %s; "+
			"kbroker reassign plan TOPIC --replication-factor 3 plans more",
			output.Plural(len(h.SingleCopy), "topic"), admin.Abridge(h.SingleCopy)))
	}
	return tab.Flush()
}
