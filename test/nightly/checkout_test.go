package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func newCheckout(t *testing.T) checkout {
	c := checkout(t.TempDir())
	_, err := git(string(c), "init", "--quiet")
	require.NoError(t, err)
	commitFile(t, c, "test/nightly/suites.txt", "[waiting]\nmirror\nchaos SEEDS=2\n", "List the suites")
	return c
}

func commitFile(t *testing.T, c checkout, file, content, message string) (commit string) {
	path := filepath.Join(string(c), file)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
	_, err := git(string(c), "add", file)
	require.NoError(t, err)
	runGit(t, c, "commit", "-m", message)
	commit, err = c.head()
	require.NoError(t, err)
	return commit
}

func runGit(t *testing.T, c checkout, args ...string) {
	author := []string{"-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"}
	_, err := git(string(c), append(author, args...)...)
	require.NoError(t, err)
}

func TestOnlyAChangeToTheProductMakesASuiteOwed(t *testing.T) {
	c, chaos := newCheckout(t), suite{name: "chaos SEEDS=2"}
	for _, change := range []struct {
		file, trailer string
		owed          bool
	}{
		{"README.md", "", false},
		{"docs/deploy/zones.svg", "", false},
		{"partition/append_test.go", "", false},
		{"partition/testdata/stories/roll.txt", "", false},
		{"test/chaos/actions.go", "", false},
		{"test/nightly/results.md", "", false},
		{"Makefile", "", false},
		{"partition/append.go", "", true},
		{"go.mod", "", true},
		{"docs/doc.go", "", true},
		{"test/kbrokertest/broker.go", "", true},
		{"internal/release/chart/values.yaml", "", true},
		{"internal/mirror/a.go", "Affects: mirror", false},
		{"internal/mirror/b.go", "Affects: mirror, chaos", true},
		{"internal/mirror/c.go", "Affects: mirror\nAffects: chaos", true},
		{"internal/mirror/d.go", "Affects: mirror caos", true},
	} {
		passedOn, err := c.head()
		require.NoError(t, err)
		commitFile(t, c, change.file, "new", "Change a file\n\n"+change.trailer)
		commitFile(t, c, "CHANGELOG.md", change.file, "Describe the change")
		require.Equal(t, change.owed, !c.isCurrent(chaos, passedOn), change)
	}
	require.False(t, c.isCurrent(chaos, "0123abcd"), "an unknown commit proves nothing")
}

func TestRemovingASuiteMakesNoOtherOwed(t *testing.T) {
	c := newCheckout(t)
	passedOn := commitFile(t, c, "README.md", "", "Begin")
	commitFile(t, c, "internal/mirror/a.go", "new", "Change a file\n\nAffects: mirror")
	commitFile(t, c, suitesFile, "[waiting]\nchaos\n", "Remove a suite")
	require.True(t, c.isCurrent(suite{name: "chaos"}, passedOn))
}

func TestAMergeThatUndoesAChangeMakesSuitesOwed(t *testing.T) {
	c := newCheckout(t)
	broken := commitFile(t, c, "partition/append.go", "broken", "Add a fault")
	passedOn := commitFile(t, c, "partition/append.go", "repaired", "Repair it")
	runGit(t, c, "checkout", "--quiet", "--detach", broken)
	commitFile(t, c, "README.md", "new", "Change a page")
	runGit(t, c, "merge", "--strategy=ours", "-m", "Merge", passedOn)
	require.False(t, c.isCurrent(suite{name: "mirror"}, passedOn))
}

func TestASuiteThatSkipsItselfAsInconclusiveHasNotPassed(t *testing.T) {
	c := newCheckout(t)
	commit := commitFile(t, c, "Makefile", "race:\n\t@echo inconclusive: there is no C compiler\n", "Add a suite")
	require.ErrorContains(t, c.make(t.Context(), suite{name: "race"}, commit), "there is no C compiler")
}

func TestASuiteRunsOnTheCommitAndLeavesItsOutput(t *testing.T) {
	t.Setenv("RUN", "mirror")
	c := newCheckout(t)
	commitFile(t, c, "recorded", "old\n", "Record a result")
	commit := commitFile(t, c, "Makefile", "mirror:\n\t@echo new >recorded; echo selected: $(RUN).; exit $(CODE)\n", "Add a suite")
	require.NoError(t, os.WriteFile(filepath.Join(string(c), "Makefile"), []byte("not committed"), 0o644))

	require.NoError(t, c.make(t.Context(), suite{name: "mirror CODE=0", kind: computing}, commit))
	patch, err := os.ReadFile(filepath.Join(string(c), "bin/nightly/mirror_CODE=0.patch"))
	require.NoError(t, err)
	require.Contains(t, string(patch), "-old\n+new\n")

	err = c.make(t.Context(), suite{name: "mirror CODE=1"}, commit)
	require.ErrorContains(t, err, "selected: .")
	require.ErrorContains(t, err, "bin/nightly/mirror_CODE=1.failed.log")
}

func TestTheOutputOfAFailureOutlastsTheNextRun(t *testing.T) {
	c := newCheckout(t)
	broken := commitFile(t, c, "Makefile", "race:\n\t@echo the cause; yes 'ok  \tpackage' | head -100; exit 1\n", "Add a suite")
	require.ErrorContains(t, c.make(t.Context(), suite{name: "race"}, broken), "the cause")

	repaired := commitFile(t, c, "Makefile", "race:\n\t@true\n", "Repair it")
	require.NoError(t, c.make(t.Context(), suite{name: "race"}, repaired))
	output, err := os.ReadFile(filepath.Join(string(c), "bin/nightly/race.failed.log"))
	require.NoError(t, err)
	require.Contains(t, string(output), "the cause")
}

func TestSuitesDoNotInheritTheSelection(t *testing.T) {
	environment := []string{"PATH=/bin", "RUN=chaos", "PKGS=./config", "ZONES=1", "MAKEFLAGS= -- ZONES=1"}
	require.Equal(t, []string{"PATH=/bin"}, withoutMakeVariables(environment, " -- ZONES=1"))
	require.Equal(t, "-mod=mod -race", withoutTestSelection("-short -mod=mod -run=A --test.skip=B -race"))
}
