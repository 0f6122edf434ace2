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

// previewedMatches is how many keys of each topic an erasure shows before it is confirmed.
const previewedMatches = 20

// eraseFlags holds the flags of key erase.
type eraseFlags struct {
	searchFlags
	reference         string
	expect            int
	yes, wait, strict bool
}

func keyErase(o command.Options) *cobra.Command {
	var f eraseFlags
	c := &cobra.Command{
		Use: "erase {TOPIC | --topics REGEX} [KEY...]", Short: "Delete keys, and remove their values from every copy",
		Long: "Search as kbroker key find does, write a tombstone for each match in a compacted topic, and compact the topics.\n" +
			"--wait returns when no copy that the cluster controls has a value. It prints one receipt, without keys or values, which\n" +
			"also goes to the audit log. It has no time limit unless --timeout is given.\n\n" +
			selectHelp + "\n\n" +
			"Nothing is erased, and the exit code is 2, if a similar key would keep its value, keys cannot be decoded, they have another\n" +
			"form than the one asked for, or unusually many match. With one TOPIC and whole keys that are found, the first two only warn.\n" +
			"The exit code is 4 if a topic cannot be searched, nothing shows that the key would have been seen there, one of --topics has\n" +
			"matches but no compaction, a copy is not accounted for, or a key was written again.\n\n" +
			"It needs READ, WRITE and ALTER on the topics, and --wait needs DESCRIBE on the cluster.\n" +
			"For topics without compaction, see kbroker record erase.",
		Example: "  kbroker key erase customers alice --yes --wait\n  kbroker key erase customers --file keys.txt --yes --wait --json\n" +
			"  kbroker key erase orders --value-field customer_id=1004 --reference DSR-812 --yes --wait --json",
	}
	r := newTransfer(o, c)
	f.register(r, c)
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "erase the keys; without it, the command only shows them")
	c.Flags().BoolVar(&f.wait, "wait", false, "return when no copy has a value, and print a receipt")
	c.Flags().StringVar(&f.reference, "reference", "", "a `text` for the receipt and the audit log, such as a case number")
	c.Flags().BoolVar(&f.strict, "strict", false, "erase nothing if there is any warning, such as a similar key, or a record that mentions the id elsewhere")
	c.Flags().IntVar(&f.expect, "expect", 0, "erase only if this `number` of keys match; needed if they are unusually many")
	c.RunE = func(c *cobra.Command, a []string) error { return r.eraseKeys(c.Context(), &f, a) }
	return c
}

func (r *transfer) eraseKeys(ctx context.Context, f *eraseFlags, args []string) error {
	if r.Given("expect") && f.expect < 1 {
		return command.Usagef("--expect must be at least 1")
	}
	request := keys.Request{Reference: f.reference, Expect: f.expect, Caution: keys.Lenient}
	if f.strict {
		request.Caution = keys.Strict
	}
	s, err := r.openSearch(ctx, &f.searchFlags, args, request)
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	plan, err := s.Plan(ctx, f.wait)
	s.bar.Clear()
	if errors.Is(err, keys.ErrUnsearched) && !errors.As(err, new(*admin.Refusal)) {
		return &command.ExitError{Code: command.ExitIncomplete, Err: err}
	} else if err != nil {
		return command.Explain(err)
	}
	if refusal := r.reviewPlan(s, plan, f.yes); refusal != nil {
		preview := r.Out
		if r.JSON || f.yes { // The output is meant to be kept as a receipt, so it must have no keys.
			preview = r.Err
		}
		return cmp.Or(writeMatches(preview, plan.Findings, previewedMatches), refusal)
	}
	rc := plan.Receipt
	if err := s.Begin(ctx, plan); err != nil {
		return command.Explain(err)
	}
	if f.wait {
		err = r.awaitErasure(ctx, s, rc)
	} else {
		err = s.Compact(ctx, rc)
	}
	if errors.Is(err, context.Canceled) {
		r.Warnf("interrupted: the tombstones are written, but values may remain; run the command again to finish")
	}
	return r.concludeErase(s, rc, command.Unfinished("the tombstones are written, but values may remain", err, rc.Obstacles))
}

