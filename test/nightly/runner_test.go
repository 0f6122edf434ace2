package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// fakeProject has suites that take as long as their names say. One with any other name fails, unless it is fixed.
type fakeProject struct {
	list, commit, resultsFile string
	fixed                     bool
	// commitMeanwhile is the commit that is made while a suite runs, if any.
	commitMeanwhile string
	out             strings.Builder

	mu    sync.Mutex
	began time.Time
	// ran has each suite that was started, with the minutes until then if there were any.
	ran []string
}

func withProject(t *testing.T, list string, test func(*testing.T, *fakeProject)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, &fakeProject{list: strings.ReplaceAll(list, " ", "\n"), commit: "c1", resultsFile: filepath.Join(t.TempDir(), "results.md")})
	})
}

func (p *fakeProject) suites() ([]suite, error)                { return parseSuites(p.list) }
func (p *fakeProject) head() (string, error)                   { return p.commit, nil }
func (p *fakeProject) isCurrent(_ suite, passedOn string) bool { return passedOn == p.commit }

func (p *fakeProject) make(ctx context.Context, s suite, _ string) error {
	p.mu.Lock()
	p.ran = append(p.ran, s.name+"@"+strings.TrimSuffix(time.Since(p.began).String(), "0s"))
	p.mu.Unlock()
	if p.commitMeanwhile != "" {
		p.commit = p.commitMeanwhile
	}
	takes, err := time.ParseDuration(s.name)
	if p.fixed {
		err = nil
	}
	select {
	case <-time.After(takes):
		return err
	case <-ctx.Done():
		return nil // A suite may end well when it is asked to stop.
	}
}

func (p *fakeProject) runFor(t *testing.T, budget time.Duration, want string) error {
	t.Helper()
	p.ran, p.began = nil, time.Now()
	p.out.Reset()
	r := runner{project: p, resultsFile: p.resultsFile, selection: regexp.MustCompile(""), out: &p.out}
	err := r.run(t.Context(), budget)
	require.ElementsMatch(t, strings.Fields(want), p.ran)
	return err
}

func (p *fakeProject) table(t *testing.T) string {
	text, err := os.ReadFile(p.resultsFile)
	require.NoError(t, err)
	return strings.TrimPrefix(string(text), resultsHeading)
}

func TestShortRunsAddUp(t *testing.T) {
	withProject(t, "[alone] 90m 40m 30m 10m", func(t *testing.T, p *fakeProject) {
		for _, want := range []string{"90m@", "40m@ 30m@40m", "30m@ 10m@30m", ""} {
			require.NoError(t, p.runFor(t, time.Hour, want))
		}
		require.Contains(t, p.out.String(), "3 of 4 suites have passed since the last change that can affect them, and 1 are owed")
		require.Equal(t, "| `10m` | c1 | 2000-01-01 | 10 |  |\n| `30m` | c1 | 2000-01-01 | 30 |  |\n| `40m` | c1 | 2000-01-01 | 40 |  |\n"+
			"| `90m` |  |  |  | The last run was stopped after 60 minutes. |\n", p.table(t))

		time.Sleep(24 * time.Hour)
		p.commit = "c2"
		require.NoError(t, p.runFor(t, time.Hour, "40m@ 10m@40m"))
		require.Contains(t, p.out.String(), "30m  It last passed on c1 (2000-01-01), in 30 minutes.")
		p.commit = "c3"
		require.NoError(t, p.runFor(t, time.Hour, "30m@ 10m@30m"))
	})
}

func TestOnlyTwoSuitesThatSuitEachOtherRunAtOnce(t *testing.T) {
	withProject(t, "[computing] 10m 11m [waiting] 3m 4m 20m 2m [alone] 5m 6m", func(t *testing.T, p *fakeProject) {
		require.NoError(t, p.runFor(t, time.Hour, "10m@ 3m@ 4m@3m 20m@7m 11m@10m 2m@21m 5m@27m 6m@32m"))
	})
}

