package records

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// checkTable refuses the flags that would make --table print something other than the present state.
func (f *consumeFlags) checkTable(c *cobra.Command, topics []string) error {
	for _, name := range []string{"group", "offset", "idle", "regex"} {
		if c.Flags().Changed(name) {
			return command.Usagef("--table reads a whole topic once, so it takes no --%s", name)
		}
	}
	switch {
	case len(topics) > 1:
		return command.Usagef("--table takes one topic")
	case f.until != "" && f.until != "end":
		return command.Usagef("--table takes only --until end, because compaction has removed earlier states")
	case c.Flags().Changed("isolation") && f.isolation != "read_committed":
		return command.Usagef("--table prints only committed records, so it takes no --isolation %s", f.isolation)
	case !c.Flags().Changed("format"):
		f.format = "text" // values mean little without their keys
	}
	return nil
}

func (r *transfer) printTable(ctx context.Context, spec *readSpec, out *printer) error {
	topic, err := r.openTopic(ctx, spec.topics[0], spec.partitions)
	if err != nil {
		return err
	}
	defer topic.Client.Kgo.Close()
	defer command.CollectOften()() // most memory is in one buffer without pointers
	printed := 0
	report, err := topic.Table(ctx, r.meter.add, func(rec *kgo.Record) error {
		if printed++; printed > spec.count && spec.count > 0 {
			return errReadComplete
		}
		return out.print(ctx, rec)
	})
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted before the end of the table")
	case err != nil && !errors.Is(err, errReadComplete):
		return command.Explain(err)
	}
	if err := out.flush(); err != nil {
		return err
	}
	r.warnOfTransactions(topic.Name, report.Unstable)
	if report.Keyless > 0 {
		r.Warnf("left out %s without a key", output.Plural(report.Keyless, "record"))
	}
	if report.Split > 0 {
		r.Warnf("found %s in several partitions, and printed the latest value of each; kbroker key get shows where a key is",
			output.Plural(report.Split, "key"))
	}
	if len(report.Gaps) > 0 {
		return &command.ExitError{Code: command.ExitIncomplete, Err: report.Gaps.Err(topic.Name)}
	}
	return nil
}
