package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func glob(t *testing.T, pattern ...string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(pattern...))
	require.NoError(t, err)
	require.NotEmpty(t, files, pattern)
	return files
}

// Open fails a test that leaves out a block, so it is enough that some test opens each page that has one.
func TestEveryPageWithCommandsIsOpenedByATest(t *testing.T) {
	var tests strings.Builder
	for _, file := range glob(t, moduleRoot(t), "test", "*", "*_test.go") {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		tests.Write(text)
	}
	pages := []string{"../README.md"}
	for _, part := range []string{"start", "understand", "migrate", "deploy", "operate"} {
		for _, file := range glob(t, moduleRoot(t), "docs", part, "*.md") {
			pages = append(pages, part+"/"+filepath.Base(file))
		}
	}
	for _, name := range pages {
		if !regexp.MustCompile(`\bOpen\([\w.]+, "` + regexp.QuoteMeta(name) + `"\)`).MatchString(tests.String()) {
			assert.Empty(t, read(t, name).leftOut(), "no test opens %s, which has command blocks", name)
		}
	}
}

func TestBlocksThatCannotRunStillExist(t *testing.T) {
	for start := range cannotRun {
		begins := func(b *block) bool { return !b.listing && b.lines[0] == start.line }
		assert.True(t, slices.ContainsFunc(read(t, start.page).blocks, begins), "%s has no block that begins with %q", start.page, start.line)
	}
}
