package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func groupCommand(o command.Options) *cobra.Command {
	return command.Group("group", "List, describe, reset and delete consumer, share and streams groups", groupList(o),
		groupDescribe(o), groupReset(o), groupDelete(o),
		groupDeleteOffsets(o))
}

func groupList(o command.Options) *cobra.Command {
	var states, types []string
	c := &cobra.Command{Use: "list", Short: "List groups", Args: command.Args(0, 0, "no argument")}
	r := o.Remote(c)
	c.Flags().StringSliceVar(&states, "state", nil, "list only groups in these `states`, such as Stable or Empty")
	c.Flags().StringSliceVar(&types, "type", nil, "list only groups of these `types`: classic, consumer, share or streams")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			out, err := a.Groups(ctx, states, types)
			if err != nil {
				return err
			}
			if r.JSON {
				return writeList(r, a, out)
			}
			if len(out) == 0 {
				return showNone(r, a, "groups")
			}
			tab := output.NewTable(r.Out, "GROUP", "STATE", "TYPE", "PROTOCOL", "COORDINATOR")
			for _, g := range out {
				tab.Row(g.Group, g.State, g.Type, g.Protocol, g.Coordinator)
			}
			return tab.Flush()
		})
	}
	return c
}

// writeList prints a list as JSON. An array has no room to say that a part of the cluster could not be asked, so the exit code does.
// An empty list is then unknown, which is null.
func writeList[T any](r *command.Remote, a *admin.Client, list []T) error {
	if !admin.IsIncomplete(a) {
		return output.WriteJSON(r.Out, append([]T{}, list...))
	}
	if err := output.WriteJSON(r.Out, append([]T(nil), list...)); err != nil {
		return err
	}
	return &command.ExitError{Code: command.ExitIncomplete,
		Err: errors.New("the list may be incomplete, because a part of the cluster does not answer; see kbroker health")}
}

// showNone says that a list is empty, or unknown if a part of the cluster could not be asked.
func showNone(r *command.Remote, a *admin.Client, what string) error {
	if admin.IsIncomplete(a) {
		return output.Say(r.Err, "it is unknown whether there are %s, because a part of the cluster does not answer", what)
	}
	return output.Say(r.Err, "no %s", what)
}

func groupDescribe(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "describe GROUP...", Short: "Show members, offsets, lag and last rebalances of groups, and the tombstones that they miss",
		Args: command.Args(1, -1, "the names of groups"),
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.GroupNames)
	members := c.Flags().Bool("members", false, "show the members and their assignments instead of the offsets")
	c.RunE = func(c *cobra.Command, names []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			var (
				errs    []error
				details = []compaction.Group{}
			)
			for _, name := range names {
				found, err := a.DescribeGroups(ctx, name) // one by one, so that a refusal hides no other group
				for _, g := range found {
					g.Rebalances = admin.RebalancesOf(ctx, a, g)
					g.Notes = admin.ExplainLag(ctx, a, g)
					details = append(details, compaction.Group{Group: g, Unread: compaction.UnreadByGroup(ctx, a, g)})
				}
				errs = append(errs, err)
			}
			if r.JSON {
				return errors.Join(append(errs, output.WriteJSON(r.Out, details))...)
			}
			return errors.Join(append(errs, showGroups(r, details, *members))...)
		})
	}
	return c
}

// formatLag says how far the group is behind, and of how many partitions that is not known.
func formatLag(d *admin.Group) string {
	lag := d.TotalLag()
	if lag.Unknown == 0 || lag.Sum == 0 {
		return lag.String()
	}
	return fmt.Sprintf("%s, unknown for %s", lag, output.Plural(lag.Unknown, "partition"))
}

func showGroups(r *command.Remote, details []compaction.Group, members bool) error {
	for i, detail := range details {
		d := detail.Group
		if i > 0 {
			if err := output.Say(r.Out, ""); err != nil {
				return err
			}
		}
		assignor := ""
		if d.Assignor != "" {
			assignor = ", " + d.Assignor
		}
		if d.Epoch > 0 {
			assignor += fmt.Sprint(", epoch ", d.Epoch)
		}
		if err := output.Say(r.Out, "%s: %s%s, %s, coordinator %d, lag %s", d.Group, cmp.Or(d.State, "Unknown"), assignor,
			output.Plural(len(d.Members), "member"), d.Coordinator, formatLag(d)); err != nil {
			return err
		}
		show := showOffsets
		if members {
			show = showMembers
		}
		if err := errors.Join(show(r, d), showLagNotes(r, d.Notes), showRebalances(r, d.Rebalances), showUnread(r.Out, detail.Unread)); err != nil {
			return err
		}
	}
	return nil
}

func showOffsets(r *command.Remote, d *admin.Group) error {
	if len(d.Partitions) == 0 {
		return nil
	}
	tab := output.NewTable(r.Out, "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER")
	for _, p := range d.Partitions {
		tab.Row(p.Topic, p.Partition, output.Count(p.Committed), output.Count(p.End), output.Count(p.Lag), p.Member)
	}
	return tab.Flush()
}

func showLagNotes(r *command.Remote, notes []string) (err error) {
	for _, note := range notes {
		err = errors.Join(err, output.Say(r.Out, "%s", note))
	}
	return err
}

func showRebalances(r *command.Remote, history *admin.GroupRebalances) error {
	switch {
	case history == nil:
		return nil
	case history.Unknown != "":
		return output.Say(r.Out, "the last rebalances are unknown: %s", history.Unknown)
	case len(history.Last) == 0:
		return output.Say(r.Out, "no rebalance since %s; earlier ones are unknown", output.Time(history.Since))
	}
	if err := output.Say(r.Out, "\n%s since %s:", output.Plural(len(history.Last), "rebalance"), output.Time(history.Since)); err != nil {
		return err
	}
	tab := output.NewTable(r.Out, "TIME", "CLIENT", "HOST", "REASON")
	for _, b := range history.Last {
		reason := b.Reason
		if b.ClientReason != "" {
			reason += "; the client says: " + b.ClientReason
		}
		tab.Row(output.Time(b.Time), cmp.Or(b.ClientID, b.Member), b.Host, reason)
	}
	return tab.Flush()
}
