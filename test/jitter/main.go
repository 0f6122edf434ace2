// Command jitter finds tests and code that work only in the usual order of goroutines. It compiles copies of the sources that
// pause at random wherever goroutines meet, and repeats each test. The checkout is not changed. Run it in the module's root:
//
//	go run ./test/jitter -for 2m -run Observer ./internal/controller/quorum
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"time"
)

type options struct {
	packages []string
	run      string
	skip     *regexp.Regexp
	short    bool
	duration time.Duration
	count    int
	parallel int
}

func main() {
	o := options{skip: regexp.MustCompile("^$")}
	flag.StringVar(&o.run, "run", ".", "run the tests that match this `regexp`")
	flag.TextVar(o.skip, "skip", o.skip, "leave out the tests that match this `regexp`")
	flag.BoolVar(&o.short, "short", false, "leave out the long tests, as go test -short does")
	flag.DurationVar(&o.duration, "for", time.Minute, "how long to repeat the tests, once they are compiled; each runs at least once")
	flag.IntVar(&o.count, "count", 300, "how often to run each test at most")
	flag.IntVar(&o.parallel, "parallel", 6*runtime.NumCPU(), "how many tests run at once; they mostly pause")
	flag.Parse()
	o.packages = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := jitter(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "jitter:", err)
		os.Exit(1)
	}
}

func jitter(ctx context.Context, o options, w io.Writer) error {
	dir, err := os.MkdirTemp("", "jitter")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	tests, err := compile(ctx, dir, o)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("no test of the packages %q matches: check them, -run and -skip", o.packages)
	}
	fmt.Fprintf(w, "repeating %d tests for %v, and each at least once\n", len(tests), o.duration)
	repeat(ctx, tests, o, w)
	return summarize(tests, w)
}
