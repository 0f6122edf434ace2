package main

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyListedFailuresAreAccepted(t *testing.T) {
	differences, err := parseReasons("# comment\nA reason\non two lines.\n  A.listed\n  A.fixed\n  A.notRun\n")
	require.NoError(t, err)
	results, err := parseResults("passed\tp.A\tgood#1\t5\t/d1\t\n"+
		"failed\tp.A\tlisted#1\t5\t/d2\twrong\n"+
		"passed\tp.A\tlisted#2\t5\t/d3\t\n"+
		"passed\tp.A\tfixed\t5\t/d4\t\n"+
		"failed\tp.A\tlistedElsewhere\t5\t/d5\twrong\n"+
		"failed\tp.A\tmeter\t5\t/d8\twrong\n"+
		"no cluster\tp.A\tunit\t5\t/d7\t\n"+
		"not runnable\tp.A\tinside\t5\t/d6\tBrokerServer.metrics\n",
		suite{classes: []class{{selection: "p.A#.*"}, {selection: "p.Silent"}}})
	require.NoError(t, err)
	require.Equal(t, verdict{
		passed:      3,
		intended:    map[string]int{"A reason on two lines.": 1},
		notRunnable: map[string]int{"BrokerServer.metrics": 1, "a meter": 1},
		failed: []result{
			{outcome: failed, name: "A.listedElsewhere", dir: "/d5", reason: "wrong"},
			{outcome: failed, name: "Silent", reason: "none of its cases has run"},
		},
		stale: []string{"A.fixed"},
	}, judge(results, expectations{differences, map[string]string{"A.meter": "a meter"}}))

	_, err = parseReasons("A reason.\n\n  A.method\n")
	require.ErrorContains(t, err, "line 3: A.method has no reason")
	_, err = parseResults("passed\tp.A\tcut short", suite{})
	require.ErrorContains(t, err, "not a result")
}

func TestSuitesAreSelected(t *testing.T) {
	suites, err := parseSuites("[one 4.4]\np.A short\np.B#test.*\np.D#test.* short#testOne\n\n[two 3.9 lanes=1]\np.C\n")
	require.NoError(t, err)
	require.Equal(t, []suite{{name: "one", release: "4.4", classes: []class{{"p.A", "p.A"}, {"p.D#testOne", "p.D#testOne"}}}},
		selectClasses(suites, regexp.MustCompile(""), true))
	require.Equal(t, []suite{
		{name: "one", release: "4.4", classes: []class{{"p.B#test.*", ""}}},
		{name: "two", release: "3.9", maxLanes: 1, classes: []class{{"p.C", ""}}},
	}, selectClasses(suites, regexp.MustCompile("B$|two"), false))

	_, err = parseSuites("p.A\n")
	require.ErrorContains(t, err, "line 1")
}

func TestTheListsCanBeRead(t *testing.T) {
	suites, err := parseSuites(suitesText)
	require.NoError(t, err)
	for _, s := range suites {
		require.Contains(t, sourceDirs, s.release)
	}
	_, err = readExpectations()
	require.NoError(t, err)
	_, err = parseReasons(leftOutText)
	require.NoError(t, err)
}

func TestABrokenSuiteFailsTheRunButDoesNotEndIt(t *testing.T) {
	var out strings.Builder
	err := runSuites([]suite{{name: "broken"}, {name: "next"}}, expectations{}, &out, func(s suite) ([]result, error) {
		results := []result{{outcome: passed, name: "A.one"}}
		if s.name == "broken" {
			return results, errors.New("killed")
		}
		return results, nil
	})
	require.ErrorContains(t, err, "suite broken: killed")
	require.Contains(t, out.String(), "\n2 passed, 0 failed")
}
