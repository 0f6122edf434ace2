//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	module  = "github.com/kbroker/kbroker"
	apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"
)

// A Go program that was written against the last release still compiles.
func TestExportedGoNamesStillWork(t *testing.T) {
	run := func(dir string, args ...string) string {
		cmd := kafka.Command(t.Context(), "go", append([]string{"run", apidiff, "-m"}, args...)...)
		var errs strings.Builder
		// The release was built with -trimpath, so its packages are in the build cache.
		cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOFLAGS=-trimpath"), &errs
		out, err := cmd.Output()
		require.NoError(t, err, errs.String())
		return string(out)
	}
	released := filepath.Join(t.TempDir(), "api")
	run(filepath.Dir(second.binary), "-w", released, module)
	changes := slices.DeleteFunc(slices.Collect(strings.Lines(run("../..", "-incompatible", released, module))), isNoBreak)
	require.Empty(t, changes)
}

// isNoBreak reports whether a line of apidiff concerns nothing that another module can rely on.
func isNoBreak(line string) bool {
	if strings.HasPrefix(line, "- ./test/") {
		return !strings.HasPrefix(line, "- ./test/kbrokertest") // the other packages are this project's own test harness
	}
	return strings.HasPrefix(line, "- ./protocol/private.KeysEnd: value changed") // it rises with each new message by definition
}