func TestAFailedSuiteStaysOwedAndLetsTheOthersRun(t *testing.T) {
	withProject(t, "[alone] broken 1m", func(t *testing.T, p *fakeProject) {
		require.ErrorContains(t, p.runFor(t, time.Hour, "broken@ 1m@"), "make broken has not passed")
		require.Contains(t, p.out.String(), "broken  It has never passed. The last run did not pass, on c1.")
		p.list += "\n2m"
		require.Error(t, p.runFor(t, time.Hour, "2m@ broken@2m"))
		p.fixed = true
		require.NoError(t, p.runFor(t, time.Hour, "broken@"))
		require.NotContains(t, p.table(t), "did not pass")
	})
}

func TestACommitDuringASuiteRepeatsAPassButNoFailure(t *testing.T) {
	for suite, want := range map[string]string{"1m": "1m@ 1m@1m", "broken": "broken@"} {
		withProject(t, "[alone] "+suite, func(t *testing.T, p *fakeProject) {
			p.commitMeanwhile = "c2"
			require.Equal(t, suite == "broken", p.runFor(t, time.Hour, want) != nil)
		})
	}
}

func TestAFailureCountsMoreThanAnEarlierPassAndALaterStop(t *testing.T) {
	withProject(t, "[alone] 30m", func(t *testing.T, p *fakeProject) {
		const row = "| `30m` | c1 | 1999-12-31 | 5 | The last run did not pass, on c1. |\n"
		require.NoError(t, os.WriteFile(p.resultsFile, []byte(row), 0o644))
		require.NoError(t, p.runFor(t, 10*time.Minute, "30m@"))
		require.Equal(t, row, p.table(t))
	})
}

func TestASuiteThatCannotRunIsNeitherOwedNorPassed(t *testing.T) {
	withProject(t, "[waiting] offline 1m", func(t *testing.T, p *fakeProject) {
		const rows = "| `offline` | | | | Cannot run here: it needs the internet. |\r\n| `removed` | c1 | 1999-12-31 | 5 | |\r\n"
		require.NoError(t, os.WriteFile(p.resultsFile, []byte(rows), 0o644))
		require.NoError(t, p.runFor(t, time.Hour, "1m@"))
		require.Contains(t, p.out.String(), "1 of 2 suites have passed since the last change that can affect them, and 0 are owed")
		require.Contains(t, p.out.String(), "offline  It has never passed. Cannot run here: it needs the internet.")
		require.Equal(t, "| `1m` | c1 | 2000-01-01 | 1 |  |\n| `offline` |  |  |  | Cannot run here: it needs the internet. |\n", p.table(t))
	})
}

func TestADamagedTableIsNotOverwritten(t *testing.T) {
	withProject(t, "[waiting] 1m", func(t *testing.T, p *fakeProject) {
		const row = "| `1m` | c1 | 1999-12-31 | 1 | |\n"
		for _, rows := range []string{"| `1m` | c1 |\n", row + row, strings.Replace(row, "c1", "main", 1)} {
			require.NoError(t, os.WriteFile(p.resultsFile, []byte(rows), 0o644))
			require.ErrorContains(t, p.runFor(t, time.Hour, ""), "correct or delete the row")
		}
	})
}

func TestAFailureInOtherWordsStillCounts(t *testing.T) {
	require.True(t, result{commit: "c1", remark: "It failed once."}.hasFailed())
}

func TestNoTimeRunsAndWritesNothing(t *testing.T) {
	withProject(t, "[waiting] 1m", func(t *testing.T, p *fakeProject) {
		require.NoError(t, p.runFor(t, 0, ""))
		require.Contains(t, p.out.String(), "1 are owed")
		require.NoFileExists(t, p.resultsFile)
	})
}

func TestEverySuiteIsATargetAndEveryResultHasASuite(t *testing.T) {
	var rules string
	for _, name := range []string{"../../Makefile", "../compat/compat.mk"} {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		rules += string(text)
	}
	suites, err := checkout("../..").suites()
	require.NoError(t, err)
	all, err := readResults("results.md")
	require.NoError(t, err)
	for _, s := range suites {
		require.True(t, strings.Contains(rules, "\n"+s.target()+":"), s.name)
	}
	for name := range all {
		require.True(t, slices.ContainsFunc(suites, func(s suite) bool { return s.name == name }), "delete the result of %s, which is no suite", name)
	}
}
