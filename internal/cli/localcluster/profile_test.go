package localcluster

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/cli/command"
)

func TestScriptsUseNoClusterOfAnotherProject(t *testing.T) {
	var out strings.Builder
	o := command.Options{Out: &out, Err: io.Discard, Env: command.Environment{ProfileFile: filepath.Join(t.TempDir(), "profiles.yaml")}}
	run := func(line string) error {
		c := Command(o)
		c.SetArgs(strings.Fields(line))
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		return c.Execute()
	}
	project := t.TempDir()
	other := localCluster{dir: filepath.Join(project, clusterDir)}
	require.NoError(t, other.create(3, 0, false, nil))
	nodes, err := other.nodes()
	require.NoError(t, err)
	rememberCluster(o, other, nodes)

	t.Chdir(t.TempDir())
	for _, line := range []string{"status", "stop", "stop 2", "start 2"} {
		err := run(line)
		require.ErrorContains(t, err, "there is no cluster in kbroker-cluster")
		require.ErrorContains(t, err, "kbroker cluster "+line+" --dir "+other.canonicalDir())
		require.Equal(t, 1, command.ExitCode(err))
	}
	require.NoDirExists(t, clusterDir)

	below := filepath.Join(project, "src", "tests")
	require.NoError(t, os.MkdirAll(below, 0o755))
	t.Chdir(below)
	require.NoError(t, run("stop")) // That also deletes the profile.
	require.NoError(t, run("status"))
	require.Contains(t, out.String(), nodes[0].address)
}

// The inner project's cluster has a mistake in a file that its user has edited.
func TestClusterWithAMistakeIsNeitherPassedOverNorWrittenAnew(t *testing.T) {
	outer := localCluster{dir: filepath.Join(t.TempDir(), clusterDir)}
	inner := localCluster{dir: filepath.Join(filepath.Dir(outer.dir), "inner", clusterDir)}
	require.NoError(t, outer.create(1, 0, false, nil))
	require.NoError(t, inner.create(1, 0, false, nil))
	edited := filepath.Join(inner.dir, "1", propertiesFile)
	require.NoError(t, os.WriteFile(edited, []byte("node.id=one\n"), 0o600))
	below := filepath.Join(filepath.Dir(inner.dir), "src")
	require.NoError(t, os.Mkdir(below, 0o755))
	t.Chdir(below)
	o := command.Options{Out: io.Discard, Err: io.Discard, Env: command.Environment{ProfileFile: filepath.Join(t.TempDir(), "profiles.yaml")}}
	for _, args := range [][]string{{"status"}, {"stop"}, {"start", "1"}, {"start", "--dir", inner.dir}} {
		c := Command(o)
		c.SetArgs(args)
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		require.ErrorContains(t, c.Execute(), "node.id", args)
	}
	kept, err := os.ReadFile(edited)
	require.NoError(t, err)
	require.Equal(t, "node.id=one\n", string(kept))
}
