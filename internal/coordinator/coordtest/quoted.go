package coordtest

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// QuotedRecords reads a file with one record per line: Key="..." and, unless it is a tombstone, Value="...".
func QuotedRecords(t testing.TB, path string) (out []coordinator.Record) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		var r coordinator.Record
		n, err := fmt.Sscanf(line, "Key=%q Value=%q", &r.Key, &r.Value)
		require.True(t, err == nil || n == 1 && !strings.Contains(line, " Value="), line)
		out = append(out, r)
	}
	require.NotEmpty(t, out)
	return out
}
