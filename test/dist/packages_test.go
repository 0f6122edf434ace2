package dist

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArchiveServesRecords(t *testing.T) {
	distCheckOnly(t)
	dir := filepath.Dir(artifact(t, "SHA256SUMS"))
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Equal(t, len(files)-1, strings.Count(run(t, "env", "-C", dir, "sha256sum", "--check", "SHA256SUMS"), ": OK"))
	binary := unpack(t)
	require.Contains(t, run(t, binary, "version"), "kbroker "+*version+" ")
	require.Contains(t, read(t, filepath.Dir(binary)+"/../THIRD-PARTY-LICENSES"), "go.etcd.io/raft")
	bootstrap, _, _ := startNode(t, binary)
	roundTrip(t, binary, filepath.Dir(binary), bootstrap)
}

func TestPackageVersionsFollowHistory(t *testing.T) {
	distCheckOnly(t)
	previous := "0"
	for _, described := range []string{"9abc123-dirty", "v0.1.0-rc.1", "v0.1.0-rc.1-2-gabc", "v0.1.0", "v0.1.0-9-gfff-dirty", "v0.1.0-10-gaaa", "v0.1.1"} {
		next := strings.TrimSpace(run(t, "env", "SOURCE_DATE_EPOCH=1", repository+"/internal/release/dist/version.sh", described))
		require.NotContains(t, next, "-", "rpm forbids dashes")
		run(t, "dpkg", "--compare-versions", previous, "lt", next)
		previous = next
	}
}

// newRoot returns an empty root file system that the service's user can enter.
func newRoot(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	run(t, "chmod", "755", filepath.Dir(root), root)
	write(t, root+"/etc/passwd", "root:x:0:0::/root:/bin/sh\n")
	write(t, root+"/etc/group", "root:x:0:\n")
	return root
}

func submatches(t *testing.T, pattern, text string) []string {
	t.Helper()
	m := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(text)
	require.NotNil(t, m, "no %s in %s", pattern, text)
	return m[1:]
}

// useService runs the unit's command as the unit's user, and then reinstalls and removes the package.
func useService(t *testing.T, root string, reinstall, remove func()) {
	t.Helper()
	unitFile, configFile := root+"/usr/lib/systemd/system/kbroker.service", root+"/etc/kbroker/server.properties"
	write(t, root+"/usr/lib/systemd/system/sysinit.target", "[Unit]\n")
	require.Empty(t, run(t, "systemd-analyze", "verify", "--root="+root, "kbroker.service"))
	run(t, "systemd-analyze", "security", "--offline=true", "--threshold=20", unitFile)

	unit := read(t, unitFile)
	ids := submatches(t, "^"+submatches(t, `^User=(.*)`, unit)[0]+`:x:(\d+):(\d+)`, read(t, root+"/etc/passwd"))
	require.Equal(t, "750 0 "+ids[1]+"\n", run(t, "stat", "-c", "%a %u %g", filepath.Dir(configFile)))
	bootstrap, web := freeAddress(t), freeAddress(t)
	edited := strings.NewReplacer("localhost:9092", bootstrap, "localhost:9644", web, "=/var/", "="+root+"/var/").Replace(read(t, configFile))
	write(t, configFile, edited)
	command := strings.Fields(strings.ReplaceAll(" "+submatches(t, `^ExecStart=(.*)`, unit)[0], " /", " "+root+"/"))
	stop := serve(t, append([]string{"setpriv", "--reuid", ids[0], "--regid", ids[1], "--clear-groups", "--no-new-privs", "--pdeathsig=keep"}, command...)...)
	awaitStatus(t, web+"/readyz", http.StatusOK)
	roundTrip(t, command[0], root+"/usr/lib/kbroker/bin", bootstrap)
	stop()

	reinstall()
	require.Equal(t, edited, read(t, configFile))
	remove()
	require.NoFileExists(t, command[0])
	require.DirExists(t, root+"/var/lib/kbroker/data/orders-0")
}

func TestDebInstallsAService(t *testing.T) {
	distCheckOnly(t)
	root := newRoot(t)
	write(t, root+"/var/lib/dpkg/status", "")
	dpkg := func(action, what string) {
		run(t, "dpkg", "--root="+root, "--log="+root+"/dpkg.log", "--force-script-chrootless", "--force-depends", action, what)
	}
	install := func() { dpkg("--install", artifact(t, "*_"+runtime.GOARCH+".deb")) }
	install()
	useService(t, root, install, func() { dpkg("--purge", "kbroker") })
}

func TestRPMInstallsAService(t *testing.T) {
	distCheckOnly(t)
	root, file := newRoot(t), artifact(t, "*."+strings.TrimSpace(run(t, "uname", "-m"))+".rpm")
	install := func() {
		// The root has no shell, so the package's script runs outside it.
		run(t, "rpm", "--root", root, "--upgrade", "--replacepkgs", "--nodeps", "--noscripts", file)
		run(t, "env", "DPKG_ROOT="+root, "sh", "-c", run(t, "rpm", "--root", root, "--query", "--queryformat=%{POSTIN}", "kbroker"))
	}
	install()
	useService(t, root, install, func() { run(t, "rpm", "--root", root, "--erase", "--noscripts", "kbroker") })
}
