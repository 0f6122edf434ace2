package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
)

// proposed returns the shell's completions. --bootstrap precedes the word that is being completed.
func (s *shell) proposed(args ...string) []string {
	s.t.Helper()
	word := args[len(args)-1]
	line := append(append([]string{"__complete"}, args[:len(args)-1]...), "--bootstrap", s.bootstrap, word)
	there := shell{t: s.t}
	words := strings.Split(strings.TrimSpace(there.ok(line...)), "\n")
	require.Equal(s.t, ":4", words[len(words)-1], "no file names")
	return words[:len(words)-1]
}

func TestShellsCompleteWhatTheClusterHas(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "orders", "users")))
	s.fill("orders", "a")
	s.ok("consume", "orders", "--group", "billing", "--from-beginning", "--count", "1")
	for line, want := range map[string]string{
		"topic describe ?":          "orders users",
		"topic delete orders ?":     "users",
		"produce ?":                 "orders users",
		"topic list ?":              "",
		"produce orders ?":          "",
		"consume orders ?":          "users",
		"group reset ?":             "billing",
		"group delete ?":            "billing",
		"config alter ?":            "topic broker group client-metrics broker-logger",
		"config describe topic ?":   "orders users",
		"config describe group ?":   "billing",
		"config alter broker ?":     "default",
		"consume orders --format ?": "value text json",
	} {
		args := strings.Fields(strings.ReplaceAll(line, "?", ""))
		if flag := args[len(args)-1]; strings.HasPrefix(flag, "--") {
			r := (&shell{t: t}).ok(append(append([]string{"__complete"}, args...), "")...)
			require.Equal(t, strings.Fields(want+" :4"), strings.Fields(r), line)
			continue
		}
		require.Equal(t, strings.Fields(want), append([]string{}, s.proposed(append(args, "")...)...), line)
	}
}

func TestNothingIsCompletedWithoutACluster(t *testing.T) {
	s := &shell{t: t, bootstrap: "localhost:1"}
	require.Empty(t, s.proposed("topic", "describe", ""))
}
