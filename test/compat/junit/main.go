package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

type options struct {
	match, methods, binary, logs, suites string
	short, leftOut                       bool
	lanes                                int
	caseLimit                            time.Duration
}

func main() {
	if len(os.Args) > 2 && os.Args[1] == insideNamespace {
		exit(execWithLoopback(os.Args[2:]))
	}
	var o options
	flag.StringVar(&o.match, "run", "", "regular expression: only the classes whose name, or whose suite's name, matches")
	flag.StringVar(&o.methods, "methods", "", "regular expression: only the methods whose whole name matches")
	flag.StringVar(&o.suites, "suites", "", "file that takes the place of suites.txt")
	flag.BoolVar(&o.short, "short", false, "only the cases that are marked short")
	flag.BoolVar(&o.leftOut, "left-out", false, "run nothing, and count the methods that the suites leave out")
	flag.StringVar(&o.binary, "kbroker", "", "binary to test (default: built from this tree)")
	flag.StringVar(&o.logs, "logs", "", "directory for the results and the files of failed cases (default: a temporary one, which stays after a failure)")
	flag.IntVar(&o.lanes, "lanes", 2*runtime.NumCPU(), "classes that run at the same time")
	flag.DurationVar(&o.caseLimit, "case-limit", 5*time.Minute, "time after which a case is interrupted")
	flag.Parse()
	exit(run(context.Background(), o, os.Stdout))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "junit:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func run(ctx context.Context, o options, out io.Writer) (err error) {
	suites, err := selectedSuites(o)
	if err != nil {
		return err
	}
	expected, err := readExpectations()
	if err != nil {
		return err
	}
	w, err := kafka.NewWorkspace()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	runWithLogsIn := func(dir string) error {
		o.logs = dir
		r, err := newRunner(w, o)
		if err != nil {
			return err
		}
		if o.leftOut {
			return r.census(ctx, suites, out)
		}
		return runSuites(suites, expected, out, func(s suite) ([]result, error) { return r.run(ctx, s) })
	}
	if o.logs == "" {
		return kit.KeepLogsOfFailure(runWithLogsIn)
	}
	return runWithLogsIn(o.logs)
}

// runSuites goes on after a suite has broken off, and prints failures early, because a whole run is long.
func runSuites(suites []suite, expected expectations, out io.Writer, runSuite func(suite) ([]result, error)) error {
	var all []result
	var errs []error
	for _, s := range suites {
		begin := time.Now()
		results, err := runSuite(s)
		if err != nil {
			errs = append(errs, fmt.Errorf("suite %s: %w", s.name, err))
			fmt.Fprintf(out, "%s is incomplete: %v\n", s.name, err)
		}
		v := judge(results, expected)
		fmt.Fprintf(out, "%s, Apache Kafka %s: %s in %v\n%s", s.name, s.release, v, time.Since(begin).Round(time.Second), v.failures())
		all = append(all, results...)
	}
	verdict := judge(all, expected)
	fmt.Fprint(out, verdict.details())
	if len(verdict.failed) > 0 {
		errs = append(errs, fmt.Errorf("%d cases failed; -run repeats a class", len(verdict.failed)))
	}
	return errors.Join(errs...)
}

func selectedSuites(o options) ([]suite, error) {
	match, err := regexp.Compile(o.match)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	text := []byte(suitesText)
	if o.suites != "" {
		if text, err = os.ReadFile(o.suites); err != nil {
			return nil, err
		}
	}
	suites, err := parseSuites(string(text))
	if err != nil {
		return nil, err
	}
	if suites = selectClasses(suites, match, o.short); len(suites) == 0 {
		return nil, fmt.Errorf("-run: no class or suite in suites.txt matches %q", o.match)
	}
	return suites, nil
}

func newRunner(w *kafka.Workspace, o options) (*runner, error) {
	var err error
	if o.binary == "" && !o.leftOut {
		o.binary, err = w.Broker("")
	} else {
		o.binary, err = filepath.Abs(o.binary)
	}
	if err != nil {
		return nil, err
	}
	if o.logs, err = filepath.Abs(o.logs); err != nil {
		return nil, err
	}
	return &runner{options: o, work: w.Dir(), classPaths: map[string]string{}}, nil
}
