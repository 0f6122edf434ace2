package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBinaryHasEveryPageForUsers(t *testing.T) {
	files, err := filepath.Glob("../../docs/*/*.md")
	require.NoError(t, err)
	for _, file := range append(files, "../../docs/README.md", "../../docs/glossary.md") {
		if strings.Contains(file, "internals") {
			continue
		}
		want, err := os.ReadFile(file)
		require.NoError(t, err)
		code, out, errOut := runCommand(t, "docs", file)
		require.Zero(t, code, errOut)
		require.Equal(t, strings.TrimSpace(string(want)), strings.TrimSpace(out), file)
	}
}

func TestTheManualAnswersWhatPeopleType(t *testing.T) {
	for words, want := range map[string]string{
		"tables":                       "# A topic as a table",
		"operate/recovery#a-lost-disk": "# A lost disk",
		"docs/upgrading.md":            "## Feature levels",
		"Local: Message timed out":     "kbroker docs start/mistakes#",
		"message too large":            "kbroker docs start/mistakes#",

		"org.apache.kafka.common.errors.RecordTooLargeException:": "kbroker docs start/mistakes#",
	} {
		_, out, _ := runCommand(t, "docs", words)
		require.Contains(t, out, want, words)
	}
}

// Scripts and runbooks name pages, with their folder or without. The list has each name for which release 0.9.0 printed a page.
func TestEveryPageOfAReleaseStillAnswers(t *testing.T) {
	names, err := os.ReadFile("testdata/released-pages.txt")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for name := range strings.FieldsSeq(string(names)) {
		code, out, errOut := runCommand(t, "docs", name)
		require.Zero(t, code, errOut)
		require.Regexp(t, `^#+ `, out, "%s prints search results or a choice instead of its page", name)
	}
}
