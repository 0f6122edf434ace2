package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// resetFlags says which offsets go where.
type resetFlags struct {
	admin.Reset
	topics                    []string
	allTopics, execute, share bool
	datetime                  string
	partitions                partitionSelection
}

func groupReset(o command.Options) *cobra.Command {
	var f resetFlags
	c := &cobra.Command{
		Use: "reset GROUP", Short: "Reset the committed offsets of a group", Args: command.Args(1, 1, "the name of a group"),
		Long: "Reset the committed offsets of a group that has no members. Without --execute the command only shows what would change.",
		Example: "  kbroker group reset billing --topic orders --to-earliest\n" +
			"  kbroker group reset billing --topic orders:0,1 --to-datetime 2026-01-31T12:00:00Z --execute",
	}
	r := o.Remote(c)
	r.Complete(c, 1, command.GroupNames)
	c.Flags().StringArrayVarP(&f.topics, "topic", "t", nil, "reset this `topic`, or topic:partition,...; repeatable")
	c.Flags().BoolVar(&f.allTopics, "all-topics", false, "reset all topics in which the group has an offset")
	c.Flags().BoolVar(&f.share, "share", false, "create a share group if the group does not exist")
	c.Flags().BoolVar(&f.execute, "execute", false, "make the change")
	c.Flags().Bool("to-earliest", false, "reset to the oldest record")
	c.Flags().Bool("to-latest", false, "reset to the end of each partition")
	c.Flags().Int64Var(&f.Offset, "to-offset", 0, "reset to this `offset`, or to the nearest one that exists")
	c.Flags().Int64Var(&f.Shift, "shift-by", 0, "move by this `number` of offsets; a negative number moves back")
	c.Flags().StringVar(&f.datetime, "to-datetime", "",
		"reset to the first record at or after this `time`, RFC 3339 or 2006-01-02T15:04:05 in local time")
	c.RunE = func(c *cobra.Command, a []string) error {
		if err := f.check(c); err != nil {
			return err
		}
		return r.Ask(c.Context(), func(ctx context.Context, cluster *admin.Client) error {
			return resetGroup(ctx, r, cluster, a[0], &f)
		})
	}
	return c
}

// maxShift lies beyond the length of any log.
const maxShift = 1 << 60

func (f *resetFlags) check(c *cobra.Command) error {
	targets := 0
	for flag, kind := range map[string]admin.ResetKind{
		"to-earliest": admin.ResetToEarliest, "to-latest": admin.ResetToLatest, "to-offset": admin.ResetToOffset,
		"to-datetime": admin.ResetToTime, "shift-by": admin.ResetByShift,
	} {
		if given := c.Flag(flag); given.Changed && given.Value.String() != "false" && given.Value.String() != "" {
			f.Kind = kind
			targets++
		}
	}
	switch {
	case targets != 1:
		return command.UsageOf(c, errors.New("want one of --to-earliest, --to-latest, --to-offset, --to-datetime, --shift-by"))
	case f.allTopics == (len(f.topics) > 0):
		return command.UsageOf(c, errors.New("want --topic or --all-topics"))
	case f.Shift > maxShift || f.Shift < -maxShift:
		return command.Usagef("--shift-by %d is too far", f.Shift)
	case f.Offset < 0:
		return command.Usagef("--to-offset %d: want 0 or more", f.Offset)
	}
	if f.datetime != "" {
		var err error
		if f.Time, err = command.ParseTime(f.datetime); err != nil {
			return err
		}
	}
	var err error
	if f.partitions, err = parseSelection(f.topics); err != nil {
		return command.Usagef("--topic %v", err)
	}
	return nil
}

func resetGroup(ctx context.Context, r *command.Remote, a *admin.Client, name string, f *resetFlags) error {
	g, err := a.GroupState(ctx, name)
	if errors.Is(err, admin.ErrNoGroup) && !f.allTopics && f.Kind != admin.ResetByShift {
		g, err = &admin.Group{Group: name}, nil // a group can be given offsets before its first member comes
	}
	if err != nil {
		return admin.GroupError(name, err)
	}
	if f.share {
		g.Type = admin.ShareGroup
	}
	committed, err := a.GroupOffsets(ctx, name, g.Type)
	if err != nil {
		return admin.GroupError(name, err)
	}
	in := committed.Partitions()
	switch {
	case !f.allTopics:
		in, err = f.partitions.resolve(ctx, a)
	case len(in) == 0:
		err = fmt.Errorf("group %s has committed nothing", printable.Escape(name))
	case f.Kind != admin.ResetByShift: // Only an existing offset can be shifted.
		whole := partitionSelection{}
		for topic := range in {
			whole[topic] = nil
		}
		in, err = whole.resolve(ctx, a)
	}
	if err != nil {
		return err
	}
	moves, err := a.PlanReset(ctx, in, committed, f.Reset)
	if err == nil && f.execute {
		err = a.ResetOffsets(ctx, g, moves)
	}
	if err != nil {
		return err
	}
	return showMoves(r, moves, f.execute)
}

func showMoves(r *command.Remote, moves []admin.OffsetMove, done bool) error {
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{"executed": done, "offsets": moves})
	}
	tab := output.NewTable(r.Out, "TOPIC", "PARTITION", "FROM", "TO")
	for _, m := range moves {
		tab.Row(m.Topic, m.Partition, output.Count(m.From), m.To)
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	if !done {
		return output.Say(r.Err, "nothing was changed; --execute makes the change")
	}
	return nil
}
