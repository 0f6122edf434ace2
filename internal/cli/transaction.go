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
)

func (o Options) transactionCommand() *cobra.Command {
	c := group("transaction", "List, describe and abort transactions, and find those that hang",
		o.transactionList(), o.transactionDescribe(), o.transactionHanging(), o.transactionAbort())
	c.Aliases = []string{"txn"}
	return c
}

func transactionalIDs(ctx context.Context, adm *kadm.Client) ([]string, error) {
	listed, err := adm.ListTransactions(ctx, nil, nil)
	return listed.TransactionalIDs(), err
}

var transactionStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "PrepareEpochFence"}

func (o Options) transactionList() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List transactional ids", Args: args(0, 0, "no argument")}
	r := o.remote(c)
	states := c.Flags().StringSlice("state", nil, "only those in these `states`, such as Ongoing")
	oneOf(c, "state", transactionStates...)
	among := func(list []string, state string) bool {
		return slices.ContainsFunc(list, func(s string) bool { return strings.EqualFold(s, state) })
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		for _, state := range *states {
			if !among(transactionStates, state) {
				return usagef("--state %q: want one of %s", state, strings.Join(transactionStates, ", "))
			}
		}
		return r.ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			found, err := a.Transactions(ctx)
			found = slices.DeleteFunc(found, func(t admin.Transaction) bool { return len(*states) > 0 && !among(*states, t.State) })
			return r.showTransactions(found, false, err)
		})
	}
	return c
}

func (o Options) transactionDescribe() *cobra.Command {
	c := &cobra.Command{Use: "describe ID...", Short: "Show the producer, timeout and partitions of transactions", Args: args(1, -1, "transactional ids")}
	r := o.remote(c)
	r.complete(c, -1, transactionalIDs)
	c.RunE = func(c *cobra.Command, ids []string) error {
		return r.ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			found, err := a.Transactions(ctx, ids...)
			return r.showTransactions(found, true, err)
		})
	}
	return c
}

// showTransactions prints what was found, and returns the error about the rest.
func (r *remote) showTransactions(found []admin.Transaction, details bool, err error) error {
	switch {
	case err != nil && len(found) == 0:
		return err
	case r.json:
		return errors.Join(err, writeJSON(r.Out, found))
	case len(found) == 0:
		return say(r.Err, "no transactions")
	}
	head := []string{"ID", "STATE", "COORDINATOR", "PRODUCER", "STARTED"}
	if details {
		head = append(head, "EPOCH", "TIMEOUT", "PARTITIONS")
	}
	tab := newTable(r.Out, head...)
	for _, t := range found {
		timeout := time.Duration(t.TimeoutMillis) * time.Millisecond
		tab.row([]any{t.ID, t.State, t.Coordinator, t.ProducerID, t.Started, t.ProducerEpoch, timeout, formatAssignment(t.Partitions)}[:len(head)]...)
	}
	return errors.Join(err, tab.flush())
}

func (o Options) transactionHanging() *cobra.Command {
	c := &cobra.Command{
		Use: "hanging [TOPIC...]", Short: "Find transactions that no coordinator will end",
		Long: "Find transactions that are open in a partition but unknown to their coordinator. They hold back compaction and\n" +
			"consumers with read_committed. The user needs the right to describe all transactional ids.",
	}
	r := o.remote(c)
	r.complete(c, -1, topicNames)
	age := c.Flags().Duration("older-than", 15*time.Minute, "only transactions whose last record is this old")
	c.RunE = func(c *cobra.Command, topics []string) error {
		return r.ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			hanging, err := a.HangingTransactions(ctx, *age, topics...)
			switch {
			case err != nil:
				return err
			case r.json:
				return writeJSON(r.Out, hanging)
			case len(hanging) == 0:
				return say(r.Err, "no hanging transactions")
			}
			tab := newTable(r.Out, "TOPIC", "PARTITION", "START-OFFSET", "PRODUCER", "EPOCH", "LAST-WRITE")
			for _, t := range hanging {
				tab.row(t.Topic, t.Partition, t.StartOffset, t.ProducerID, t.ProducerEpoch, t.LastWrite)
			}
			t := hanging[0]
			return errors.Join(tab.flush(),
				say(r.Err, "abort one with: kbroker transaction abort --topic %s --partition %d --start-offset %d", t.Topic, t.Partition, t.StartOffset))
		})
	}
	return c
}

func (o Options) transactionAbort() *cobra.Command {
	c := &cobra.Command{
		Use: "abort [ID]", Short: "Abort an ongoing or a hanging transaction", Args: args(0, 1, "at most one transactional id"),
		Long: "With an id, abort that ongoing transaction in all its partitions. Its producer is fenced and has to be restarted.\n" +
			"With the flags, abort a transaction that kbroker transaction hanging has found.",
		Example: "  kbroker transaction abort billing-7\n  kbroker transaction abort --topic orders --partition 3 --start-offset 5120",
	}
	r := o.remote(c)
	r.complete(c, 1, transactionalIDs)
	var tp model.TopicPartition
	c.Flags().StringVar(&tp.Topic, "topic", "", "topic of the hanging transaction")
	c.Flags().Int32Var(&tp.Partition, "partition", 0, "`number` of its partition")
	offset := c.Flags().Int64("start-offset", 0, "`offset` of its first record")
	c.RunE = func(c *cobra.Command, ids []string) error {
		for _, name := range []string{"topic", "partition", "start-offset"} {
			if c.Flags().Changed(name) == (len(ids) == 1) {
				return usageOf(c, errors.New("want either a transactional id, or --topic, --partition and --start-offset"))
			}
		}
		return r.ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			if len(ids) == 1 {
				return r.abortOngoing(ctx, a, ids[0])
			}
			if _, err := (partitionSelection{tp.Topic: {tp.Partition}}).resolve(ctx, a); err != nil {
				return err
			}
			t, err := a.AbortTransaction(ctx, tp, *offset)
			if err != nil {
				return err
			}
			return r.showAborted(t, fmt.Sprintf("producer %d in %s", t.ProducerID, tp))
		})
	}
	return c
}

func (r *remote) abortOngoing(ctx context.Context, a *admin.Client, id string) error {
	found, err := a.Transactions(ctx, id)
	if err != nil {
		return err
	}
	if len(found) == 0 || found[0].State != "Ongoing" {
		return fmt.Errorf("transactional id %s has no ongoing transaction; kbroker transaction describe %s shows its state", id, id)
	}
	if err := a.FenceProducer(ctx, &found[0]); err != nil {
		return err
	}
	return r.showAborted(found[0], id)
}

func (r *remote) showAborted(transaction any, owner string) error {
	if r.json {
		return writeJSON(r.Out, map[string]any{"aborted": transaction})
	}
	return say(r.Out, "aborted the transaction of %s", owner)
}
