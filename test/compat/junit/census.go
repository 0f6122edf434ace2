package main

import (
	"context"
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

type status struct{ name, meaning string }

// statuses are what the shim's Census says of a method. One that is in several releases counts once, with its first status here.
var statuses = []status{
	{"selected", "methods are run"},
	{"flaky", "methods are left out because Kafka marks them as flaky"},
	{"excluded", "methods are left out of classes that suites.txt lists"},
	{"unlisted", "methods are left out with their class"},
	{"unloadable", "classes cannot be loaded from the installed jars, so their methods are not counted"},
}

// census prints how many of the test methods that need a cluster the suites leave out. Only a run can tell the cases of a method.
func (r *runner) census(ctx context.Context, suites []suite, out io.Writer) error {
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
	return printCensus(lines.String(), out)
}

func printCensus(lines string, out io.Writer) error {
	type method struct{ class, name string }
	best, loaded := map[method]int{}, map[string]bool{}
	for line := range strings.Lines(lines) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		i := slices.IndexFunc(statuses, func(s status) bool { return s.name == f[0] })
		if i < 0 || len(f) != 3 {
			return fmt.Errorf("this is not a test method: %q", line)
		}
		m := method{withoutPackage(f[1]), f[2]} // classes move between releases
		if known, ok := best[m]; !ok || i < known {
			best[m] = i
		}
		loaded[m.class] = loaded[m.class] || m.name != ""
	}
	for i, s := range statuses {
		byClass := map[string]int{}
		for m, found := range best {
			if found == i && (m.name != "" || !loaded[m.class]) {
				byClass[m.class]++
			}
		}
		fmt.Fprintf(out, "%4d %s\n", sum(byClass), s.meaning)
		if s.name == "selected" {
			continue
		}
		for _, class := range lists.SortedKeys(byClass) {
			fmt.Fprintf(out, "%9d %s\n", byClass[class], class)
		}
	}
	return nil
}
