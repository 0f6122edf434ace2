// Package story plays the files in a package's testdata/stories, in virtual time. They are files for github.com/cockroachdb/datadriven:
//
//	play                   commands follow, one in each line, and the output is the state after them
//	replay without=RULE    all earlier commands are played again in a world that lacks one rule, which must end in a fault
//
// The README beside the files explains their commands and their output.
package story

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// World is what a story happens to.
type World interface {
	// Do carries out one command.
	Do(verb string, args []string)
	// Show returns what has happened since its last call, and then the state.
	Show() string
	// Faults lists the promises that are broken now.
	Faults() []string
}

// Run plays all stories. newWorld gets one of the rules to break, or "".
func Run(t *testing.T, rules []string, newWorld func(t *testing.T, without string) World) {
	paths, err := filepath.Glob("testdata/stories/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &story{rules: rules, newWorld: newWorld, world: newWorld(t, "")}
				datadriven.RunTest(t, path, s.run)
			})
		})
	}
}

type story struct {
	rules    []string
	newWorld func(*testing.T, string) World
	world    World
	// played has the commands of each block so far.
	played []string
	// problems are reported after the last block. A broken rule first shows as another offset, and only later as a lost record.
	problems []string
}

// run checks the faults itself, so that the flag -rewrite cannot make one pass.
func (s *story) run(t *testing.T, d *datadriven.TestData) string {
	var output, faults string
	switch d.Cmd {
	case "play":
		s.played = append(s.played, d.Input)
		output, faults = play(s.world, d.Input)
		if faults != "" {
			s.complain(t, d, faults)
		}
	case "replay":
		var rule string
		d.ScanArgs(t, "without", &rule)
		require.Contains(t, s.rules, rule, d.Pos)
		broken := s.newWorld(t, rule)
		for _, commands := range s.played {
			output, faults = play(broken, commands)
		}
		if faults == "" {
			s.complain(t, d, "nothing goes wrong without "+rule)
		}
	default:
		d.Fatalf(t, "a block begins with play or replay, not with %q", d.Cmd)
	}
	if output == d.Expected || d.Rewrite {
		return output
	}
	s.complain(t, d, "expected:\n"+d.Expected+"\nfound:\n"+output)
	return d.Expected
}

func (s *story) complain(t *testing.T, d *datadriven.TestData, problem string) {
	if s.problems == nil {
		t.Cleanup(func() { assert.Fail(t, strings.Join(s.problems, "\n")) })
	}
	s.problems = append(s.problems, d.Pos+": "+problem)
}

// play returns the output of a block. It ends with the faults.
func play(w World, commands string) (output, faults string) {
	for line := range strings.Lines(commands) {
		words := strings.Fields(line)
		w.Do(words[0], words[1:])
	}
	for _, fault := range w.Faults() {
		faults += "FAULT: " + fault + "\n"
	}
	return w.Show() + faults, faults
}
