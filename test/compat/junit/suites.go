package main

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

//go:embed suites.txt
var suitesText string

// suite is a list of test classes that share one JVM.
type suite struct {
	name, release string
	// maxLanes limits the classes that run at the same time. It is 0 if -lanes alone decides.
	maxLanes int
	classes  []class
}

type class struct {
	// selection is the name of the class, or that name, "#" and a regular expression for its methods.
	selection string
	// short is the selection that CI runs, in the same form, or empty.
	short string
}

func (c class) name() string {
	name, _, _ := strings.Cut(c.selection, "#")
	return name
}

var (
	suiteLine = regexp.MustCompile(`^\[([a-z0-9-]+) (\d\.\d)(?: lanes=([1-9]))?\]$`)
	classLine = regexp.MustCompile(`^([\w.$]+(?:#\S+)?)( short(?:#\S+)?)?$`)
)

// parseSuites reads the format of suites.txt.
func parseSuites(text string) ([]suite, error) {
	var suites []suite
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if m := suiteLine.FindStringSubmatch(line); m != nil {
			lanes, _ := strconv.Atoi(m[3]) // a digit, or empty
			suites = append(suites, suite{name: m[1], release: m[2], maxLanes: lanes})
			continue
		}
		m := classLine.FindStringSubmatch(line)
		if m == nil || len(suites) == 0 {
			return nil, fmt.Errorf("suites.txt, line %d: want [SUITE RELEASE], and below it CLASS, CLASS short or CLASS short#REGEX", i+1)
		}
		s := &suites[len(suites)-1]
		c := class{selection: m[1]}
		if methods, marked := strings.CutPrefix(m[2], " short"); marked && methods == "" {
			c.short = c.selection
		} else if marked {
			c.short = c.name() + methods
		}
		s.classes = append(s.classes, c)
	}
	return suites, nil
}

// selectClasses keeps the classes that match or whose suite does, and leaves out the suites that become empty.
func selectClasses(suites []suite, match *regexp.Regexp, onlyShort bool) []suite {
	var kept []suite
	for _, s := range suites {
		s.classes = slices.DeleteFunc(slices.Clone(s.classes), func(c class) bool {
			return onlyShort && c.short == "" || !match.MatchString(c.name()) && !match.MatchString(s.name)
		})
		if onlyShort {
			for i, c := range s.classes {
				s.classes[i].selection = c.short
			}
		}
		if len(s.classes) > 0 {
			kept = append(kept, s)
		}
	}
	return kept
}
