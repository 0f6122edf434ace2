package kafkatools

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestTranscripts replays the files that testdata/README.md describes.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		t.Run(filepath.Base(file), func(t *testing.T) {
			onStage(t, func(s *stage) {
				lines := append(strings.Split(string(content), "\n"), "")
				for i, line := range lines {
					if directive, ok := strings.CutPrefix(line, "% "); ok {
						s.direct(directive)
					} else if command, ok := strings.CutPrefix(line, "$ "); ok {
						s.replay(fmt.Sprintf("%s:%d", file, i+1), command, lines[i+1:i+slices.Index(lines[i:], "")])
					}
				}
			})
		})
	}
}

var (
	logLine   = regexp.MustCompile(`(?m)^\[\d{4}-.*\n`)
	usageText = regexp.MustCompile(`(?m)^usage: .*(\n  .*)*`)
	// placeholders turns the fixed words of a transcript into patterns.
	placeholders = strings.NewReplacer(
		"xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx", `[0-9a-f-]{36}`, "xxxxxxxxxxxxxxxxxxxxxx", `[\w-]{22}`, "1700000000000", `1\d{12}`, "<any>", ".*")
)

// withPrefix returns the rest of the lines that have a prefix and are expected of kbroker.
func withPrefix(lines []string, prefix string) (rests []string) {
	for _, line := range lines {
		if rest, ok := strings.CutPrefix(strings.TrimPrefix(line, "+"), prefix); ok {
			rests = append(rests, rest)
		}
	}
	return rests
}

func outputLines(output string) []string {
	output = usageText.ReplaceAllString(logLine.ReplaceAllString(output, ""), "(usage)")
	return mapped(slices.Collect(strings.Lines(output)), func(line string) string { return strings.TrimSuffix(line, "\n") })
}

func lineMatches(want, got string) bool {
	return want == got || regexp.MustCompile("^"+placeholders.Replace(regexp.QuoteMeta(want))+"$").MatchString(got)
}

func (s *stage) replay(position, command string, result []string) {
	ctx, cancel := context.WithTimeout(s.Context(), 3*time.Minute)
	defer cancel()
	code, out, errOut := s.run(ctx, command)
	want, got := withPrefix(result, "1 "), outputLines(out)
	for _, pattern := range withPrefix(result, "ignoring ") {
		ignored := regexp.MustCompile(pattern).MatchString
		want, got = slices.DeleteFunc(want, ignored), slices.DeleteFunc(got, ignored)
	}
	if slices.Contains(result, "unordered") {
		canonical := func(lines []string) []string { return slices.Sorted(slices.Values(mapped(lines, unorderedForm))) }
		want, got = canonical(want), canonical(got)
	}
	log, logged := strings.Join(logLine.FindAllString(errOut, -1), ""), withPrefix(result, "logs ")
	ok := slices.Equal(withPrefix(result, "exit "), []string{strconv.Itoa(code)}) &&
		(slices.EqualFunc(want, got, lineMatches) || slices.Contains(result, "count") && len(want) == len(got)) &&
		slices.EqualFunc(withPrefix(result, "2 "), outputLines(errOut), lineMatches) &&
		(len(logged) > 0 || !strings.Contains(log, "] ERROR "))
	for _, text := range logged {
		ok = ok && strings.Contains(log, text)
	}
	if !ok {
		s.Errorf("%s: %s\nwant:\n%s\ngot:\nexit %d\n1 %s\n2 %s\n%s", position, command, strings.Join(result, "\n"), code,
			strings.Join(outputLines(out), "\n1 "), strings.Join(outputLines(errOut), "\n2 "), log)
	}
	for _, options := range withPrefix(result, "options ") {
		for _, name := range strings.Fields(options) {
			assert.Regexp(s, `(?m)^    (-\S+, )*`+name+`\b`, out+errOut, "%s: the help lacks an option of Kafka's", position)
		}
	}
}

var timestampField = regexp.MustCompile(`Time:\d{13}`)

// unorderedForm removes what depends on a line's position or would disturb the sorting.
func unorderedForm(line string) string {
	return timestampField.ReplaceAllString(strings.TrimPrefix(line, " "), "Time:")
}
