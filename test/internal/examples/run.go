package examples

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Run runs the examples in the directory source against the module in the directory root. Those differ if source is a release.
func Run(t *testing.T, source, root string) {
	module := t.TempDir()
	copyExamples(t, os.DirFS(source), module)
	run := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = module
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	root, err := filepath.Abs(root)
	require.NoError(t, err)
	run("mod", "init", "example.com/other")
	run("work", "init", ".", root) // Unlike a replace directive, a workspace shares the compiled packages with this checkout.
	results := run("test", "-vet=off", "-run", "^Example", "./...")
	t.Log(results)
	require.Contains(t, results, "example.com/other/partition")
	require.NotContains(t, results, "no tests to run", "an example runs only if it states its output")
}

// IsPublic reports whether other modules may rely on the package in a directory.
func IsPublic(dir string) bool {
	top, _, _ := strings.Cut(dir, "/")
	return dir == "test/kbrokertest" || (top != "internal" && top != "cmd" && top != "test")
}

func copyExamples(t *testing.T, source fs.FS, module string) {
	for _, pattern := range []string{"*/example*_test.go", "*/*/example*_test.go"} {
		files, err := fs.Glob(source, pattern)
		require.NoError(t, err)
		for _, file := range files {
			if !IsPublic(path.Dir(file)) {
				continue
			}
			text, err := fs.ReadFile(source, file)
			require.NoError(t, err)
			require.NoError(t, os.MkdirAll(filepath.Join(module, path.Dir(file)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(module, file), text, 0o644))
		}
	}
}
