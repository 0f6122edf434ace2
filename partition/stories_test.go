package partition_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// TestStories plays the files in testdata/stories. The README there explains their commands and their output.
func TestStories(t *testing.T) {
	paths, err := filepath.Glob("testdata/stories/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &story{replica: newReplica(t, "")}
				datadriven.RunTest(t, path, s.run)
				for _, problem := range s.problems {
					t.Error(problem)
				}
			})
		})
	}
}

type story struct {
	replica *replica
	// played has all commands since the last reset.
	played []string
	// problems are reported at the end. A broken rule first shows as another file operation, and only later as a lost record.
	problems []string
}

func (s *story) complain(d *datadriven.TestData, format string, args ...any) {
	s.problems = append(s.problems, d.Pos+": "+fmt.Sprintf(format, args...))
}

func (s *story) run(t *testing.T, d *datadriven.TestData) string {
	output := s.playBlock(t, d)
	if output == d.Expected || d.Rewrite {
		return output
	}
	s.complain(d, "expected:\n%s\nfound:\n%s", d.Expected, output)
	return d.Expected
}

// playBlock checks the faults itself, so that the flag -rewrite cannot make one pass.
func (s *story) playBlock(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "play", "trace":
		if d.HasArg("anew") {
			s.replica, s.played = newReplica(t, ""), nil
		}
		commands := strings.Split(d.Input, "\n")
		s.played = append(s.played, commands...)
		output := s.replica.play(commands, d.Cmd == "trace")
		if d.Cmd == "trace" {
			output += "FOLDER   " + strings.Join(s.replica.disk.names(), " ") + "\n"
		}
		log, faults := s.replica.describe()
		if faults != "" {
			s.complain(d, "%s", faults)
		}
		return output + log + faults
	case "replay":
		var rule string
		d.ScanArgs(t, "without", &rule)
		require.Contains(t, breakableRules, rule, d.Pos)
		broken := newReplica(t, rule)
		broken.play(s.played, false)
		log, faults := broken.describe()
		if faults == "" {
			s.complain(d, "nothing goes wrong without %s", rule)
		}
		return log + faults
	}
	d.Fatalf(t, "a block begins with play, trace or replay, not with %q", d.Cmd)
	return ""
}
