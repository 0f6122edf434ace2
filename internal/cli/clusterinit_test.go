package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
)

func TestClusterInitWritesFoldersThatCanBeMoved(t *testing.T) {
	t.Chdir(t.TempDir())
	run := func(args ...string) result {
		return (&shell{t: t}).runIn(t.Context(), "", append([]string{"cluster", "init"}, args...)...)
	}
	for _, bad := range [][]string{{}, {"a,b"}, {"0.0.0.0"}, {"a:x"}, {"a:65535"}, {"a", "A:9094"}} {
		require.Equal(t, ExitUsage, run(bad...).code, "%q", bad)
	}
	require.Contains(t, run("a.test", "b.test:7000", "::1").out, "--bootstrap a.test:9092 --command-config kbroker-nodes/admin.properties")
	require.Contains(t, run("a.test").err, "is not empty")
	for _, secret := range []string{adminFile, authorityKeyFile, "node-1/" + keyStoreFile} {
		info, err := os.Stat("kbroker-nodes/" + secret)
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o077, secret)
	}
	_, err := readClientConfig("kbroker-nodes/" + adminFile)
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
