package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

// publicPackages returns the directories of the packages that another module may import.
func publicPackages(t *testing.T) (dirs []string) {
	notPublic := regexp.MustCompile(`^(internal|cmd|test)/`)
	for _, p := range listPackages(t) {
		dir := strings.TrimPrefix(p.ImportPath, modulePath)
		if !notPublic.MatchString(dir) || dir == "test/kbrokertest" {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func exampleFiles(t *testing.T, dir string) []string {
	files, err := filepath.Glob(filepath.Join("../..", dir, "example*_test.go"))
	require.NoError(t, err)
	return files
}

// test/upgrade compares the exported names of the same packages with those of the releases.
func TestManualPromisesExactlyThePublicPackages(t *testing.T) {
	page, err := os.ReadFile("../../docs/ARCHITECTURE.md")
	require.NoError(t, err)
	assert.Contains(t, string(page), "The packages in this table are public, and their exported names are stable. No other package is")
	var promised []string
	for _, row := range regexp.MustCompile(`(?m)^\|([^|]*)\|.*\| (Yes|No) \|$`).FindAllStringSubmatch(string(page), -1) {
		promised = append(promised, strings.Fields(strings.NewReplacer("`", "", ",", "").Replace(row[1]))...)
	}
	assert.ElementsMatch(t, publicPackages(t), promised)
}

func TestPublicPackagesSayWhomTheyAreFor(t *testing.T) {
	for _, dir := range publicPackages(t) {
		doc, err := os.ReadFile(filepath.Join("../..", dir, "doc.go"))
		require.NoError(t, err)
		if strings.Contains(string(doc), "is meant for other programs") {
			assert.NotEmpty(t, exampleFiles(t, dir), "%s needs an example_test.go", dir)
		}
	}
}

// Inside this module an example could use a package under internal/, or a helper of the other tests. A reader who copies it cannot.
func TestExamplesRunInAnotherModule(t *testing.T) {
	long.Test(t)
	module := t.TempDir()
	for _, dir := range publicPackages(t) {
		for _, file := range exampleFiles(t, dir) {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			require.NoError(t, os.MkdirAll(filepath.Join(module, dir), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(module, dir, filepath.Base(file)), source, 0o644))
		}
	}
	run := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = module
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	run("mod", "init", "example.com/other")
	run("work", "init", ".", root) // Unlike a replace directive, a workspace shares the compiled packages with this checkout.
	results := run("test", "-vet=off", "-run", "^Example", "./...")
	require.Contains(t, results, "example.com/other/partition")
	require.NotContains(t, results, "no tests to run", "an example runs only if it states its output")
}
