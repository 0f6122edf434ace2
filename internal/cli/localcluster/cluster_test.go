package localcluster

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/profile"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
)

func TestClusterInitWritesFoldersThatCanBeMoved(t *testing.T) {
	t.Chdir(t.TempDir())
	var out strings.Builder
	run := func(hosts ...string) error {
		c := Command(command.Options{Out: &out})
		c.SetArgs(append([]string{"init"}, hosts...))
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		return c.Execute()
	}
	for _, bad := range [][]string{{}, {"a,b"}, {"0.0.0.0"}, {"a:x"}, {"a:65535"}, {"a", "A:9094"}} {
		require.Equal(t, command.ExitUsage, command.ExitCode(run(bad...)), "%q", bad)
	}
	require.NoError(t, run("a.test", "b.test:7000", "::1"))
	require.Contains(t, out.String(), "--bootstrap a.test:9092 --command-config kbroker-nodes/admin.properties")
	require.ErrorContains(t, run("a.test"), "is not empty, and its keys may be in use: choose another directory with --dir")
	require.ErrorContains(t, run("a.test,b.test", "--dir", "other"), "give one name or IP address for each node, separated by blanks")
	require.NoError(t, run("a.test", "b.test", "--dir", "other"))
	for _, secret := range []string{adminFile, authorityKeyFile, "node-1/" + keyStoreFile, "node-1/" + propertiesFile} {
		info, err := os.Stat("kbroker-nodes/" + secret)
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o077, secret)
	}
	_, err := command.ReadClientConfig("kbroker-nodes/" + adminFile)
	require.NoError(t, err)

	require.NoError(t, os.Rename("kbroker-nodes/node-2", "elsewhere"))
	t.Chdir("elsewhere")
	cfg, report, err := config.Load(config.Options{File: propertiesFile})
	require.NoError(t, err)
	require.Equal(t, &config.Report{}, report)
	require.Equal(t, "1@a.test:9093,2@b.test:7001,3@[::1]:9093", *cfg.Value("controller.quorum.voters"))
	e, err := tlsconfig.New(cfg.TLSSettings(cfg.Node.InterBroker), tlsconfig.BetweenNodes)
	require.NoError(t, err)
	require.Empty(t, e.Warnings("b.test"))
}

func TestExistingLocalClusterGrowsOrRefuses(t *testing.T) {
	for _, secure := range []bool{false, true} {
		l, settings := localCluster{dir: t.TempDir()}, [][2]string{{"num.partitions", "7"}}
		require.NoError(t, l.create(2, 29092, secure, settings))
		require.NoError(t, l.adapt(2, 29092, settings), "the same command can be repeated")
		require.ErrorContains(t, l.adapt(0, 9092, nil), "--port applies only to a new one")
		require.ErrorContains(t, l.adapt(1, 0, nil), "can only grow")
		require.ErrorContains(t, l.adapt(0, 0, [][2]string{{"node.id", "8"}}), "--set node.id applies only to a new cluster")
		require.ErrorContains(t, l.adapt(0, 0, [][2]string{{"num.partitions", "many"}}), "num.partitions")
		require.NoError(t, l.adapt(0, 0, [][2]string{{"num.partitions", "8"}}))
		second, _, err := config.Load(config.Options{File: filepath.Join(l.dir, "2", propertiesFile)})
		require.NoError(t, err)
		require.Equal(t, "8", *second.Value("num.partitions"))
		require.NoError(t, l.adapt(4, 0, nil))
		cfg, _, err := config.Load(config.Options{File: filepath.Join(l.dir, "4", propertiesFile)})
		require.NoError(t, err)
		require.EqualValues(t, 4, cfg.Node.ID)
		require.False(t, cfg.Node.Controller)
		require.Equal(t, []string{filepath.Join(l.dir, "4", dataDir)}, cfg.Node.LogDirs)
	}
}

func TestProfileOfALocalCluster(t *testing.T) {
	var notes strings.Builder
	o := command.Options{Err: &notes, Env: command.Environment{ProfileFile: filepath.Join(t.TempDir(), "profiles.yaml")}}
	require.NoError(t, o.ChangeProfiles("", func(s *profile.Set) error {
		s.Push(profile.Profile{Name: "local", Bootstrap: "mine:1"})
		return nil
	}))
	current := func() string {
		s, err := o.Env.LoadProfiles()
		require.NoError(t, err)
		return s.Find(s.Current).Bootstrap
	}
	l := localCluster{dir: t.TempDir()}
	rememberCluster(o, l, []*localNode{{address: "started:1"}})
	require.Contains(t, notes.String(), "commands use profile local-2")
	require.Equal(t, "started:1", current())
	t.Chdir(t.TempDir())
	require.Equal(t, l.canonicalDir(), nearestCluster(o).elsewhere)
	forgetCluster(o, l)
	require.Equal(t, localCluster{dir: clusterDir}, nearestCluster(o))
	require.Equal(t, "mine:1", current())
}
