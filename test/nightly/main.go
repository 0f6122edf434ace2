// Command nightly runs the slow suites that have gone longest without passing, for a limited time. It remembers the results outside
// the checkout, so several short runs add up to one whole. Run it in the module's root:
//
//	go run ./test/nightly -for 60m -run 'chaos|upgrade'
package main

import (
	"context"
	_ "embed"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

//go:embed suites.txt
var suiteList string

func main() {
	selection := regexp.MustCompile("")
	flag.TextVar(selection, "run", selection, "take the suites that match this `regexp`")
	budget := flag.Duration("for", time.Hour, "how long to run; 0 only prints what is owed")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := nightly(ctx, selection, *budget)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "nightly:", err)
		os.Exit(1)
	}
}

func nightly(ctx context.Context, selection *regexp.Regexp, budget time.Duration) error {
	suites := selectSuites(selection)
	if len(suites) == 0 {
		return fmt.Errorf("no suite matches %q; test/nightly/suites.txt lists them", selection)
	}
	path, err := kafka.CacheDir("nightly.json")
	if err != nil {
		return err
	}
	r := runner{path: path, out: os.Stdout, commit: cleanCommit, make: runMake}
	return r.run(ctx, suites, budget)
}

func selectSuites(selection *regexp.Regexp) (suites []string) {
	for line := range strings.Lines(suiteList) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") && selection.MatchString(line) {
			suites = append(suites, line)
		}
	}
	return suites
}

// cleanCommit fails if the checkout has changes, because a result would then say nothing about its commit. The files in which
// make compat records its results do not count, or a client with a new case could never pass.
func cleanCommit() (string, error) {
	changes, err := exec.Command("git", "status", "--porcelain", "--", ".",
		":!test/compat/matrix/results.yaml", ":!docs/reference/compatibility.md", ":!test/compat/matrix/results.md").CombinedOutput()
	if err != nil || len(changes) > 0 {
		return "", fmt.Errorf("results are kept by commit, so this needs a git checkout without changes; commit or stash them:\n%s", changes)
	}
	commit, err := exec.Command("git", "rev-parse", "HEAD").Output()
	return strings.TrimSpace(string(commit)), err
}

func runMake(ctx context.Context, suite string) error {
	day := strconv.FormatInt(time.Now().Unix()/(24*60*60), 10)
	cmd := kafka.Command(ctx, "make", strings.Fields(os.Expand(suite, func(string) string { return day }))...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Env = withoutMakeVariables(os.Environ(), os.Getenv("MAKEFLAGS"))
	return cmd.Run()
}

// withoutMakeVariables removes what the outer make has exported. Otherwise RUN=chaos would also select tests within the suite, and a
// suite that ran none would count as passed.
func withoutMakeVariables(environment []string, makeFlags string) (kept []string) {
	for _, entry := range environment {
		name, _, _ := strings.Cut(entry, "=")
		switch name {
		case "MAKEFLAGS", "MAKEOVERRIDES", "FOR", "RUN", "SHORT":
		default:
			if !strings.Contains(" "+makeFlags, " "+name+"=") {
				kept = append(kept, entry)
			}
		}
	}
	return kept
}
