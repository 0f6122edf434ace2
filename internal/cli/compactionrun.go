package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func compactionRun(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "run TOPIC", Short: "Compact a topic now, on every replica and in the tier", Args: command.Args(1, 1, "a topic"),
		Long: "Compact the records that a topic has now, whatever its dirty ratio is. min.compaction.lag.ms and open transactions\n" +
			"still delay that. It needs ALTER on the topic.\n\n" +
			"Its tombstones then no longer stay for consumers that are away. They go once delete.retention.ms has passed, unless\n" +
			"a replica or a group still needs them. With --keep-tombstones, only the overwritten and deleted values go.\n\n" +
			"A broker that restarts forgets the request. --wait repeats it, and has no time limit unless --timeout is given.\n" +
			"The exit code is 4 if the wait ends before every replica is compacted.",
		Example: "  kbroker compaction run customers --wait",
	}
	r := o.Remote(c)
	r.Complete(c, 1, command.TopicNames)
	wait := c.Flags().Bool("wait", false, "show the progress, and return when every replica is compacted")
	keep := c.Flags().Bool("keep-tombstones", false, "leave the tombstones for consumers that are away")
	c.RunE = func(c *cobra.Command, args []string) error {
		return runCompaction(c.Context(), r, args[0], *wait, *keep)
	}
	return c
}

func runCompaction(ctx context.Context, r *command.Remote, topic string, wait, keepTombstones bool) error {
	cl, err := r.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	first, endFirst := context.WithTimeout(ctx, r.Timeout)
	defer endFirst()
	a := r.AdminClient(cl)
	run, _, err := compaction.Plan(first, a, topic)
	if err == nil {
		run.KeepTombstones = keepTombstones
		err = compaction.Compact(first, a, run)
	}
	if err != nil {
		return command.Explain(err)
	}
	if wait {
		err = compaction.Await(ctx, a, run, r.ShowWait(run))
		err = command.Unfinished("not every replica is compacted", err, run.Obstacles)
	}
	if r.JSON {
		return cmp.Or(output.WriteJSON(r.Out, run), err)
	} else if err != nil {
		return err
	}
	return showCompactionRun(r, run)
}

func showCompactionRun(r *command.Remote, run *compaction.Run) error {
	if run.Done {
		return output.Say(r.Out, "compacted %s: %s of %s", run.Topic, output.Plural(run.Replicas, "replica"), output.Plural(len(run.UpTo), "partition"))
	}
	warned := map[int32]bool{}
	for _, o := range run.Obstacles {
		if (o.NeedsOperator || o.Kind == copies.KindBroker) && !warned[o.Broker] {
			warned[o.Broker] = true
			r.Warnf("%s", o)
		}
	}
	return output.Say(r.Out, "requested the compaction of %s; --wait shows its progress", run.Topic)
}
