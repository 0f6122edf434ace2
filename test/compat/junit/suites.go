package main

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

//go:embed suites.txt
var suitesText string

// suite is a list of test classes that share one JVM.
type suite struct {
	name, release string
	// serial is set if the classes cannot run at the same time.
	serial  bool
	classes []class
}

type class struct {
	// selection is the name of the class, or that name, "#" and a regular expression for its methods.
	selection string
	short     bool
}

func (c class) name() string {
	name, _, _ := strings.Cut(c.selection, "#")
	return name
}

var (
	suiteLine = regexp.MustCompile(`^\[([a-z0-9-]+) (\d\.\d)( serial)?\]$`)
	classLine = regexp.MustCompile(`^([\w.$]+(?:#\S+)?)( short)?$`)
)

// parseSuites reads the format of suites.txt.
func parseSuites(text string) ([]suite, error) {
	var suites []suite
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if m := suiteLine.FindStringSubmatch(line); m != nil {
			suites = append(suites, suite{name: m[1], release: m[2], serial: m[3] != ""})
			continue
		}
		m := classLine.FindStringSubmatch(line)
		if m == nil || len(suites) == 0 {
			return nil, fmt.Errorf("suites.txt, line %d: want [SUITE RELEASE], and below it CLASS or CLASS short", i+1)
		}
		s := &suites[len(suites)-1]
		s.classes = append(s.classes, class{selection: m[1], short: m[2] != ""})
	}
	return suites, nil
}

// selectClasses keeps the classes that match or whose suite does, and leaves out the suites that become empty.
func selectClasses(suites []suite, match *regexp.Regexp, onlyShort bool) []suite {
	var kept []suite
	for _, s := range suites {
		s.classes = slices.DeleteFunc(slices.Clone(s.classes), func(c class) bool {
			return onlyShort && !c.short || !match.MatchString(c.name()) && !match.MatchString(s.name)
		})
		if len(s.classes) > 0 {
			kept = append(kept, s)
		}
	}
	return kept
}
