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
		"--format=%x00%H %(trailers:key=Affects,valueonly,unfold,separator=%x20)", passedOn+"..HEAD")
	if err != nil {
		return false
	}
	var explained []string
	for entry := range strings.SplitSeq(log, "\x00") {
		lines := strings.Split(entry, "\n")
		commit, trailer, _ := strings.Cut(lines[0], " ")
		files := slices.DeleteFunc(lines[1:], func(file string) bool { return !isProduct(file) })
		if len(files) > 0 && c.affects(commit, trailer, s) {
			return false
		}
		explained = append(explained, files...)
	}
	// A merge that takes a file from its older side changes the product, although the log names no such file.
	changed, err := git(string(c), "-c", "core.quotePath=false", "diff", "--no-renames", "--name-only", passedOn, "HEAD")
	isUnexplained := func(file string) bool { return isProduct(file) && !slices.Contains(explained, file) }
	return err == nil && !slices.ContainsFunc(strings.Split(changed, "\n"), isUnexplained)
}

// affects reads a trailer such as "Affects: mirror test-long", which names targets of make. A commit without one affects all suites.
// So does one that names a target which was not listed then, because a mistyped name must not spare its suite.
func (c checkout) affects(commit, trailer string, s suite) bool {
	targets := strings.Fields(strings.ReplaceAll(trailer, ",", " "))
	list, err := git(string(c), "show", commit+":"+suitesFile)
	if err != nil {
		return true
	}
	suites, err := parseSuites(list)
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
