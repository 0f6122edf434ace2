package records

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/undo"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// undoFlags holds the flags of undo.
type undoFlags struct {
	since, until, ifUnknown string
	execute                 bool
}

// undoResult is what undo --json writes.
type undoResult struct {
	Topic string     `json:"topic"`
	Since admin.Time `json:"since"`
	Until admin.Time `json:"until"`
	// Executed is set if all writes of the plan were acknowledged.
	Executed bool `json:"executed"`
	*undo.Report
}

// UndoCommand returns kbroker undo.
func UndoCommand(o command.Options) *cobra.Command {
	var f undoFlags
	c := &cobra.Command{
		Use: "undo TOPIC --since TIME --until TIME", Short: "Take back the writes of a period in a compacted topic",
		Args: command.Args(1, 1, "the name of a topic"),
		Long: "Give each key whose last committed write lies in the period its earlier value and headers back, in the same partition,\n" +
			"or a tombstone if it had none. Keys that were written again since, or erased, are left. Nothing is written without --execute.\n" +
			"A second run changes nothing, and finishes one that was interrupted. The command stops if producers write the keys meanwhile.\n\n" +
			"The period goes by the records' timestamps, and ends before --until. A time is @MILLISECONDS or like\n" +
			"2026-01-31T12:00:00Z, and local if it has no zone. A preview also takes now and -15m, and prints the times to use with --execute.\n" +
			"The command needs DESCRIBE_CONFIGS, READ and WRITE on the topic, and room for its records in TMPDIR.\n\n" +
			"The exit code is 4 if compaction or retention may have removed an earlier value, or if a key's timestamps are out of order.\n" +
			"Nothing is written then. min.compaction.lag.ms keeps the history that an undo needs.",
		Example: "  kbroker undo prices --since -20m --until now\n" +
			"  kbroker undo prices --since 2026-01-31T12:00:00Z --until 2026-01-31T12:20:00Z --execute",
	}
	r := newTransfer(o, c)
	r.Complete(c, 1, command.TopicNames)
	c.Flags().StringVar(&f.since, "since", "", "the `time` of the first bad write, or shortly before it")
	c.Flags().StringVar(&f.until, "until", "", "a `time` after the last bad write")
	c.Flags().BoolVar(&f.execute, "execute", false, "write the changes")
	c.Flags().StringVar(&f.ifUnknown, "if-unknown", string(undo.Fail),
		"the `action` for keys whose earlier state is unknown: fail, keep them as they are, or delete those without an earlier record")
	command.OneOf(c, "if-unknown", string(undo.Fail), string(undo.Keep), string(undo.Delete))
	c.RunE = func(c *cobra.Command, a []string) error { return r.undo(c.Context(), &f, a[0]) }
	return c
}

func parseUndoTime(flag, text string, now time.Time) (time.Time, error) {
	if strings.EqualFold(text, "now") {
		return time.UnixMilli(now.UnixMilli()), nil
	}
	if bound, err := parseBound(flag, text, now); err == nil && bound.kind == boundTime {
		return time.UnixMilli(bound.n), nil
	}
	return time.Time{}, command.Usagef("--%s %q: want a time such as 2026-01-31T12:00:00Z, -15m, @MILLISECONDS or now", flag, text)
}

func (f *undoFlags) request() (r *undo.Request, err error) {
	if f.since == "" || f.until == "" {
		return nil, command.Usagef("--since and --until say when the bad writes began and ended; both are required")
	}
	r, now := &undo.Request{IfUnknown: undo.IfUnknown(f.ifUnknown)}, time.Now()
	if r.IfUnknown != undo.Fail && r.IfUnknown != undo.Keep && r.IfUnknown != undo.Delete {
		return nil, command.Usagef("--if-unknown %q: want fail, keep or delete", f.ifUnknown)
	}
	if r.Since, err = parseUndoTime("since", f.since, now); err != nil {
		return nil, err
	}
	if r.Until, err = parseUndoTime("until", f.until, now); err != nil {
		return nil, err
	}
	if !r.Since.Before(r.Until) {
		return nil, command.Usagef("--until %s does not lie after --since %s", f.until, f.since)
	}
	// A later run would take the bad writes for the earlier state, and good ones or its own for bad.
	if f.execute && f.movesWithTheClock() {
		return nil, command.Usagef("--execute needs fixed times, so that the preview and a second run mean the same period; "+
			"at this moment that is %s", executeFlags(r))
	}
	return r, nil
}

func (f *undoFlags) movesWithTheClock() bool {
	moves := func(text string) bool { return strings.EqualFold(text, "now") || strings.HasPrefix(text, "-") }
	return moves(f.since) || moves(f.until)
}