// reviewPlan returns nil if the erasure may begin.
func (r *transfer) reviewPlan(s *keySearch, plan *keys.Plan, confirmed bool) error {
	err, rc := s.Check(plan), plan.Receipt
	for _, f := range plan.Findings.Topics {
		r.showTally(f.Topic, f.Tally, !confirmed || err != nil)
	}
	switch {
	case errors.As(err, new(*keys.DoubtError)):
		return &command.ExitError{Code: command.ExitUsage,
			Err: errors.New("nothing was erased, because the receipt could mislead:" + s.selected.explainDoubts(plan.Findings))}
	case err != nil:
		return refuseCount(err, rc.Found)
	}
	r.warnOfKeylessRecords(plan.Findings)
	if len(rc.NotFound) > 0 && plan.Findings.Complete {
		r.Warnf("no partition has a record of %s; unless that is expected, check the spelling", s.selected.name(rc.NotFound))
	}
	if confirmed {
		r.warnOfDoubts(plan.Findings)
		return nil
	}
	r.showDoubts(s.selected, plan.Findings)
	erasable := 0
	for _, e := range rc.Topics {
		if hindrance := e.Hindrance(); hindrance != "" {
			r.Warnf("%s: %s", e.Topic, hindrance)
		} else {
			erasable += e.Found - e.KeysKept
		}
	}
	if lacksCompaction(rc) {
		r.Warnf(recordEraseHint)
	}
	return command.Usagef("this would erase %s for good, with %s; add --yes to do it", output.Plural(erasable, "key"), tombstonesOf(rc))
}

func refuseCount(err error, found int) error {
	if found == 0 {
		return command.Usagef("%v", err)
	}
	return command.Usagef("%v; if all of them are to go, confirm their number with --expect %d", err, found)
}

func (r *transfer) awaitErasure(ctx context.Context, s *keySearch, rc *keys.Receipt) error {
	defer s.bar.Clear()
	var sum compaction.Run
	show := r.ShowWait(&sum)
	return s.Await(ctx, rc, func(obstacles []compaction.ErasureObstacle) {
		sum = rc.Compaction()
		s.bar.Clear()
		show(obstacles)
	})
}

// concludeErase writes the result. failure is that of the wait.
func (r *transfer) concludeErase(s *keySearch, rc *keys.Receipt, failure error) error {
	err := cmp.Or(failure, shortfallOf(s.selected, rc))
	rc.NotFound, rc.WrittenAgain = s.selected.renumber(rc.NotFound), s.selected.renumber(rc.WrittenAgain)
	switch {
	case r.JSON:
		return cmp.Or(output.WriteJSON(r.Out, rc), err)
	case rc.Receipt != "":
		return cmp.Or(output.Text(r.Out, receiptText(rc, s.Selector.Query().InValue)), err)
	case failure != nil:
		return failure
	}
	return cmp.Or(output.Say(r.Out, "%s", unconfirmedErasure(rc)), err)
}

// unconfirmedErasure is the result without --wait. For several topics its command names none, and so describes all.
func unconfirmedErasure(rc *keys.Receipt) string {
	describe := "kbroker compaction describe"
	if len(rc.Topics) == 1 {
		describe += " " + rc.Topics[0].Topic
	}
	return fmt.Sprintf("wrote %s and requested compaction; only --wait confirms that the values are gone, and `%s --erasure` shows what is in the way",
		tombstonesOf(rc), describe)
}

const recordEraseHint = "kbroker record erase removes records from topics that are not compacted"

func lacksCompaction(rc *keys.Receipt) bool {
	return slices.ContainsFunc(rc.Topics, func(e *keys.TopicErasure) bool { return e.Retention != nil })
}

func shortfallOf(s *selection, rc *keys.Receipt) error {
	var errs []error
	for _, e := range rc.Topics {
		if shortfall := e.Shortfall(); shortfall != "" {
			errs = append(errs, fmt.Errorf("the erasure is incomplete in %s: %s", e.Topic, shortfall))
		}
	}
	if slices.ContainsFunc(rc.Topics, func(e *keys.TopicErasure) bool { return e.Unknown != "" }) {
		errs = append(errs, errors.New("kbroker key find with the same selection shows what the keys look like, and what to do"))
	}
	if lacksCompaction(rc) {
		errs = append(errs, errors.New(recordEraseHint))
	}
	if len(rc.WrittenAgain) > 0 {
		errs = append(errs, fmt.Errorf("the old values are gone, but a producer or another erasure has written a new record of %s; "+
			"repeat the command when that has stopped", s.name(rc.WrittenAgain)))
	}
	if len(errs) == 0 {
		return nil
	}
	return &command.ExitError{Code: command.ExitIncomplete, Err: errors.Join(errs...)}
}
