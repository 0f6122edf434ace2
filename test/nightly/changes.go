package main

import (
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"
)

func git(dir string, args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	var complaint strings.Builder
	cmd.Dir, cmd.Stderr = dir, &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, complaint.String())
	}
	return string(out), nil
}

// checkout is the root of a git repository.
type checkout string

func (c checkout) head() (string, error) {
	commit, err := git(string(c), "rev-parse", "--short=8", "HEAD")
	return strings.TrimSpace(commit), err
}

// isCurrent reports whether no commit since a suite's pass can affect it. It says no if git cannot tell, as in a shallow clone.
func (c checkout) isCurrent(s suite, passedOn string) bool {
	if _, err := git(string(c), "merge-base", "--is-ancestor", passedOn, "HEAD"); err != nil {
		return false
	}
	log, err := git(string(c), "-c", "core.quotePath=false", "log", "--no-renames", "--name-only", "--diff-merges=combined",
		"--format=%x00%(trailers:key=Affects,valueonly,unfold,separator=%x20)", passedOn+"..HEAD")
	if err != nil {
		return false
	}
	for commit := range strings.SplitSeq(log, "\x00") {
		trailer, files, _ := strings.Cut(commit, "\n")
		if slices.ContainsFunc(strings.Split(files, "\n"), isProduct) && c.affects(trailer, s) {
			return false
		}
	}
	return true
}

// affects reads a trailer such as "Affects: mirror test-long", which names targets of make. A commit without one affects all suites.
// So does one that names an unknown target, because a mistyped name must not spare its suite.
func (c checkout) affects(trailer string, s suite) bool {
	targets := strings.Fields(strings.ReplaceAll(trailer, ",", " "))
	suites, err := c.suites()
	isUnknown := func(target string) bool {
		return !slices.ContainsFunc(suites, func(listed suite) bool { return listed.target() == target })
	}
	return err != nil || len(targets) == 0 || slices.Contains(targets, s.target()) || slices.ContainsFunc(targets, isUnknown)
}

// isProduct reports whether a file is anything but a page, a test, or a tool that runs or checks those.
func isProduct(file string) bool {
	top, _, _ := strings.Cut(file, "/")
	switch {
	case file == "", strings.HasSuffix(file, ".md"), strings.HasSuffix(file, "_test.go"), strings.Contains(file, "/testdata/"):
		return false
	case strings.HasPrefix(file, "test/kbrokertest/"): // Other programs import it.
		return true
	case top == "docs": // The package there puts the pages into the binary.
		return path.Ext(file) == ".go"
	}
	return !slices.Contains([]string{"test", ".ci", ".github", ".golangci.yml", "Makefile"}, top)
}
