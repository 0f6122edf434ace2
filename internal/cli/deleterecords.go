package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func topicDeleteRecords(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "delete-records " + partitionsForm + "...", Short: "Delete the oldest records of partitions",
		Args: command.Args(1, -1, "topics or partitions"),
		Long: "Permanently delete the records before an offset or a time. Without --execute the command only shows what it would delete.",
		Example: "  kbroker topic delete-records orders:0 --before-offset 5000\n" +
			"  kbroker topic delete-records orders --before-datetime 2026-01-31 --execute",
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	offset := c.Flags().Int64("before-offset", 0, "keep the records from this `offset` on")
	datetime := c.Flags().String("before-datetime", "",
		"keep the records from the first one at or after this `time`, RFC 3339 or 2006-01-02T15:04:05 in local time")
	every := c.Flags().Bool("all", false, "delete all records")
	execute := c.Flags().Bool("execute", false, "delete the records")
	c.RunE = func(c *cobra.Command, texts []string) (err error) {
		var before time.Time
		chosen := slices.DeleteFunc([]bool{c.Flags().Changed("before-offset"), *datetime != "", *every}, func(set bool) bool {
			return !set
		})
		switch {
		case len(chosen) != 1:
			return command.UsageOf(c, errors.New("want one of --before-offset, --before-datetime, --all"))
		case *offset < 0:
			return command.Usagef("--before-offset %d: want 0 or more", *offset)
		case *every:
			*offset = -1
		case *datetime != "":
			if before, err = command.ParseTime(*datetime); err != nil {
				return command.Usagef("--before-datetime %q: want a time such as 2026-01-31T12:00:00Z", *datetime)
			}
		}
		return askAbout(c.Context(), r, texts, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) error {
			plan, err := a.PlanTruncation(ctx, in, *offset, before)
			if err != nil {
				return err
			}
			if *execute {
				if plan, err = a.Truncate(ctx, plan); len(plan) == 0 {
					return err
				}
			}
			return errors.Join(err, showTruncations(r, plan, *execute))
		})
	}
	return c
}

func showTruncations(r *command.Remote, plan []admin.Truncation, executed bool) error {
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{"executed": executed, "partitions": plan})
	}
	tab := output.NewTable(r.Out, "TOPIC", "PARTITION", "START", "NEW-START")
	for _, t := range plan {
		tab.Row(t.Topic, t.Partition, t.From, t.To)
	}
	if err := tab.Flush(); err != nil || executed {
		return err
	}
	return output.Say(r.Err, "nothing was changed; --execute deletes the records")
}