func executeFlags(r *undo.Request) string {
	return fmt.Sprintf("--since %s --until %s --execute", admin.TimeOf(r.Since.UnixMilli()), admin.TimeOf(r.Until.UnixMilli()))
}

func (r *transfer) undo(ctx context.Context, f *undoFlags, name string) (err error) {
	request, err := f.request()
	if err != nil {
		return err
	}
	endProgress := r.beginTransfer(ctx, output.IsTerminal(r.Err))
	defer endProgress()
	if request.Topic, err = r.openTopic(ctx, name, nil); err != nil {
		return err
	}
	defer request.Topic.Client.Kgo.Close()
	defer command.CollectOften()() // most memory is in buffers without pointers
	request.Progress = r.meter.add
	plan, err := request.Plan(ctx)
	if err != nil {
		return command.Explain(err)
	}
	defer func() { err = errors.Join(err, plan.Close()) }()
	if err = plan.Check(ctx); err == nil && f.execute {
		err = plan.Execute(ctx)
	}
	endProgress()
	result := undoResult{name, admin.TimeOf(request.Since.UnixMilli()), admin.TimeOf(request.Until.UnixMilli()), f.execute && err == nil, &plan.Report}
	toExecute := "--execute"
	if f.movesWithTheClock() {
		toExecute = executeFlags(request)
	}
	return errors.Join(r.showUndo(&result), r.concludeUndo(&result, toExecute, err))
}

func (r *transfer) showUndo(u *undoResult) error {
	if r.JSON {
		return output.WriteJSON(r.Out, u)
	}
	errs := []error{output.Say(r.Out, "keys of %s that were written from %s until %s:", u.Topic, u.Since, u.Until)}
	for _, line := range []struct {
		count  int
		text   string
		always bool
	}{
		{u.Restore, "to restore", true},
		{u.Delete, "to delete, because they had no value", true},
		{u.WrittenAgain, "left, because they were written again since", true},
		{u.Unchanged, "left, because they are as they were before", false},
		{u.Erased, "left, because they were erased", false},
		{u.Unknown, "left, because their earlier state is unknown", false},
	} {
		if line.always || line.count > 0 {
			errs = append(errs, output.Say(r.Out, "%9d %s", line.count, line.text))
		}
	}
	if u.Executed || len(u.Examples) == 0 {
		return errors.Join(errs...)
	}
	errs = append(errs, output.Say(r.Out, "for example:"))
	tab := output.NewTable(r.Out, "KEY", "PARTITION", "GETS")
	for _, change := range u.Examples {
		gets := fmt.Sprint("the value at offset ", change.From)
		if change.Tombstone {
			gets = "a tombstone"
		}
		tab.Row(string(change.Key), change.Partition, gets)
	}
	return errors.Join(append(errs, tab.Flush())...)
}

// concludeUndo says what the counts do not show, and chooses the exit code.
func (r *transfer) concludeUndo(u *undoResult, toExecute string, err error) error {
	if u.OutOfOrder > 0 {
		r.Warnf("warning: %s among or behind those of the period had a timestamp outside of it, and did not count as bad; "+
			"check the producers' clocks, or choose a longer period", output.Plural(u.OutOfOrder, "record"))
	}
	if u.Split > 0 {
		r.Warnf("warning: another partition also has a value for %s, and readers may apply the two in either order; "+
			"kbroker key get shows where a key is", output.Plural(u.Split, "key"))
	}
	if errors.Is(err, undo.ErrDoubt) {
		return &command.ExitError{Code: command.ExitIncomplete, Err: fmt.Errorf("%s\nnothing was changed; --if-unknown keep undoes only "+
			"the other keys, and --if-unknown delete also deletes those that you know were new", strings.Join(u.Doubts, "\n"))}
	}
	for _, doubt := range u.Doubts {
		r.Warnf("warning: %s", doubt)
	}
	changes := u.Restore + u.Delete
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("interrupted after %d of %s; the same command does the rest", u.Written, output.Plural(changes, "write"))
	case err != nil:
		return fmt.Errorf("stopped after %d of %s: %w", u.Written, output.Plural(changes, "write"), command.Explain(err))
	case changes == 0:
		return output.Say(r.Err, "there is nothing to undo")
	case u.Executed:
		return output.Say(r.Err, "wrote %s to %s", output.Plural(u.Written, "record"), u.Topic)
	}
	return output.Say(r.Err, "nothing was changed; %s writes %s", toExecute, output.Plural(changes, "record"))
}
