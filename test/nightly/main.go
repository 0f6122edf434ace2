// Command nightly runs the slow suites that have not passed since the last change to the product, for a limited time. It writes their
// results to results.md, so several short runs add up to one whole. Run it in the module's root:
//
//	go run ./test/nightly -for 60m -run 'chaos|upgrade'
//
//	suites.go    the list, and which suites may run at the same time
//	results.go   the table of results
//	changes.go   which commits make a suite owed again
//	runner.go    what runs next
//	make.go      one run of one suite
//
// Only the exit code 0 of a whole suite counts as a pass. A suite that cannot judge says "inconclusive", which is never one.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

func main() {
	r := runner{project: checkout("."), resultsFile: "test/nightly/results.md", selection: regexp.MustCompile(""), out: os.Stdout}
	flag.TextVar(r.selection, "run", r.selection, "take the suites that match this `regexp`")
	budget := flag.Duration("for", time.Hour, "how long to run; 0 only prints what is owed")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := r.run(ctx, *budget)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "nightly:", err)
		os.Exit(1)
	}
}
