package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"
)

const (
	// patience is how long one run of a test may take before it counts as hung.
	patience = 5 * time.Minute
	// enoughFailures ends the runs of a test. More would only repeat the finding.
	enoughFailures = 3
)

// test is one test function and how its runs went.
type test struct {
	pkg, dir, binary, name string
	short                  bool

	// started counts the runs that have begun, runs those that came to their end.
	started, runs, failures int
	spent                   time.Duration
}

// once runs t in a process of its own, because each process pauses at other sites.
func (t *test) once(ctx context.Context) ([]byte, error) {
	cmd := exec.CommandContext(ctx, t.binary, "-test.run", "^"+t.name+"$", "-test.timeout", patience.String(),
		fmt.Sprint("-test.short=", t.short))
	cmd.Dir, cmd.WaitDelay = t.dir, time.Second
	// A paused goroutine occupies a processor for a while. The others need spare ones to overtake it.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=4")
	return cmd.CombinedOutput()
}

// used estimates the time that t's runs take together, those under way included.
func (t *test) used() time.Duration {
	if t.runs == 0 {
		return patience * time.Duration(t.started)
	}
	return t.spent / time.Duration(t.runs) * time.Duration(t.started)
}

// repeat runs each test o.count times or until o.duration has passed, and prints each failure. The test that has had the least time
// goes next. Each test runs at least once, however long that takes, so that the verdict does not depend on the speed of the machine.
func repeat(ctx context.Context, tests []*test, o options, w io.Writer) {
	deadline := time.Now().Add(o.duration)
	var mu sync.Mutex // guards the tests' counts and w
	next := func() *test {
		mu.Lock()
		defer mu.Unlock()
		most := o.count
		if !time.Now().Before(deadline) {
			most = 1
		}
		tests = slices.DeleteFunc(tests, func(t *test) bool { return t.failures >= enoughFailures || t.started >= most })
		if len(tests) == 0 || ctx.Err() != nil {
			return nil
		}
		t := slices.MinFunc(tests, func(a, b *test) int { return cmp.Compare(a.used(), b.used()) })
		t.started++
		return t
	}
	tests = slices.Clone(tests)
	var workers sync.WaitGroup
	for range max(1, o.parallel) {
		workers.Go(func() {
			for t := next(); t != nil; t = next() {
				begin := time.Now()
				out, err := t.once(ctx)
				if ctx.Err() != nil {
					return // the run was cut short, which says nothing about the test
				}
				mu.Lock()
				t.runs++
				t.spent += time.Since(begin)
				if err != nil {
					t.failures++
					fmt.Fprintf(w, "=== %s %s failed in run %d: %v\n%s\n", t.pkg, t.name, t.runs, err, out)
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
}

// summarize prints the tests that failed or never came to an end. It returns an error if there are any.
func summarize(tests []*test, w io.Writer) error {
	var runs, failed, unfinished int
	for _, t := range tests {
		runs += t.runs
		switch {
		case t.failures > 0:
			failed++
			fmt.Fprintf(w, "FAIL %s %s: %d of %d runs\n", t.pkg, t.name, t.failures, t.runs)
		case t.runs == 0:
			unfinished++
			fmt.Fprintf(w, "NOT RUN %s %s\n", t.pkg, t.name)
		}
	}
	fmt.Fprintf(w, "%d runs of %d tests\n", runs, len(tests))
	if failed > 0 {
		return fmt.Errorf("%d of %d tests failed", failed, len(tests))
	}
	if unfinished > 0 {
		return fmt.Errorf("the run was interrupted before %d of %d tests had ended", unfinished, len(tests))
	}
	return nil
}
