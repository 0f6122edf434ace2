package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// showUnread lists the readers that have missed tombstones or have yet to read some, and says what to do. It prints nothing if
// there are none.
func showUnread(w io.Writer, u *compaction.UnreadTombstones) (err error) {
	if u == nil {
		return nil
	}
	if groups := slices.DeleteFunc(slices.Clone(u.Readers), compaction.Reader.IsSummedUp); len(groups) > 0 {
		tab := output.NewTable(w, "GROUP", "PARTITION", "COMMITTED", "UNREAD TOMBSTONES")
		for _, r := range groups {
			tab.Row(r.Group, fmt.Sprintf("%s-%d", r.Topic, r.Partition), output.Count(r.Committed), formatUnread(r))
		}
		err = errors.Join(output.Say(w, ""), tab.Flush())
	}
	if clients := slices.DeleteFunc(slices.Clone(u.Clients), compaction.Reader.IsSummedUp); len(clients) > 0 {
		tab := output.NewTable(w, "CLIENT", "HOST", "PARTITION", "UNREAD TOMBSTONES")
		for _, r := range clients {
			tab.Row(r.ClientID, r.Host, fmt.Sprintf("%s-%d", r.Topic, r.Partition), formatUnread(r))
		}
		err = errors.Join(err, output.Say(w, ""), tab.Flush())
	}
	for _, a := range u.Advice {
		if err == nil {
			err = output.Say(w, "\n%s\n%s", a.Problem, a.Remedy)
		}
		if err == nil && a.Command != "" {
			err = output.Say(w, "  %s", a.Command)
		}
		if err == nil && a.Acknowledge != "" {
			err = output.Say(w, "To end the report:\n  %s", a.Acknowledge)
		}
	}
	if err == nil && !u.Complete {
		err = output.Say(w, "\nThere may be missed or unread tombstones that are not shown.")
	}
	return err
}

func formatUnread(r compaction.Reader) string {
	switch {
	case r.State == compaction.ReaderMissed:
		return fmt.Sprintf("missed at %s, from offset %d on", r.Missed, r.MissedFrom)
	case r.State == compaction.ReaderPossiblyMissed:
		return fmt.Sprintf("possibly missed at %s, from offset %d on", r.Missed, r.MissedFrom)
	case r.State == compaction.ReaderReset:
		return fmt.Sprintf("reset at %s", r.Reset)
	case r.Deadline.IsZero():
		return fmt.Sprintf("held beyond %s", r.Due)
	}
	return fmt.Sprintf("held until %s", r.Deadline)
}

func compactionAcknowledge(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "acknowledge TOPIC", Short: "End the reports of tombstones that groups or clients have missed; they can keep running, " +
			"and a later miss is reported again",
		Args: command.Args(1, 1, "the name of a topic"),
	}
	groups := c.Flags().StringArray("group", nil, "a group; can be repeated")
	clients := c.Flags().StringArray("client", nil, "a client id, on all its hosts; can be repeated")
	all := c.Flags().Bool("all", false, "all groups and clients of the topic")
	r := o.Remote(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if *all == (len(*groups)+len(*clients) > 0) {
			return command.Usagef("name the readers with --group or --client, or give --all alone")
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			n, err := compaction.AcknowledgeMisses(ctx, a, args[0], *groups, *clients)
			switch {
			case err != nil && n == 0:
				return err
			case r.JSON:
				return errors.Join(err, output.WriteJSON(r.Out, map[string]any{"topic": args[0], "acknowledged": n}))
			}
			return errors.Join(err, output.Say(r.Out, "acknowledged %s in %s", output.Plural(n, "report"), args[0]))
		})
	}
	return c
}
