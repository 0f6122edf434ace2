package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// resetFlags says which offsets go where.
type resetFlags struct {
	topics              []string
	allTopics, execute  bool
	share               bool
	earliest, latest    bool
	offset, shift       int64
	datetime            string
	offsetSet, shiftSet bool
	at                  time.Time
	partitions          map[string][]int32 // nil list: all of the topic
}

func groupReset(o command.Options) *cobra.Command {
	var f resetFlags
	c := &cobra.Command{
		Use: "reset GROUP", Short: "Move the committed offsets of a group", Args: command.Args(1, 1, "the name of a group"),
		Long: "Move the committed offsets of a group that has no members. Without --execute it only shows what would change.",
		Example: "  kbroker group reset billing --topic orders --to-earliest\n" +
			"  kbroker group reset billing --topic orders:0,1 --to-datetime 2026-01-31T12:00:00Z --execute",
	}
	r := o.Remote(c)
	r.Complete(c, 1, command.GroupNames)
	c.Flags().StringArrayVar(&f.topics, "topic", nil, "topic, or topic:partition,..., repeatable")
	c.Flags().BoolVar(&f.allTopics, "all-topics", false, "everything that the group has committed")
	c.Flags().BoolVar(&f.share, "share", false, "create a share group if the group does not exist")
	c.Flags().BoolVar(&f.execute, "execute", false, "make the change")
	c.Flags().BoolVar(&f.earliest, "to-earliest", false, "to the oldest record")
	c.Flags().BoolVar(&f.latest, "to-latest", false, "to the end")
	c.Flags().Int64Var(&f.offset, "to-offset", 0, "to this offset, or the nearest that exists")
	c.Flags().Int64Var(&f.shift, "shift-by", 0, "by this many records, negative is back")
	c.Flags().StringVar(&f.datetime, "to-datetime", "", "to the first record at or after this time, RFC 3339 or 2006-01-02T15:04:05 in local time")
	c.RunE = func(c *cobra.Command, a []string) error {
		f.offsetSet, f.shiftSet = c.Flags().Changed("to-offset"), c.Flags().Changed("shift-by")
		if err := f.check(c); err != nil {
			return err
		}
		return r.Ask(c.Context(), func(ctx context.Context, cluster *admin.Client) error {
			return resetGroup(ctx, r, cluster, a[0], &f)
		})
	}
	return c
}

// maxShift keeps the sum of an offset and a shift far from overflow.
const maxShift = 1 << 60

func (f *resetFlags) check(c *cobra.Command) error {
	targets := 0
	for _, set := range []bool{f.earliest, f.latest, f.offsetSet, f.shiftSet, f.datetime != ""} {
		if set {
			targets++
		}
	}
	switch {
	case targets != 1:
		return command.UsageOf(c, errors.New("want one of --to-earliest, --to-latest, --to-offset, --to-datetime, --shift-by"))
	case f.allTopics == (len(f.topics) > 0):
		return command.UsageOf(c, errors.New("want --topic or --all-topics"))
	case f.shift > maxShift || f.shift < -maxShift:
		return command.Usagef("--shift-by %d is too far", f.shift)
	case f.offsetSet && f.offset < 0:
		return command.Usagef("--to-offset %d: want 0 or more", f.offset)
	}
	if f.datetime != "" {
		var err error
		if f.at, err = command.ParseTime(f.datetime); err != nil {
			return err
		}
	}
	var err error
	if f.partitions, err = parseSelection(f.topics); err != nil {
		return command.Usagef("--topic %v", err)
	}
	return nil
}

type movedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"` // -1: nothing committed
	To        int64  `json:"to"`
}

