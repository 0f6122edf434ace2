package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// recordEraseFlags holds the flags of record erase.
type recordEraseFlags struct {
	recordSearchFlags
	reference         string
	expect            int
	yes, wait, strict bool
}

func recordErase(o command.Options) *cobra.Command {
	var f recordEraseFlags
	c := &cobra.Command{
		Use: "erase {TOPIC | --topics REGEX} SELECTOR", Short: "Remove records from every copy, and keep all other offsets",
		Long: "Search as kbroker record find does, and erase the matches. Consumers stop getting them at once, and the brokers remove them\n" +
			"in the background. The command waits for an open transaction. --wait returns when no copy that the cluster controls has\n" +
			"the records, and prints a receipt. There is no time limit unless --timeout is given. Running it again is harmless.\n\n" +
			recordSelectHelp + "\n" +
			"The receipt has a hash of the selection, which can be guessed. So find a password with --contains, and erase it by --offset.\n\n" +
			"Nothing is erased, and the exit code is 2, if the cluster refuses, a record is similar or cannot be decoded, or more than 1,000\n" +
			"match one value. The exit code is 4 if records may remain.\n\n" +
			"It needs the cluster config record.erasure.enable=true, and READ, DELETE and ALTER on the topics. --wait needs DESCRIBE on\n" +
			"the cluster. For compacted topics, see kbroker key erase.",
		Example: "  kbroker record erase app.logs --offset 3:88120 --reference INC-41 --yes --wait --json\n" +
			"  kbroker record erase events --value-field customer.id --file requests.csv --column customer --yes --wait",
	}
	r := newTransfer(o, c)
	f.register(r, c)
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "erase the records; without it, the command only shows them")
	c.Flags().BoolVar(&f.wait, "wait", false, "return when no copy has the records, and print a receipt")
	c.Flags().StringVar(&f.reference, "reference", "", "a `text` for the receipt and the audit log, such as a case number")
	c.Flags().BoolVar(&f.strict, "strict", false, "erase nothing if there is any warning, such as a record that mentions the id elsewhere")
	c.Flags().IntVar(&f.expect, "expect", 0, "erase only if this `number` of records match; needed for more than 1,000 of one value")
	c.RunE = func(c *cobra.Command, a []string) error { return r.eraseRecords(c.Context(), &f, a) }
	return c
}

func (r *transfer) eraseRecords(ctx context.Context, f *recordEraseFlags, args []string) error {
	if r.Given("expect") && f.expect < 1 {
		return command.Usagef("--expect must be at least 1")
	}
	request, again := keys.Request{Reference: f.reference, Expect: f.expect}, "run the command again"
	if f.strict {
		request.Caution = keys.Strict
	}
	if f.expect > 0 {
		again += " without --expect"
	}
	s, err := r.openRecordSearch(ctx, &f.recordSearchFlags, args, request)
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	plan, err := s.Plan(ctx, f.wait)
	if s.bar.Clear(); err != nil {
		return explainRecordError(err)
	}
	if plan, err = r.settleWhiteSpace(ctx, s, plan, f); err != nil {
		return err
	}
	if err := r.reviewRecords(s, plan, f); err != nil {
		return err
	}
	rc := plan.Receipt
	err = r.repeat(ctx, rc, "not all records are erased; "+again, func(ctx context.Context) error { return s.Submit(ctx, plan) })
	if refusal, ok := errors.AsType[*keys.RefusedError](err); ok {
		return command.Usagef("nothing was erased: %v", refusal)
	}
	if err == nil && f.wait {
		err = r.repeat(ctx, rc, "consumers no longer get the records, but copies may remain; "+again+" for the receipt",
			func(ctx context.Context) error { return s.Continue(ctx, rc) })
	}
	rc.NotFound = s.selected.renumber(rc.NotFound)
	return cmp.Or(r.writeRecordResult(rc, err == nil), err, recordShortfall(rc))
}

// reviewRecords returns nil if the erasure may begin. With --yes it shows no match, because such output is often kept.
func (r *transfer) reviewRecords(s *recordSearch, plan *keys.RecordPlan, f *recordEraseFlags) error {
	if preview := r.Out; !f.yes {
		if r.JSON {
			preview = r.Err
		}
		if err := writeSamples(preview, plan.Findings, previewedMatches); err != nil {
			return err
		}
	}
	err := s.Check(plan)
	for _, t := range plan.Findings.Topics {
		r.showTally(t.Topic, t.Tally, !f.yes || err != nil)
	}
	if errors.Is(err, keys.ErrDoubtful) {
		return command.Usagef("%v:%s", err, s.explainDoubts(plan.Findings))
	} else if err != nil {
		return refuseCount(err, plan.Findings.Found)
	}
	for _, note := range plan.Notes {
		r.Warnf("%s", note)
	}
	if len(f.texts)+len(f.textFiles) > 0 {
		r.Warnf("the text can be guessed from the hash in the receipt; for a password, use kbroker record find, then erase by --offset")
	}
	if r.warnOfRecords(s, plan.Findings); f.yes {
		return nil
	}
	for _, e := range plan.Receipt.Topics {
		if shortfall := e.Shortfall(); shortfall != "" {
			r.Warnf("%s: %s", e.Topic, shortfall)
		}
	}
	return command.Usagef("this would erase %s for good; add --yes to do it", output.Plural(erasableRecords(plan.Receipt), "record"))
}

