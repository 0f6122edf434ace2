package dist

import (
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/manual"
)

func TestInstallPage(t *testing.T) {
	distCheckOnly(t)
	page, dir, root := manual.Open(t, "start/install.md"), t.TempDir(), newRoot(t)
	run(t, "cp", artifact(t, "SHA256SUMS"), artifact(t, "*-linux-"+runtime.GOARCH+".tar.gz"), artifact(t, "*_"+runtime.GOARCH+".deb"), dir)
	write(t, root+"/var/lib/dpkg/status", "")
	// The package goes into an empty root, not into this machine.
	here := strings.NewReplacer("amd64", runtime.GOARCH,
		"sudo dpkg", "dpkg --root="+root+" --log="+root+"/dpkg.log --force-script-chrootless --force-depends")
	block := func(heading string) string {
		script := here.Replace(strings.Join(page.Commands(heading), "\n"))
		require.NotContains(t, script, "sudo")
		return run(t, "env", "-C", dir, "sh", "-ec", script)
	}
	require.Contains(t, block("Archive"), "kbroker "+*version+" ")
	block("deb and rpm")
	require.FileExists(t, root+"/etc/kbroker/server.properties")
}

func TestQuickStartsPythonProgram(t *testing.T) {
	distCheckOnly(t)
	libraries := tool(t, "quickstart-python", "python3 -m pip install --quiet --target . confluent-kafka")
	binary, program := unpack(t), filepath.Join(t.TempDir(), "hello.py")
	bootstrap, _, _ := startNode(t, binary)
	run(t, "sh", "-ec", "echo hello | "+binary+" produce greetings --bootstrap "+bootstrap)
	source := strings.Join(manual.OpenPart(t, "start/quickstart.md").Listing("Connect a program"), "\n")
	write(t, program, strings.ReplaceAll(source, "localhost:9092", bootstrap))
	require.Equal(t, "b'hello'\nb'hello from Python'\n", run(t, "env", "PYTHONPATH="+libraries, "python3", program))
}
