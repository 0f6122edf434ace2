package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// checkout has suites that take as long as their names say. One with any other name fails.
type checkout struct {
	path, commit string
	ran          []string
	out          strings.Builder
}

func withCheckout(t *testing.T, test func(*testing.T, *checkout)) {
	synctest.Test(t, func(t *testing.T) { test(t, &checkout{path: filepath.Join(t.TempDir(), "results"), commit: "first"}) })
}

func (c *checkout) make(ctx context.Context, suite string) error {
	c.ran = append(c.ran, suite)
	if suite == "commits" {
		c.commit = "another"
		return nil
	}
	takes, err := time.ParseDuration(suite)
	select {
	case <-time.After(takes):
		return err
	case <-ctx.Done():
		return errors.New("killed")
	}
}

func (c *checkout) runForAnHour(t *testing.T, suites, want string) error {
	t.Helper()
	c.ran = nil
	c.out.Reset()
	r := runner{path: c.path, out: &c.out, commit: func() (string, error) { return c.commit, nil }, make: c.make}
	err := r.run(t.Context(), strings.Fields(suites), time.Hour)
	require.Equal(t, want, strings.Join(c.ran, " "))
	return err
}

func TestShortRunsAddUp(t *testing.T) {
	withCheckout(t, func(t *testing.T, c *checkout) {
		const suites = "90m 40m 30m 10m"
		for _, want := range []string{"90m", "40m 30m", "30m 10m", ""} {
			require.NoError(t, c.runForAnHour(t, suites, want))
		}
		require.Contains(t, c.out.String(), "3 of 4 suites have passed on first")
		require.Contains(t, c.out.String(), "90m  has never passed, needs at least FOR=76m")

		c.commit = "second"
		require.NoError(t, c.runForAnHour(t, suites, "40m 10m"))
		require.Contains(t, c.out.String(), "30m  last passed on first")
		c.commit = "third"
		require.NoError(t, c.runForAnHour(t, suites, "30m 10m"))
	})
}

func TestAFailedSuiteStaysOwedAndLetsTheOthersRun(t *testing.T) {
	withCheckout(t, func(t *testing.T, c *checkout) {
		require.ErrorContains(t, c.runForAnHour(t, "broken 1m", "broken 1m"), "make broken has failed")
		require.Contains(t, c.out.String(), "broken  has never passed, FAILED on first")
		require.Error(t, c.runForAnHour(t, "broken 1m 2m", "2m broken"))
	})
}

func TestAResultDoesNotCountIfTheCheckoutChanged(t *testing.T) {
	withCheckout(t, func(t *testing.T, c *checkout) {
		require.ErrorContains(t, c.runForAnHour(t, "commits 1m", "commits"), "does not count")
		require.NoFileExists(t, c.path)
	})
}

func TestSuitesDoNotInheritTheSelection(t *testing.T) {
	environment := []string{"PATH=/bin", "RUN=chaos", "CLIENTS=kcat", "MAKEFLAGS= -- CLIENTS=kcat"}
	require.Equal(t, []string{"PATH=/bin"}, withoutMakeVariables(environment, " -- CLIENTS=kcat"))
}

func TestEverySuiteIsATarget(t *testing.T) {
	var rules string
	for _, name := range []string{"../../Makefile", "../compat/compat.mk"} {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		rules += string(text)
	}
	for _, suite := range selectSuites(regexp.MustCompile("")) {
		require.True(t, strings.Contains(rules, "\n"+strings.Fields(suite)[0]+":"), suite)
	}
}

func TestTheResultsThatASuiteRecordsAreNoChange(t *testing.T) {
	t.Chdir(t.TempDir())
	const script = `git init -q && mkdir -p test/compat/matrix && touch test/compat/matrix/results.md main.go && git add . &&
		git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm first`
	require.NoError(t, exec.Command("sh", "-c", script).Run())
	require.NoError(t, os.WriteFile("test/compat/matrix/results.md", []byte("new"), 0o644))
	_, err := cleanCommit()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("main.go", []byte("new"), 0o644))
	_, err = cleanCommit()
	require.ErrorContains(t, err, "main.go")
}
