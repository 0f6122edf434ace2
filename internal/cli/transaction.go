package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func transactionCommand(o command.Options) *cobra.Command {
	c := command.Group("transaction", "List, describe and abort transactions, and find those that hang",
		transactionList(o), transactionDescribe(o), transactionHanging(o), transactionAbort(o))
	c.Aliases = []string{"txn"}
	return c
}

func transactionalIDs(ctx context.Context, adm *kadm.Client) ([]string, error) {
	listed, err := adm.ListTransactions(ctx, nil, nil)
	return listed.TransactionalIDs(), err
}

var transactionStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort",
	"PrepareEpochFence"}

func transactionList(o command.Options) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List transactional ids", Args: command.Args(0, 0, "no argument")}
	r := o.Remote(c)
	states := c.Flags().StringSlice("state", nil, "list only transactions in these `states`, such as Ongoing")
	command.OneOf(c, "state", transactionStates...)
	among := func(list []string, state string) bool {
		return slices.ContainsFunc(list, func(s string) bool { return strings.EqualFold(s, state) })
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		for _, state := range *states {
			if !among(transactionStates, state) {
				return command.Usagef("--state %q: want one of %s", state, strings.Join(transactionStates, ", "))
			}
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			found, err := a.Transactions(ctx)
			found = slices.DeleteFunc(found, func(t admin.Transaction) bool { return len(*states) > 0 && !among(*states, t.State) })
			return showTransactions(r, a, found, false, err)
		})
	}
	return c
}

func transactionDescribe(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "describe ID...", Short: "Show the producer, timeout and partitions of transactions",
		Args: command.Args(1, -1, "transactional ids"),
	}
	r := o.Remote(c)
	r.Complete(c, -1, transactionalIDs)
	c.RunE = func(c *cobra.Command, ids []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			found, err := a.Transactions(ctx, ids...)
			return showTransactions(r, a, found, true, err)
		})
	}
	return c
}

// showTransactions prints what was found, and returns the error about the rest.
func showTransactions(r *command.Remote, a *admin.Client, found []admin.Transaction, details bool, err error) error {
	switch {
	case err != nil && len(found) == 0:
		return err
	case r.JSON:
		return errors.Join(err, writeList(r, a, found))
	case len(found) == 0:
		return showNone(r, a, "transactions")
	}
	head := []string{"ID", "STATE", "COORDINATOR", "PRODUCER", "STARTED"}
	if details {
		head = append(head, "EPOCH", "TIMEOUT", "PARTITIONS")
	}
	tab := output.NewTable(r.Out, head...)
	for _, t := range found {
		timeout := time.Duration(t.TimeoutMillis) * time.Millisecond
		tab.Row([]any{t.ID, t.State, t.Coordinator, t.ProducerID, t.Started, t.ProducerEpoch, timeout,
			formatAssignment(t.Partitions)}[:len(head)]...)
	}
	return errors.Join(err, tab.Flush())
}

func transactionHanging(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "hanging [TOPIC...]", Short: "Find transactions that no coordinator will end",
		Long: "Find transactions that are open in a partition but unknown to their coordinator. They hold back compaction and\n" +
			"consumers with read_committed. The user needs the permission to describe all transactional ids.",
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	age := c.Flags().Duration("older-than", 15*time.Minute, "report only transactions whose last record is at least this old")
	c.RunE = func(c *cobra.Command, topics []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			hanging, err := a.HangingTransactions(ctx, *age, topics...)
			switch {
			case err != nil:
				return err
			case r.JSON:
				return writeList(r, a, hanging)
			case len(hanging) == 0:
				return showNone(r, a, "hanging transactions")
			}
			tab := output.NewTable(r.Out, "TOPIC", "PARTITION", "START-OFFSET", "PRODUCER", "EPOCH", "LAST-WRITE")
			for _, t := range hanging {
				tab.Row(t.Topic, t.Partition, t.StartOffset, t.ProducerID, t.ProducerEpoch, t.LastWrite)
			}
			t := hanging[0]
			return errors.Join(tab.Flush(),
				output.Say(r.Err, "abort one with: kbroker transaction abort --topic %s --partition %d --start-offset %d",
					t.Topic, t.Partition, t.StartOffset))
		})
	}
	return c
}

func transactionAbort(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "abort [ID]", Short: "Abort an ongoing or a hanging transaction", Args: command.Args(0, 1, "at most one transactional id"),
		Long: "With an id, abort that ongoing transaction in all its partitions. Its producer is fenced and has to be restarted.\n" +
			"With the flags, abort a transaction that kbroker transaction hanging has found.",
		Example: "  kbroker transaction abort billing-7\n  kbroker transaction abort --topic orders --partition 3 --start-offset 5120",
	}
	r := o.Remote(c)
	r.Complete(c, 1, transactionalIDs)
	var tp model.TopicPartition
	c.Flags().StringVar(&tp.Topic, "topic", "", "topic of the hanging transaction")
	c.Flags().Int32Var(&tp.Partition, "partition", 0, "`number` of its partition")
	offset := c.Flags().Int64("start-offset", 0, "`offset` of its first record")
	c.RunE = func(c *cobra.Command, ids []string) error {
		for _, name := range []string{"topic", "partition", "start-offset"} {
			if c.Flags().Changed(name) == (len(ids) == 1) {
				return command.UsageOf(c, errors.New("want either a transactional id, or --topic, --partition and --start-offset"))
			}
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			if len(ids) == 1 {
				return abortOngoing(ctx, r, a, ids[0])
			}
			if _, err := (partitionSelection{tp.Topic: {tp.Partition}}).resolve(ctx, a); err != nil {
				return err
			}
			t, err := a.AbortTransaction(ctx, tp, *offset)
			if err != nil {
				return err
			}
			return showAborted(r, t, fmt.Sprintf("producer %d in %s", t.ProducerID, tp))
		})
	}
	return c
}

func abortOngoing(ctx context.Context, r *command.Remote, a *admin.Client, id string) error {
	found, err := a.Transactions(ctx, id)
	if err != nil {
		return err
	}
	if len(found) == 0 || found[0].State != "Ongoing" {
		return fmt.Errorf("transactional id %s has no ongoing transaction; kbroker transaction describe %s shows its state",
			printable.Escape(id), printable.Escape(id))
	}
	if err := a.FenceProducer(ctx, &found[0]); err != nil {
		return err
	}
	return showAborted(r, found[0], id)
}

func showAborted(r *command.Remote, transaction any, owner string) error {
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{"aborted": transaction})
	}
	return output.Say(r.Out, "aborted the transaction of %s", owner)
}
