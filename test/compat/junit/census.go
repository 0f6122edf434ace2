package main

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// searchedJars selects the test jars of each release. The other tests of 3.9 are in later releases too, or need ZooKeeper.
var searchedJars = map[string]string{"4.4": `.*-test\.jar`, "4.0": `.*-test\.jar`, "3.9": `kafka-streams.*-test\.jar`}

//go:embed leftout.txt
var leftOutText string

// statuses are what the shim's Census says of a method. One that is in several releases counts once, with its first status here.
var statuses = []string{"selected", "flaky", "excluded", "unlisted", "unloadable"}

// testMethod has no name if its class cannot be loaded.
type testMethod struct{ class, name string }

// census prints how many of the test methods that need a cluster the suites leave out. Only a run can tell the cases of a method.
func (r *runner) census(ctx context.Context, suites []suite, out io.Writer) error {
	reasons, err := parseReasons(leftOutText)
	if err != nil {
		return fmt.Errorf("leftout.txt, %w", err)
	}
	selections := map[string][]string{}
	for _, s := range suites {
		for _, c := range s.classes {
			selections[s.release] = append(selections[s.release], c.selection)
		}
	}
	var lines strings.Builder
	for _, release := range lists.SortedKeys(selections) {
		classPath, err := r.classPath(ctx, release)
		if err != nil {
			return err
		}
		program := []string{"-Dshim.jars=" + searchedJars[release], "-cp", classPath, "shim.Census"}
		cmd := kafka.Command(ctx, "java", slices.Concat(jvmFlags, program, selections[release])...)
		cmd.Stdout, cmd.Stderr = &lines, os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("list the tests of Apache Kafka %s: %w", release, err)
		}
	}
	methods, err := parseCensus(lines.String())
	if err != nil {
		return err
	}
	return printCensus(methods, reasons, out)
}

// parseCensus returns the status of each method.
func parseCensus(lines string) (map[testMethod]string, error) {
	methods := map[testMethod]string{}
	for line := range strings.Lines(lines) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		rank := slices.Index(statuses, f[0])
		if rank < 0 || len(f) != 3 {
			return nil, fmt.Errorf("this is not a test method: %q", line)
		}
		m := testMethod{withoutPackage(f[1]), f[2]} // classes move between releases
		if known, ok := methods[m]; !ok || rank < slices.Index(statuses, known) {
			methods[m] = f[0]
		}
	}
	for m := range methods {
		if m.name != "" { // The class can be loaded in at least one release.
			delete(methods, testMethod{class: m.class})
		}
	}
	return methods, nil
}

// printCensus counts the methods by reason and class. It fails if one is left out without a reason.
func printCensus(methods map[testMethod]string, reasons map[string]string, out io.Writer) error {
	const leftOut, unexplained = "methods are left out. ", "No reason is given."
	selected, counts := 0, map[string]map[string]int{}
	for m, status := range methods {
		var heading string
		switch status {
		case "selected":
			selected++
			continue
		case "unloadable":
			heading = "classes cannot be loaded from the installed jars, so their methods are not counted."
		case "flaky":
			heading = leftOut + "Kafka marks them as flaky, or has disabled them."
		default:
			heading = leftOut + cmp.Or(reasons[m.class+"."+m.name], reasons[m.class], unexplained)
		}
		if counts[heading] == nil {
			counts[heading] = map[string]int{}
		}
		counts[heading][m.class]++
	}
	fmt.Fprintf(out, "%4d methods are run.\n", selected)
	for _, heading := range lists.SortedKeys(counts) {
		fmt.Fprintf(out, "%4d %s\n", sum(counts[heading]), heading)
		for _, class := range lists.SortedKeys(counts[heading]) {
			fmt.Fprintf(out, "%9d %s\n", counts[heading][class], class)
		}
	}
	if classes := counts[leftOut+unexplained]; classes != nil {
		return fmt.Errorf("add these classes to suites.txt or leftout.txt: %s", strings.Join(lists.SortedKeys(classes), ", "))
	}
	return nil
}
