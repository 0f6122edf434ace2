package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// eraseFlags holds the flags of key erase.
type eraseFlags struct {
	key              keyFlags
	file             string
	yes, wait, exact bool
}

func keyErase(o command.Options) *cobra.Command {
	var f eraseFlags
	c := &cobra.Command{
		Use: "erase TOPIC [KEY...]", Short: "Delete keys, and remove their values from every copy",
		Args: command.Args(1, -1, "a topic, and keys or --file"),
		Long: "Write a tombstone to every partition of a compacted topic that may have a value of the key, and compact the topic.\n" +
			"--wait returns when no copy that the cluster controls has a value. It prints a receipt, which also goes to the audit log\n" +
			"without keys or values. It has no time limit unless --timeout is given.\n\n" +
			"Keys are compared byte for byte. Nothing is erased if a key is not found but has a value in a similar spelling, such as\n" +
			"without spaces or quotes around it. The output names keys by their position, or by their line in --file.\n\n" +
			"It needs READ, WRITE and ALTER on the topic, and --wait needs DESCRIBE on the cluster. The exit code is 4 if a partition\n" +
			"cannot be searched, a copy is not accounted for, or a key was written again. Then run the command again.",
		Example: "  kbroker key erase customers alice --yes --wait\n  kbroker key erase customers --file keys.txt --yes --wait --json",
	}
	r := newTransfer(o, c)
	r.Complete(c, 1, command.TopicNames)
	f.key.register(c)
	r.RegistryFlag(c)
	c.Flags().StringVar(&f.file, "file", "", "a `file` with one key on each line, or - for standard input")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "erase the keys; without it, the command only says what it would do")
	c.Flags().BoolVar(&f.wait, "wait", false, "return when no copy has a value, and print a receipt")
	c.Flags().BoolVar(&f.exact, "exact", false, "go on although a key that is not found has a value in a similar spelling")
	c.RunE = func(c *cobra.Command, a []string) error { return r.eraseKeys(c.Context(), &f, a[0], a[1:]) }
	return c
}

func (r *transfer) eraseKeys(ctx context.Context, f *eraseFlags, name string, texts []string) error {
	list, err := r.keysToErase(ctx, f, texts)
	if err != nil {
		return err
	}
	topic, err := r.openTopic(ctx, name, nil)
	if err != nil {
		return err
	}
	defer topic.Client.Kgo.Close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	e, err := topic.PlanErasure(ctx, list.keys, f.wait)
	var misspelled []int
	if err == nil && !f.exact {
		misspelled, err = topic.Misspelled(ctx, e, list.keys, list.texts, list.parse)
	}
	if errors.Is(err, keys.ErrUnsearched) && !errors.As(err, new(*admin.Refusal)) {
		return &command.ExitError{Code: command.ExitIncomplete, Err: err}
	} else if err != nil {
		return command.Explain(err)
	}
	if len(misspelled) > 0 {
		return command.Usagef("nothing was erased: no partition has %s as written, but there is a value for the key %s; "+
			"correct the spelling, or add --exact if it is right", list.name(misspelled), keys.OtherSpellings)
	}
	if len(e.NotFound) > 0 {
		r.Warnf("no partition has a record of %s; unless that is expected, check the spelling, --key-format and --key-schema", list.name(e.NotFound))
	}
	if !f.yes {
		return command.Usagef("this would erase %s of topic %s for good, with %s; add --yes to do it", output.Plural(e.Keys, "key"), name, tombstonesOf(e))
	}
	if err := topic.BeginErasure(ctx, e); err != nil {
		return command.Explain(err)
	}
	if f.wait {
		err = topic.AwaitErasure(ctx, list.keys, e, r.ShowWait(&e.Compaction))
	} else {
		err = topic.Client.Compact(ctx, &e.Compaction)
	}
	return r.concludeErase(list, e, command.Unfinished("the tombstones are written, but values may remain", err, e.Obstacles))
}

func (r *transfer) concludeErase(list *keyList, e *keys.Erasure, err error) error {
	if err == nil && len(e.WrittenAgain) > 0 {
		err = &command.ExitError{Code: command.ExitIncomplete, Err: fmt.Errorf(
			"the old values are gone, but a producer or another erasure has written a new record of %s; "+
				"repeat the command when that has stopped", list.name(e.WrittenAgain))}
	}
	e.NotFound, e.WrittenAgain = list.renumber(e.NotFound), list.renumber(e.WrittenAgain)
	switch {
	case r.JSON:
		return cmp.Or(output.WriteJSON(r.Out, e), err)
	case e.Receipt != "":
		return cmp.Or(output.Text(r.Out, receiptOf(e)), err)
	case err != nil:
		return err
	}
	return output.Say(r.Out, "wrote %s and requested compaction; only --wait confirms that the values are gone", tombstonesOf(e))
}

func receiptOf(e *keys.Erasure) string {
	return fmt.Sprintf(`Receipt:   %s
Topic:     %s (%s)
Keys:      %d (%d found, %d written again)
Written:   %s
Searched:  brokers %s, at %s

No copy that the cluster controls has a value that these keys had before %s.
Not covered:
  - %s
`, e.Receipt, e.Topic, e.Compaction.TopicID, e.Keys, e.Keys-len(e.NotFound), len(e.WrittenAgain), tombstonesOf(e),
		output.JoinInts(e.Brokers), output.Time(e.Ended), output.Time(e.Began), strings.Join(e.NotCovered, "\n  - "))
}

func tombstonesOf(e *keys.Erasure) string {
	var partitions []string
	total := 0
	for _, p := range lists.SortedKeys(e.Tombstones) {
		partitions, total = append(partitions, fmt.Sprintf("%s-%d", e.Topic, p)), total+e.Tombstones[p]
	}
	if total == 0 {
		return "no tombstone"
	}
	return output.Plural(total, "tombstone") + " in " + admin.AbridgePartitions(partitions)
}