func resetGroup(ctx context.Context, r *command.Remote, a *admin.Client, name string, f *resetFlags) error {
	d, err := a.GroupState(ctx, name)
	switch {
	case errors.Is(err, admin.ErrNoGroup) && !f.allTopics && !f.shiftSet: // a group can be given offsets before its first member comes
	case err != nil:
		return admin.GroupError(name, err)
	case f.execute && len(d.Members) > 0:
		return fmt.Errorf("group %s is in use by %s (%s): stop them first, or they would overwrite the new offsets", name,
			output.Plural(len(d.Members), "member"), d.State)
	}
	groupType := ""
	if f.share {
		groupType = admin.ShareGroup
	} else if d != nil {
		groupType = d.Type
	}
	committed, err := a.GroupOffsets(ctx, name, groupType)
	if err != nil {
		return admin.GroupError(name, err)
	}
	moves, err := planReset(ctx, a.Kadm, name, committed, f)
	if err != nil {
		return err
	}
	if f.execute {
		offsets := kadm.Offsets{}
		for _, m := range moves {
			offsets.AddOffset(m.Topic, m.Partition, m.To, -1)
		}
		if err := a.SetGroupOffsets(ctx, name, groupType, offsets); err != nil {
			return fmt.Errorf("group %s: %w", name, err)
		}
	}
	return showMoves(r, moves, f.execute)
}

// planReset computes the new offset of every partition, within the partition's bounds.
func planReset(ctx context.Context, adm *kadm.Client, name string, committed kadm.OffsetResponses, f *resetFlags) ([]movedOffset, error) {
	scope := f.partitions
	if f.allTopics {
		scope = map[string][]int32{}
		for _, o := range committed.Sorted() {
			scope[o.Topic] = append(scope[o.Topic], o.Partition)
		}
		if len(scope) == 0 {
			return nil, fmt.Errorf("group %s has committed nothing", name)
		}
	}
	topics, err := admin.MustExist(ctx, adm, slices.Sorted(maps.Keys(scope))...)
	if err != nil {
		return nil, err
	}
	starts, ends, err := admin.OffsetRanges(ctx, adm, slices.Sorted(maps.Keys(scope)))
	if err != nil {
		return nil, err
	}
	after := kadm.ListedOffsets{}
	if f.datetime != "" {
		if after, err = admin.OffsetsAfter(ctx, adm, f.at, slices.Sorted(maps.Keys(scope))); err != nil {
			return nil, err
		}
	}
	var moves []movedOffset
	for _, t := range topics {
		partitions := scope[t.Topic]
		if partitions == nil {
			partitions = t.Partitions.Numbers()
		}
		slices.Sort(partitions)
		for _, p := range slices.Compact(partitions) {
			m, err := f.move(t.Topic, p, committed, starts, ends, after)
			if err != nil {
				return nil, fmt.Errorf("topic %s partition %d: %w", t.Topic, p, err)
			}
			moves = append(moves, m)
		}
	}
	return moves, nil
}

func (f *resetFlags) move(topic string, p int32, committed kadm.OffsetResponses, starts, ends, after kadm.ListedOffsets) (movedOffset, error) {
	start, ok := starts.Lookup(topic, p)
	if !ok {
		return movedOffset{}, errors.New("does not exist")
	}
	end, _ := ends.Lookup(topic, p)
	if err := cmp.Or(start.Err, end.Err); err != nil {
		return movedOffset{}, err
	}
	m := movedOffset{Topic: topic, Partition: p, From: -1}
	if o, ok := committed.Lookup(topic, p); ok && o.Err == nil {
		m.From = o.At
	}
	switch {
	case f.earliest:
		m.To = start.Offset
	case f.latest:
		m.To = end.Offset
	case f.offsetSet:
		m.To = f.offset
	case f.shiftSet && m.From < 0:
		return movedOffset{}, errors.New("the group has committed nothing that could be shifted")
	case f.shiftSet:
		m.To = m.From + f.shift
	default:
		o, _ := after.Lookup(topic, p)
		if o.Err != nil {
			return movedOffset{}, o.Err
		}
		if m.To = o.Offset; m.To < 0 {
			m.To = end.Offset // every record is older
		}
	}
	m.To = min(max(m.To, start.Offset), end.Offset)
	return m, nil
}

func showMoves(r *command.Remote, moves []movedOffset, done bool) error {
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