// settleWhiteSpace erases no record that matches only because a file's text was trimmed, unless --expect has confirmed their number.
// The space may be meant: "user=12 " does not select user=120. So the plan falls back to the exact text, and its receipt warns. If the
// exact text matches nothing, the space has probably hidden a secret, and the request is refused.
func (r *transfer) settleWhiteSpace(ctx context.Context, s *recordSearch, trimmed *keys.RecordPlan, f *recordEraseFlags) (*keys.RecordPlan, error) {
	found := trimmed.Findings.Found
	if s.untrimmed == nil || found == 0 || f.expect == found {
		return trimmed, nil
	}
	request := s.RecordRequest
	request.Records = s.untrimmed
	exact, err := request.Plan(ctx, f.wait)
	s.bar.Clear()
	if err != nil {
		return nil, explainRecordError(err)
	}
	if exact.Findings.Found >= found {
		return trimmed, nil
	}
	difference := fmt.Sprintf("--contains-file selects %s without the white space around its text, but %d with it",
		output.Plural(found, "record"), exact.Findings.Found)
	if exact.Findings.Found == 0 || f.strict {
		return nil, command.Usagef("nothing was erased: %s; to erase all, remove the white space or add --expect %d; "+
			"if it belongs to the text, use --contains", difference, found)
	}
	r.Warnf("warning: %s; only the latter are erased, so remove the white space unless it belongs to the text", difference)
	for _, e := range exact.Receipt.Topics {
		hasMore := func(t *keys.RecordTopic) bool { return t.Topic == e.Topic && t.Found > e.Found }
		if slices.ContainsFunc(trimmed.Findings.Topics, hasMore) && !slices.Contains(e.Warnings, keys.DoubtNear) {
			e.Warnings = append(e.Warnings, keys.DoubtNear)
		}
	}
	s.RecordRequest = request
	return exact, nil
}

func erasableRecords(rc *keys.Receipt) (n int) {
	for _, e := range rc.Topics {
		if e.Problem == "" {
			n += e.Found
		}
	}
	return n
}

// repeat takes a step until the receipt has no obstacles. unfinished describes the state if it ends before that.
func (r *transfer) repeat(ctx context.Context, rc *keys.Receipt, unfinished string, step func(context.Context) error) error {
	err := compaction.AwaitCopies(ctx, func(ctx context.Context) ([]compaction.ErasureObstacle, error) {
		err := step(ctx)
		return rc.Obstacles, err
	}, r.ShowWait(nil))
	if err == nil {
		return nil
	}
	if err = command.Unfinished(unfinished, err, rc.Obstacles); command.ExitCode(err) == command.ExitIncomplete {
		return err
	}
	return &command.ExitError{Code: command.ExitIncomplete, Err: &admin.UnfinishedError{Err: err, Advice: unfinished}}
}

func (r *transfer) writeRecordResult(rc *keys.Receipt, accepted bool) error {
	switch n := erasableRecords(rc); {
	case r.JSON:
		return output.WriteJSON(r.Out, rc)
	case rc.Receipt != "":
		return output.Text(r.Out, recordReceiptText(rc))
	case accepted && n > 0:
		return output.Say(r.Out, "consumers no longer get %s; only --wait confirms the removal from every copy", output.Plural(n, "record"))
	case rc.Found == 0 && accepted:
		return output.Say(r.Out, "nothing was found; only --wait confirms that no copy has a record")
	}
	return nil
}

func recordShortfall(rc *keys.Receipt) error {
	var errs []error
	for _, e := range rc.Topics {
		var remedy string
		switch {
		case e.Shortfall() == "":
			continue
		case e.Problem != "":
		case e.ErasedBefore > 0 && e.Found == 0:
			remedy = "; if an earlier run has erased the only such records, verify its receipt, or repeat it with their --offset"
		default:
			remedy = "; kbroker record find with the same selection says what to do"
		}
		errs = append(errs, fmt.Errorf("the erasure is incomplete in %s: %s%s", e.Topic, e.Shortfall(), remedy))
	}
	if len(errs) == 0 {
		return nil
	}
	return &command.ExitError{Code: command.ExitIncomplete, Err: errors.Join(errs...)}
}
