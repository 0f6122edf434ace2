package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	// shownLines is how much of the output of a failed suite is printed.
	shownLines = 30
	// stopGrace is the time in which a suite that is stopped can end its nodes and remove their files.
	stopGrace = 30 * time.Second
)

var selectsTests = regexp.MustCompile(`^--?(test\.)?(short|run|skip|list)(=|$)`)

// make runs a suite in a clone of its own. So the result is that of the commit whatever happens in the checkout meanwhile, and two
// suites do not overwrite each other's binaries. The output stays in bin/nightly, with a patch of what the suite has recorded.
func (c checkout) make(ctx context.Context, s suite, commit string) error {
	kept := filepath.Join(string(c), "bin", "nightly", strings.NewReplacer(" ", "_", "$", "", "{", "", "}", "").Replace(s.name))
	if err := errors.Join(os.MkdirAll(filepath.Dir(kept), 0o755), os.RemoveAll(kept+".patch")); err != nil {
		return err
	}
	clone, err := c.clone(commit)
	defer os.RemoveAll(clone)
	if err != nil {
		return err
	}
	log, err := os.Create(kept + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := makeCommand(ctx, s)
	cmd.Dir, cmd.Stdout, cmd.Stderr = clone, log, log
	failure := cmd.Run()
	if failure == nil {
		failure = checkConclusive(log.Name())
	}
	if failure != nil && ctx.Err() == nil { // The suite may run again at once, which must not overwrite what explains this failure.
		failed := kept + ".failed.log"
		failure = errors.Join(fmt.Errorf("%s\n%w; the whole output is in %s", endOf(log.Name()), failure, failed), os.Rename(log.Name(), failed))
	}
	patch, err := git(clone, "diff")
	if patch != "" {
		err = os.WriteFile(kept+".patch", []byte(patch), 0o644)
	}
	return errors.Join(failure, err)
}

// checkConclusive fails if a suite has said "inconclusive:". A test that lacks something on this machine, such as root or a C compiler,
// skips itself with that word. That lets a developer run the others, but it is no pass of the whole.
func checkConclusive(file string) error {
	output, err := os.ReadFile(file)
	for line := range strings.Lines(string(output)) {
		if strings.Contains(line, "inconclusive:") {
			return errors.New(strings.TrimSpace(line))
		}
	}
	return err
}

func (c checkout) clone(commit string) (dir string, err error) {
	dir, err = os.MkdirTemp("", "kbroker-nightly-")
	if err != nil {
		return "", err
	}
	if err := os.Chmod(dir, 0o755); err != nil { // Some suites run programs as another user.
		return dir, err
	}
	if _, err := git(string(c), "clone", "--quiet", "--no-checkout", ".", dir); err != nil {
		return dir, err
	}
	_, err = git(dir, "checkout", "--quiet", "--detach", commit)
	return dir, err
}

func makeCommand(ctx context.Context, s suite) *exec.Cmd {
	day := strconv.FormatInt(time.Now().Unix()/(24*60*60), 10)
	words := append([]string{"make"}, strings.Fields(os.Expand(s.name, func(string) string { return day }))...)
	if s.kind == computing { // The nodes of the other suite must not miss their deadlines.
		words = append([]string{"nice", "-n", "10"}, words...)
	}
	cmd := kafka.Command(ctx, words[0], words[1:]...)
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopGrace
	// With -trimpath, all clones share what is compiled. With -count=1, they do not share the results of tests.
	goFlags := "GOFLAGS=-trimpath " + withoutTestSelection(os.Getenv("GOFLAGS")) + " -count=1"
	cmd.Env = append(withoutMakeVariables(os.Environ(), os.Getenv("MAKEFLAGS")), goFlags)
	return cmd
}

// withoutTestSelection removes the flags with which go test would run only a part of a suite.
func withoutTestSelection(goFlags string) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(goFlags), selectsTests.MatchString), " ")
}

// withoutMakeVariables removes what the outer make has exported, and what makes a suite smaller. Otherwise RUN=chaos would also select
// tests within the suite, and a suite that ran none would count as passed.
func withoutMakeVariables(environment []string, makeFlags string) (kept []string) {
	for _, entry := range environment {
		name, _, _ := strings.Cut(entry, "=")
		switch name {
		case "MAKEFLAGS", "MAKEOVERRIDES", "ACTIONS", "AGAIN", "BINARY", "CLIENTS", "CUTS", "FOR", "KBROKER", "MAX", "METHODS", "PERCENT",
			"PKGS", "RUN", "SCENARIO", "SCRIPTS", "SEED", "SEEDS", "SHORT", "SOFTWARE", "TOPICS":
		default:
			if !strings.Contains(" "+makeFlags, " "+name+"=") {
				kept = append(kept, entry)
			}
		}
	}
	return kept
}

// endOf returns the last lines of a suite's output, without those of the packages that have passed.
func endOf(file string) string {
	text, _ := os.ReadFile(file) // The failure is reported with or without it.
	lines := slices.DeleteFunc(strings.Split(strings.TrimSpace(string(text)), "\n"), func(line string) bool {
		return strings.HasPrefix(line, "ok  \t")
	})
	return strings.Join(lines[max(0, len(lines)-shownLines):], "\n")
}
