package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func compactionCommand(o command.Options) *cobra.Command {
	return command.Group("compaction",
		"Show the progress of log compaction, and which replicas delay the removal of tombstones", compactionDescribe(o))
}

func compactionDescribe(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "describe [TOPIC...]", Short: "Show how far each partition is compacted, which tombstones and markers " +
			"remain, and which replicas they wait for",
		Args: command.Args(0, -1, "names of topics, or none for all"),
	}
	r := o.Remote(c)
	c.RunE = func(c *cobra.Command, names []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			out, err := a.Compaction(ctx, names...)
			if err != nil {
				return err
			}
			if r.JSON {
				return output.WriteJSON(r.Out, out)
			}
			total := len(out)
			if len(names) == 0 {
				out = slices.DeleteFunc(out, isQuietInternal)
			}
			if len(out) < total {
				r.Warnf("not shown: %s of internal topics that hold nothing back; name the topic to see them",
					output.Plural(total-len(out), "partition"))
			}
			if len(out) == 0 {
				return output.Say(r.Err, "no compacted partitions")
			}
			tab := output.NewTable(r.Out, "PARTITION", "LEADER", "CLEAN UP TO", "CLEANABLE UP TO", "BECAUSE OF", "TOMBSTONES",
				"MARKERS", "REMOVABLE BELOW", "WAITS FOR", "SINCE", "LAST PASS", "NEXT PASS")
			for _, p := range out {
				last := p.LastPass.String()
				if p.Error != "" {
					last = "failed: " + p.Error
				}
				next := p.NextReason
				if !p.NextPass.IsZero() {
					next = p.NextPass.String() + ", " + next
				}
				tab.Row(fmt.Sprintf("%s-%d", p.Topic, p.Partition), p.Leader, p.Replicas[0].CleanUpTo, p.CleanableUpTo, p.Reason,
					formatCount(p.Tombstones),
					formatCount(p.Markers), min(p.TombstonesBelow, p.MarkersBelow), p.WaitsFor, p.HeldSince, last, next)
			}
			return tab.Flush()
		})
	}
	return c
}

// formatCount returns "" for a count that is not known yet.
func formatCount(n int64) string {
	if n < 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// isQuietInternal selects the many partitions of the cluster's own topics that would bury the user's.
func isQuietInternal(p admin.Compaction) bool {
	return model.IsInternalTopic(p.Topic) && p.Error == "" && p.HeldSince.IsZero() && p.HeldBytes <= 0
}
