package localcluster

import (
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
	"github.com/kbroker/kbroker/test/needs"
)

func TestDocumentedRenewalReloadsOnLocalhost(t *testing.T) {
	if testing.Short() {
		t.Skip("OpenSSL generates an RSA key")
	}
	if version, _ := exec.CommandContext(t.Context(), "openssl", "version").Output(); !strings.HasPrefix(string(version), "OpenSSL 3") {
		needs.Skip(t, "it needs OpenSSL 3")
	}
	page, err := os.ReadFile("../../../docs/deploy/security.md")
	require.NoError(t, err)
	script := string(regexp.MustCompile("umask [^`]*").Find(page))
	if names := regexp.MustCompile("subjectAltName=DNS:localhost[^`]*").Find(page); names != nil {
		script = strings.Replace(script, "subjectAltName=DNS:kafka1", string(names), 1)
	}
	t.Chdir(t.TempDir())
	c := Command(command.Options{Out: io.Discard})
	c.SetArgs([]string{"init", "localhost:7000"})
	require.NoError(t, c.Execute())
	require.NoError(t, os.WriteFile("keystore.pem", nil, 0o644)) // a redirection would keep this mode
	out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput()
	require.NoError(t, err, "%s", out)
	info, err := os.Stat("keystore.pem")
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode())

	t.Chdir("kbroker-nodes/node-1")
	cfg, _, err := config.Load(config.Options{File: propertiesFile})
	require.NoError(t, err)
	settings := cfg.TLSSettings(cfg.Node.InterBroker)
	e, err := tlsconfig.New(settings, tlsconfig.BetweenNodes)
	require.NoError(t, err)
	require.NoError(t, os.Rename("../../keystore.pem", keyStoreFile))
	changed, err := e.Reload(settings)
	require.NoError(t, err)
	require.True(t, changed)
}
