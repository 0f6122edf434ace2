package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/base/charset"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// verifyFlags holds the flags of key verify.
type verifyFlags struct {
	selectFlags
	ignore []string
}

func keyVerify(o command.Options) *cobra.Command {
	var f verifyFlags
	c := &cobra.Command{
		Use: "verify RECEIPT [KEY...]", Short: "Check whose receipt of an erasure this is, and that it is still true",
		Args: command.Args(1, -1, "the file of a receipt, and the keys as they were selected for the erasure"),
		Long: "RECEIPT is a file with the output of kbroker key erase --wait --json. Select the same keys in the same way as then.\n" +
			"The command compares them with the receipt's hash, searches its topics and any new ones that match its --topics, and asks\n" +
			"the brokers about their other copies. A receipt is not signed; the audit log has its id, reference and hash.\n\n" +
			"It needs READ on the topics, and DESCRIBE on the cluster.\n" +
			"The exit code is 0 if no value is left, 3 if the receipt is for\n" +
			"other keys, and 4 if there is a value or something could not be checked.",
		Example: "  kbroker key verify receipt.json --field id=1004",
	}
	r := newTransfer(o, c)
	f.register(r, c)
	ignoreFlag(c, &f.ignore)
	c.RunE = func(c *cobra.Command, a []string) error { return r.verifyReceipt(c.Context(), &f, a[0], a[1:]) }
	return c
}

func (r *transfer) verifyReceipt(ctx context.Context, f *verifyFlags, path string, wholeKeys []string) error {
	rc, err := r.readReceipt(ctx, path, "key")
	if err != nil {
		return err
	}
	s, err := r.connectSearch(ctx, &f.selectFlags, wholeKeys, keys.Request{Ignore: doubtKinds(f.ignore)})
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	verdict, err := s.Verify(ctx, rc)
	if s.bar.Clear(); errors.Is(err, keys.ErrOtherSelector) {
		return &command.ExitError{Code: command.ExitNotFound, Err: err}
	} else if err != nil {
		return command.Explain(err)
	}
	if !verdict.Holds {
		err = &command.ExitError{Code: command.ExitIncomplete, Err: errors.New("the receipt is for these keys, but values may remain")}
	}
	if r.JSON {
		return cmp.Or(output.WriteJSON(r.Out, verdict), err)
	}
	return cmp.Or(r.writeVerdict(verdict, rc.Keys), err)
}

// readReceipt takes the name of the command that is to verify it, which is key or record.
func (r *transfer) readReceipt(ctx context.Context, path, name string) (*keys.Receipt, error) {
	text, err := r.readWhole(ctx, "the receipt", path)
	if err != nil {
		return nil, err
	}
	if text, err = charset.Unicode(text); err != nil {
		return nil, command.Usagef("the receipt %s: %v", path, err)
	}
	rc, err := keys.ParseReceipt(text)
	switch {
	case err != nil:
		return nil, command.Usagef("%s is not the output of kbroker %s erase --wait --json: %v", path, name, err)
	case rc.Receipt == "":
		return nil, command.Usagef("%s is not the receipt of a finished erasure; run kbroker %s erase with --wait --json", path, name)
	case rc.IsForRecords() && name == "key":
		return nil, command.Usagef("%s is a receipt for records; check it with kbroker record verify", path)
	case !rc.IsForRecords() && name == "record":
		return nil, command.Usagef("%s is a receipt for keys; check it with kbroker key verify", path)
	case rc.Selector.Hash == "":
		return nil, command.Usagef("%s does not say whose it is, because it is from release 0.4.0; search with kbroker key find, or erase again", path)
	}
	return rc, nil
}

func (r *transfer) writeVerdict(verdict *keys.Verdict, people int) error {
	return r.writeStates(verdict, people, "no value", ", except those of the keys that were ignored", "is for these keys, and no value is left")
}

// writeStates takes the words for a topic without a problem, for what the erasure has left out, and for a receipt that holds.
func (r *transfer) writeStates(verdict *keys.Verdict, people int, clean, exceptIgnored, conclusion string) error {
	table, exception := output.NewTable(r.Out, "TOPIC", "STATE"), ""
	mentions := 0
	var lackPlace []string
	for _, t := range verdict.Topics {
		for _, problem := range t.Problems {
			table.Row(t.Topic, problem)
		}
		if t.Mentions.Records > 0 {
			mentions += int(t.Mentions.Records)
			table.Row(t.Topic, t.Mentions.Describe(people))
		}
		if t.Orphans.Keys > 0 && !t.Deleted {
			table.Row(t.Topic, "the erasure has warned that "+t.Orphans.Describe())
		}
		switch {
		case t.Deleted:
			table.Row(t.Topic, "the topic was deleted")
		case len(t.Problems) > 0:
		case t.LacksPlace && !t.Ignored:
			lackPlace = append(lackPlace, t.Topic)
			table.Row(t.Topic, lacksPlaceWarning)
		case t.Ignored:
			exception = exceptIgnored
			table.Row(t.Topic, clean+exception)
		default:
			table.Row(t.Topic, clean)
		}
	}
	if err := table.Flush(); err != nil || !verdict.Holds {
		return err
	}
	if mentions > 0 {
		exception += "; it does not cover " + output.Plural(mentions, "mention")
	}
	if len(lackPlace) > 0 {
		exception += "; nothing could match in " + admin.Abridge(lackPlace)
	}
	name := verdict.Receipt
	if verdict.Reference != "" {
		name = fmt.Sprintf("%s (%s)", name, verdict.Reference)
	}
	return output.Say(r.Out, "receipt %s %s%s", name, conclusion, exception)
}
