package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// kind says beside which suites a suite may run. suites.txt explains each.
type kind string

const (
	computing kind = "[computing]"
	waiting   kind = "[waiting]"
	alone     kind = "[alone]"
)

const suitesFile = "test/nightly/suites.txt"

// atOnce is the number of suites that may run at the same time.
const atOnce = 2

// suite is a line of suites.txt.
type suite struct {
	// name has the arguments of make.
	name string
	kind kind
}

func parseSuites(text string) (suites []suite, err error) {
	var heading kind
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			heading = kind(line)
		case !slices.Contains([]kind{computing, waiting, alone}, heading):
			return nil, fmt.Errorf("the suite %q must stand below %s, %s or %s", line, computing, waiting, alone)
		default:
			suites = append(suites, suite{name: line, kind: heading})
		}
	}
	return suites, nil
}

// mayJoin reports whether a suite may start beside those that run.
func (s suite) mayJoin(running []suite) bool {
	excludes := func(other suite) bool {
		return s == other || s.kind == alone || other.kind == alone || (s.kind == computing && other.kind == computing)
	}
	return len(running) < atOnce && !slices.ContainsFunc(running, excludes)
}

func (s suite) target() string { return strings.Fields(s.name)[0] }

func (c checkout) suites() ([]suite, error) {
	text, err := os.ReadFile(filepath.Join(string(c), suitesFile))
	if err != nil {
		return nil, err
	}
	return parseSuites(string(text))
}
