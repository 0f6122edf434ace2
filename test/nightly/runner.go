package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"text/tabwriter"
	"time"
)

// project is what the runner needs of a checkout.
type project interface {
	suites() ([]suite, error)
	head() (string, error)
	isCurrent(s suite, passedOn string) bool
	make(ctx context.Context, s suite, commit string) error
}

// runner runs the suites that are owed, and stores each result at once. It reads the project again before each start, so a fix that
// is committed meanwhile is tested too.
type runner struct {
	project     project
	resultsFile string
	selection   *regexp.Regexp
	out         io.Writer

	running []suite
	// triedOn has the commit of each suite's last start, or the latest one at the time of its failure.
	triedOn map[suite]string
}

// outcome is the end of one run of a suite.
type outcome struct {
	suite   suite
	commit  string
	minutes int
	stopped bool
	err     error
}

// run fails if the last run of a suite has failed. Running out of time is no failure.
func (r *runner) run(ctx context.Context, budget time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, budget)
	defer cancel()
	r.triedOn = map[suite]string{}
	ended := make(chan outcome)
	var failures []outcome
	err := r.startWhatFits(limited, ended)
	for len(r.running) > 0 {
		o := <-ended
		r.running = slices.DeleteFunc(r.running, func(s suite) bool { return s == o.suite })
		if !o.stopped {
			failures = slices.DeleteFunc(failures, func(earlier outcome) bool { return earlier.suite == o.suite })
			failures = append(failures, o)
		}
		err = errors.Join(err, r.record(o), r.awaitFix(o))
		if err == nil {
			err = r.startWhatFits(limited, ended)
		}
	}
	if err == nil {
		err = r.printOwed()
	}
	for _, o := range failures {
		if o.err != nil {
			err = errors.Join(err, fmt.Errorf("make %s has not passed", o.suite.name))
		}
	}
	return errors.Join(err, ctx.Err())
}

// awaitFix keeps a suite that has failed from running again for a commit that was made before the failure was known.
func (r *runner) awaitFix(o outcome) (err error) {
	if o.err != nil {
		r.triedOn[o.suite], err = r.project.head()
	}
	return err
}

func (r *runner) read() ([]suite, results, error) {
	suites, err := r.project.suites()
	if err != nil {
		return nil, nil, err
	}
	all, err := readResults(r.resultsFile)
	return suites, all, err
}

// selected returns the suites that the user has asked for.
func (r *runner) selected() ([]suite, results, error) {
	suites, all, err := r.read()
	suites = slices.DeleteFunc(suites, func(s suite) bool { return !r.selection.MatchString(s.name) })
	if err == nil && len(suites) == 0 {
		err = fmt.Errorf("no suite matches %q; test/nightly/suites.txt lists them", r.selection)
	}
	return suites, all, err
}

// owed returns the suites without a current pass, with the oldest pass first. Those that have failed come last, or one broken suite
// would use up every run.
func (r *runner) owed(suites []suite, all results) []suite {
	var owed, failed []suite
	for _, s := range suites {
		switch last := all[s.name]; {
		case last.cannotRun():
		case last.hasFailed():
			failed = append(failed, s)
		case last.commit == "" || !r.project.isCurrent(s, last.commit):
			owed = append(owed, s)
		}
	}
	slices.SortStableFunc(owed, func(a, b suite) int { return cmp.Compare(all[a.name].date, all[b.name].date) })
	return append(owed, failed...)
}

func (r *runner) startWhatFits(ctx context.Context, ended chan<- outcome) error {
	suites, all, err := r.selected()
	if err != nil || ctx.Err() != nil {
		return err
	}
	commit, err := r.project.head()
	if err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	for _, s := range r.owed(suites, all) {
		fits := time.Duration(all[s.name].expectedMinutes())*time.Minute <= time.Until(deadline)
		if fits && r.triedOn[s] != commit && s.mayJoin(r.running) {
			r.running, r.triedOn[s] = append(r.running, s), commit
			fmt.Fprintf(r.out, "%s began on %s: make %s\n", time.Now().Format(time.TimeOnly), commit, s.name)
			go func() { ended <- r.try(ctx, s, commit) }()
		}
	}
	return nil
}

func (r *runner) try(ctx context.Context, s suite, commit string) outcome {
	began := time.Now()
	err := r.project.make(ctx, s, commit)
	return outcome{suite: s, commit: commit, minutes: int(math.Ceil(time.Since(began).Minutes())), stopped: ctx.Err() != nil, err: err}
}

func (r *runner) record(o outcome) error {
	suites, all, err := r.read()
	if err != nil {
		return err
	}
	row, verdict, details := all[o.suite.name], "passed", ""
	switch {
	case o.stopped:
		verdict = "was stopped"
		if !row.hasFailed() { // Only a pass ends a failure.
			row.remark = fmt.Sprintf(stopped, o.minutes)
		}
	case o.err != nil:
		verdict, details = "DID NOT PASS", fmt.Sprintln(o.err)
		row.remark = fmt.Sprintf(notPassed, o.commit)
	default:
		row = result{commit: o.commit, date: time.Now().UTC().Format(time.DateOnly), minutes: o.minutes}
	}
	fmt.Fprintf(r.out, "%s %s after %d minutes: make %s\n%s", time.Now().Format(time.TimeOnly), verdict, o.minutes, o.suite.name, details)
	all[o.suite.name] = row
	return all.write(r.resultsFile, suites)
}

func (r *runner) printOwed() error {
	suites, all, err := r.selected()
	if err != nil {
		return err
	}
	owed := r.owed(suites, all)
	impossible := slices.DeleteFunc(slices.Clone(suites), func(s suite) bool { return !all[s.name].cannotRun() })
	fmt.Fprintf(r.out, "\n%d of %d suites have passed since the last change that can affect them, and %d are owed. The results are in %s.\n",
		len(suites)-len(owed)-len(impossible), len(suites), len(owed), r.resultsFile)
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	for _, s := range slices.Concat(owed, impossible) {
		fmt.Fprintf(table, "  %s\t%s\n", s.name, all[s.name])
	}
	return table.Flush()
}
