//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	module  = "github.com/kbroker/kbroker"
	apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"
)

// goRun runs a Go program in a directory and returns its output.
func goRun(t *testing.T, dir string, args ...string) string {
	cmd := kafka.Command(t.Context(), "go", append([]string{"run"}, args...)...)
	var errs strings.Builder
	cmd.Dir, cmd.Stderr = dir, &errs
	// The build cache has the packages of a release with -trimpath, and those of this checkout with the flags of the test.
	if isRelease := filepath.IsAbs(dir); isRelease {
		cmd.Env = append(os.Environ(), "GOFLAGS=-trimpath "+os.Getenv("GOFLAGS"))
	}
	out, err := cmd.Output()
	require.NoError(t, err, errs.String())
	return string(out)
}

// A Go program that was written against a release still compiles.
func TestExportedGoNamesStillWork(t *testing.T) {
	today := filepath.Join(t.TempDir(), "api")
	goRun(t, "../..", apidiff, "-m", "-w", today, module)
	forEachRelease(t, func(t *testing.T, r *release) {
		report := goRun(t, ".", apidiff, "-m", "-incompatible", exportedNames(t, r), today)
		changes := slices.DeleteFunc(slices.Collect(strings.Lines(report)), isNoBreak)
		if r == first {
			changes = withoutKnownChanges(t, changes)
		}
		require.Empty(t, changes)
	})
}

// exportedNames returns the file in which apidiff has described a release. It is cached, because apidiff compiles the whole release.
func exportedNames(t *testing.T, r *release) string {
	name := strings.Join([]string{filepath.Base(apidiff), runtime.Version(), r.commit}, "-")
	dir, err := kafka.Installed(name, func(dir string) error {
		goRun(t, filepath.Dir(r.binary), apidiff, "-m", "-w", filepath.Join(dir, "api"), module)
		return nil
	})
	require.NoError(t, err)
	return filepath.Join(dir, "api")
}

// withoutKnownChanges drops the changes that 10da8db made to the names of 38909b0 and that cannot be undone.
func withoutKnownChanges(t *testing.T, changes []string) []string {
	list, err := os.ReadFile("testdata/first-release-changes.txt")
	require.NoError(t, err)
	for name := range strings.Lines(string(list)) {
		name = strings.TrimSpace(name)
		if name == "" || name[0] == '#' {
			continue
		}
		prefix, isPattern := strings.CutSuffix("- ./"+name, "*")
		if !isPattern {
			prefix += ":"
		}
		before := len(changes)
		changes = slices.DeleteFunc(changes, func(line string) bool { return strings.HasPrefix(line, prefix) })
		assert.Less(t, len(changes), before, "%s has not changed: remove it from the list", name)
	}
	return changes
}

var (
	changedType = regexp.MustCompile(`: changed from (.*) to (.*)\n?$`)
	// aliases maps types that have moved to another package to the aliases that they left behind, which apidiff does not follow.
	// testdata/program uses their fields.
	aliases = strings.NewReplacer(
		module+"/cleaner/coord.Limits", "Limits", module+"/cleaner/coord.Progress", "Progress",
		module+"/internal/base/model.PartitionID", "Key", module+"/internal/base/model.Marker", "Marker",
	)
	internalPackage = regexp.MustCompile(regexp.QuoteMeta(module) + `/internal/[\w/]+\.`)
)

// isNoBreak reports whether a line of apidiff concerns nothing that another module can rely on.
func isNoBreak(line string) bool {
	// apidiff has one form for a name, and another for a whole package.
	for _, tests := range []string{"- ./test/", "- package " + module + "/test/"} {
		if strings.HasPrefix(line, tests) {
			return !strings.HasPrefix(line, tests+"kbrokertest") // the other packages are this project's own test harness
		}
	}
	// No other module can import a package under internal/, so a type may move between those.
	for _, normalized := range []string{internalPackage.ReplaceAllString(line, "internal."), aliases.Replace(line)} {
		if m := changedType.FindStringSubmatch(normalized); m != nil && m[1] == m[2] {
			return true
		}
	}
	if strings.HasPrefix(line, "- ./cleaner/coord.Coarsen: removed") { // No example or page has shown it, and the changelog names it.
		return true
	}
	return strings.HasPrefix(line, "- ./protocol/private.KeysEnd: value changed") // it rises with each new message by definition
}

func TestOnlyPackagesOfTheTestHarnessMayBeRemoved(t *testing.T) {
	for name, want := range map[string]bool{"test/rig": true, "test/kbrokertest": false, "cleaner/coord": false} {
		require.Equal(t, want, isNoBreak("- package "+module+"/"+name+": removed\n"), name)
	}
}

// The names that were restored also behave as they did.
func TestProgramOfTheFirstReleasePrintsTheSame(t *testing.T) {
	first.install(t)
	program, err := filepath.Abs("testdata/program/main.go")
	require.NoError(t, err)
	require.Equal(t, goRun(t, filepath.Dir(first.binary), program), goRun(t, ".", program))
}
