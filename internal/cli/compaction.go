package cli

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func compactionCommand(o command.Options) *cobra.Command {
	return command.Group("compaction",
		"Run log compaction, and show which replicas and groups delay the removal of tombstones",
		compactionDescribe(o), compactionRun(o), compactionAcknowledge(o))
}

func compactionDescribe(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "describe [TOPIC...]", Short: "Show how far each partition is compacted, which tombstones and markers " +
			"remain, whom they wait for, which groups and clients miss them, and the erasure time",
		Args: command.Args(0, -1, "names of topics, or none for all"),
	}
	r := o.Remote(c)
	wide := c.Flags().Bool("wide", false, "also show the offsets of each partition, what limits its compaction, and its last pass")
	allErasures := c.Flags().Bool("erasure", false, "show the erasure time also of the topics that have no deadline for it")
	c.RunE = func(c *cobra.Command, names []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			out, missing, err := compaction.DescribeWithMissing(ctx, a, names...)
			if err != nil {
				return err
			}
			unread := compaction.UnreadInTopics(ctx, a, names...)
			erasures := compaction.AddErasures(ctx, a, out, names...)
			if r.JSON {
				unread.Distribute(out)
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
			if unread == nil && len(out) > 0 {
				r.Warnf("not shown: the groups that miss tombstones, which only kbroker's controllers track")
			}
			if !*allErasures {
				erasures = withDeadlines(r, erasures)
			}
			return errors.Join(showCompaction(r, out, missing, *wide), showUnread(r.Out, unread), showErasures(r.Out, erasures))
		})
	}
	return c
}

func showCompaction(r *command.Remote, partitions []compaction.Partition, missing admin.PartitionErrors, wide bool) error {
	if len(partitions) == 0 && len(missing) == 0 {
		return output.Say(r.Err, "no compacted partitions")
	}
	for _, sentence := range compaction.Delays(partitions, missing) {
		if err := output.Say(r.Out, "%s", sentence); err != nil {
			return err
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	if err := output.Say(r.Out, ""); err != nil {
		return err
	}
	head := []string{"PARTITION", "LEADER", "TOMBSTONES", "MARKERS", "WAITS FOR", "SINCE", "NEXT PASS", "OLDEST TOMBSTONE STAYS"}
	if wide {
		head = []string{"PARTITION", "LEADER", "CLEAN UP TO", "CLEANABLE UP TO", "BECAUSE OF", "TOMBSTONES",
			"MARKERS", "REMOVABLE BELOW", "WAITS FOR", "SINCE", "SAFE FROM", "LAST PASS", "NEXT PASS", "OLDEST TOMBSTONE STAYS"}
	}
	tab := output.NewTable(r.Out, head...)
	for _, p := range partitions {
		name := admin.PartitionName(p.Topic, p.Partition)
		last := p.LastPass.String()
		if p.Error != "" {
			last = "failed: " + p.Error
		}
		next := p.NextReason
		if !p.NextPass.IsZero() {
			next = p.NextPass.String() + ", " + next
		}
		whom, since := waitsFor(p)
		if wide {
			tab.Row(name, p.Leader, p.Replicas[0].CleanUpTo, p.CleanableUpTo, p.Reason, formatCount(p.Tombstones), formatCount(p.Markers),
				min(p.TombstonesBelow, p.MarkersBelow), whom, since, formatCount(p.SafeFrom), last, next, formatStay(p))
		} else {
			tab.Row(name, p.Leader, formatCount(p.Tombstones), formatCount(p.Markers), whom, since, next, formatStay(p))
		}
	}
	return tab.Flush()
}

func formatStay(p compaction.Partition) string {
	if p.StaysUntil.IsZero() {
		return p.Stays
	}
	return p.Stays + " until " + p.StaysUntil.String()
}

// waitsFor names the brokers and whatever else delays a removal, and returns when the first of them began to.
func waitsFor(p compaction.Partition) (whom string, since admin.Time) {
	whom, since = output.JoinInts(p.WaitsFor), p.HeldSince
	if p.HeldForGroupsSince.IsZero() {
		return whom, since
	}
	if since.IsZero() || p.HeldForGroupsSince.Before(since.Time) {
		since = p.HeldForGroupsSince
	}
	other := ",groups"
	if p.Obstacle != "" {
		other = ",an answer"
	}
	return strings.TrimPrefix(whom+other, ","), since
}

// formatCount returns "" for a count that is not known yet.
func formatCount(n int64) string {
	if n < 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// isQuietInternal selects the many partitions of the cluster's own topics that would bury the user's.
func isQuietInternal(p compaction.Partition) bool {
	return model.IsInternalTopic(p.Topic) && p.Error == "" && p.HeldSince.IsZero() && p.HeldBytes <= 0
}
