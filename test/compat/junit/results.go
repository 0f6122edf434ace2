package main

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"
)

//go:embed differences.txt
var differencesText string

//go:embed notrunnable.txt
var notRunnableText string

// These are the outcomes that the shim's Recorder writes.
const (
	passed      = "passed"
	failed      = "failed"
	skipped     = "skipped"
	notRunnable = "not runnable"
	// noCluster is a case that has passed without a kbroker process. It says nothing about kbroker and is not counted.
	noCluster = "no cluster"
)

// result is the outcome of one case.
type result struct {
	outcome string
	// name is the class without its package, a dot, the method, and "#" with the number of the invocation if it has several.
	name string
	// dir has the files of a case that has not passed.
	dir, reason string
}

// parseResults reads the lines that the shim has written for a suite, and adds a failure for each class without one.
func parseResults(text string, s suite) ([]result, error) {
	var results []result
	seen := map[string]bool{}
	for line := range strings.Lines(text) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 6 || !slices.Contains([]string{passed, failed, skipped, notRunnable, noCluster}, f[0]) {
			return nil, fmt.Errorf("this is not a result: %q", line)
		}
		seen[f[1]] = true
		results = append(results, result{outcome: f[0], name: withoutPackage(f[1]) + "." + f[2], dir: f[4], reason: f[5]})
	}
	for _, c := range s.classes {
		if !seen[c.name()] {
			results = append(results, result{outcome: failed, name: withoutPackage(c.name()), reason: "none of its cases has run"})
		}
	}
	return results, nil
}

func withoutPackage(class string) string { return class[strings.LastIndex(class, ".")+1:] }

// expectations has the methods that are known to fail, each with its reason.
type expectations struct {
	differences, notRunnable map[string]string
}

func readExpectations() (e expectations, err error) {
	if e.differences, err = parseReasons(differencesText); err != nil {
		return e, fmt.Errorf("differences.txt, %w", err)
	}
	if e.notRunnable, err = parseReasons(notRunnableText); err != nil {
		return e, fmt.Errorf("notrunnable.txt, %w", err)
	}
	return e, nil
}

// parseReasons reads the format of differences.txt, notrunnable.txt and leftout.txt, and returns the reason for each method.
func parseReasons(text string) (map[string]string, error) {
	reasons, reason := map[string]string{}, ""
	for i, line := range strings.Split(text, "\n") {
		switch method := strings.TrimSpace(line); {
		case method == "" || line[0] == '#':
			reason = ""
		case line[0] != ' ':
			reason = strings.TrimSpace(reason + " " + method)
		case reason == "":
			return nil, fmt.Errorf("line %d: %s has no reason above it", i+1, method)
		default:
			reasons[method] = reason
		}
	}
	return reasons, nil
}

// verdict sorts results.
type verdict struct {
	passed, skipped int
	// intended counts the listed failures by their reason, and notRunnable the cases by what they need.
	intended, notRunnable map[string]int
	failed                []result
	// stale has the listed methods that have run and not failed.
	stale []string
}

func judge(results []result, expected expectations) verdict {
	v := verdict{intended: map[string]int{}, notRunnable: map[string]int{}}
	hasFailed := map[string]bool{}
	for _, r := range results {
		method, _, _ := strings.Cut(r.name, "#")
		reason, need := expected.differences[method], expected.notRunnable[method]
		if reason != "" || need != "" {
			hasFailed[method] = hasFailed[method] || r.outcome == failed
		}
		switch {
		case r.outcome == passed:
			v.passed++
		case r.outcome == noCluster:
		case r.outcome == skipped:
			v.skipped++
		case r.outcome == notRunnable:
			v.notRunnable[r.reason]++
		case need != "":
			v.notRunnable[need]++
		case reason != "":
			v.intended[reason]++
		default:
			v.failed = append(v.failed, r)
		}
	}
	maps.DeleteFunc(hasFailed, func(_ string, failed bool) bool { return failed })
	v.stale = slices.Sorted(maps.Keys(hasFailed))
	return v
}

func sum(counts map[string]int) (n int) {
	for _, count := range counts {
		n += count
	}
	return n
}

func (v verdict) String() string {
	return fmt.Sprintf("%d passed, %d failed, %d differ by intention, %d not runnable, %d skipped by the tests themselves",
		v.passed, len(v.failed), sum(v.intended), sum(v.notRunnable), v.skipped)
}

// details explains every case that has not passed, and ends with the totals.
func (v verdict) details() string {
	var b strings.Builder
	for _, need := range slices.Sorted(maps.Keys(v.notRunnable)) {
		fmt.Fprintf(&b, "%4d not runnable: they need %s\n", v.notRunnable[need], need)
	}
	for _, reason := range slices.Sorted(maps.Keys(v.intended)) {
		fmt.Fprintf(&b, "%4d differ: %s\n", v.intended[reason], reason)
	}
	for _, method := range v.stale {
		fmt.Fprintf(&b, "%s is listed as failing but has not failed\n", method)
	}
	return b.String() + v.failures() + v.String() + "\n"
}

func (v verdict) failures() string {
	var b strings.Builder
	for _, r := range v.failed {
		fmt.Fprintf(&b, "FAILED %s: %.500s\n       %s\n", r.name, r.reason, r.dir)
	}
	return b.String()
}
