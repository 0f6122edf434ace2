package coord

import (
	"cmp"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/mutate"
)

// mutations break the rules that this package keeps. The models break those that its owner keeps.
var mutations = map[string]mutate.Mutation{
	"R1": mutate.NextIteration, "R2": mutate.ConditionFalse, "R4": mutate.SkipStatement, "R5": mutate.ConditionFalse, "R6": mutate.ConditionTrue,
	"R14": mutate.ConditionFalse, "R15": mutate.ConditionFalse, "R16": mutate.ConditionFalse,
	"S1": mutate.SkipStatement, "S2": mutate.ConditionFalse, "S3": mutate.ConditionFalse, "S4": mutate.SkipStatement,
	"S5": {Target: mutate.Statement, Format: "if k.AllGroupsFrom = 0; !%[2]s { %[1]s }"}, "S6": mutate.ConditionTrue, "S7": mutate.SkipStatement,
	"G1": mutate.SkipStatement, "G2": mutate.ConditionFalse, "G3": mutate.SkipStatement,
	"G6": mutate.ConditionFalse, "G7": mutate.ConditionFalse, "G8": mutate.ConditionFalse, "G9": mutate.SkipStatement,
	"G10": alsoIf("c.To >= gone.Below"), "G11": mutate.ConditionTrue, "G12": mutate.ConditionFalse,
}

func alsoIf(condition string) mutate.Mutation {
	return mutate.Mutation{Target: mutate.Condition, Format: "((%s) || %s && " + condition + ")"}
}

// markerOf returns the name in the comments of a rule. R1 shares its line with a fault of the simulator.
func markerOf(rule string) string {
	return cmp.Or(map[string]string{"R1": "ignore-silent-replica"}[rule], rule)
}

// mutantBinary is the path of these tests, compiled with all mutations. It is empty inside that binary.
type mutantBinary string

func buildMutants(t *testing.T) mutantBinary {
	if os.Getenv(mutate.Switch) != "" {
		return ""
	}
	dir, err := os.Getwd()
	require.NoError(t, err)
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	sources := mutate.Sources{}
	for rule, m := range mutations {
		lines := 0
		for _, path := range paths {
			lines += sources.Add(t, path, markerOf(rule), m)
		}
		require.Positive(t, lines, "no line is marked for %s", rule)
	}
	return mutantBinary(sources.Build(t))
}

// run calls intact in this process, and broken in one whose code lacks the rule.
func (b mutantBinary) run(t *testing.T, rule string, intact, broken func(*testing.T)) {
	t.Run(rule, func(t *testing.T) {
		if b == "" {
			broken(t)
			return
		}
		intact(t)
		cmd := exec.Command(string(b), "-test.v", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
		flag.Visit(func(f *flag.Flag) {
			if !strings.HasPrefix(f.Name, "test.") {
				cmd.Args = append(cmd.Args, "-"+f.Name+"="+f.Value.String())
			}
		})
		cmd.Env = append(os.Environ(), mutate.Switch+"="+markerOf(rule))
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "--- PASS: "+t.Name())
		_, fault, _ := strings.Cut(string(out), "_test.go:")
		fault, _, _ = strings.Cut(fault, "\n---")
		t.Log(strings.TrimLeft(fault, "0123456789: "))
	})
}
