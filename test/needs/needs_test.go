package needs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASkippedTestIsListed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "skipped")
	t.Setenv(logVariable, file)
	var ran []string
	for name, program := range map[string]string{"present": os.Args[0], "missing": "no-such-program"} {
		t.Run(name, func(t *testing.T) {
			Programs(t, program)
			ran = append(ran, name)
		})
	}
	require.Equal(t, []string{"present"}, ran)
	listed, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "inconclusive: TestASkippedTestIsListed/missing was skipped: it needs the program no-such-program\n", string(listed))
}
