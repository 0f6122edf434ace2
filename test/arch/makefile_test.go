package arch

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// makeVariable returns the words of a variable of the Makefile.
func makeVariable(t *testing.T, name string) []string {
	t.Helper()
	makefile, err := os.ReadFile("../../Makefile")
	require.NoError(t, err)
	joined := strings.ReplaceAll(string(makefile), "\\\n", " ")
	m := regexp.MustCompile(`(?m)^` + name + `\s*:=(.*)$`).FindStringSubmatch(joined)
	require.NotNil(t, m, "the Makefile sets no %s", name)
	return strings.Fields(m[1])
}

// make test excludes some tests from the race run by name, and runs them in a list of packages instead. A test with such a name
// in an unlisted package would never run. A renamed test would leave a stale entry.
func TestWhatTheMakefileNamesIsRun(t *testing.T) {
	dirs := makeVariable(t, "LONG_IN")
	missing, long := map[string]bool{}, map[string]bool{}
	for _, name := range makeVariable(t, "LONG") {
		missing[name], long[name] = true, true
	}
	for _, name := range makeVariable(t, "TWICE") {
		missing[name] = true
	}
	declared := regexp.MustCompile(`(?m)^func Test(\w+)\(`)
	sourceFiles(t, func(file string, content []byte) {
		for _, m := range declared.FindAllSubmatch(content, -1) {
			name := string(m[1])
			delete(missing, name)
			if long[name] {
				require.Contains(t, dirs, "./"+path.Dir(file), "Test%s of %s is in LONG, its package not in LONG_IN", name, file)
			}
		}
	}, "_test.go")
	require.Empty(t, missing, "the Makefile names tests that do not exist")
}
