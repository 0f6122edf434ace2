package crash

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

// The messages of kbroker cluster are about processes, so they cannot be followed in test/cluster.
func TestRemediesOfADevelopmentCluster(t *testing.T) {
	long.Test(t)
	const small, changed = " --nodes 1 --port 0", "cluster start --dir first --set num.partitions=7"

	dir := t.TempDir()
	try := func(line string) (string, error) {
		cmd := exec.Command(kbroker(t), strings.Fields(line)...)
		cmd.Env = append(cmd.Environ(), "KBROKER_PROFILES="+filepath.Join(dir, "profiles.yaml"))
		cmd.Dir, cmd.Stdin = dir, strings.NewReader("kept\n")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	expect := func(succeeds bool, line, want string) {
		t.Helper()
		out, err := try(line)
		require.Equal(t, succeeds, err == nil, "%s\n%s", line, out)
		require.Contains(t, out, want, line)
	}
	t.Cleanup(func() {
		try("cluster stop --kill --dir first")
		try("cluster stop --kill --dir second")
	})
	expect(false, "cluster status --dir first", "kbroker cluster start --dir first makes one")
	expect(true, "cluster start --dir first"+small, "1 node")
	expect(true, "produce hello", "")

	// A start leaves running nodes alone, so the edits would have no effect without the stop.
	expect(false, changed, "stop this one and edit first/*/server.properties")
	expect(false, "cluster start --dir first --schema-registry", "stop it and set schema.registry.listener to a different HOST:PORT in each")
	expect(true, "cluster stop --dir first", "stopped 1 node")
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, free.Close())
	path := filepath.Join(dir, "first", "1", "server.properties")
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, fmt.Appendf(content, "num.partitions=7\nschema.registry.listener=%s\n", free.Addr()), 0o600))
	expect(true, changed+" --schema-registry", "schemas")
	expect(true, "topic create wide", "7 partitions")
	expect(true, "schema compatibility --set FULL", "FULL")

	expect(false, "cluster start 2 --dir first", "kbroker cluster start --nodes N --dir first adds more")
	expect(true, "cluster status --dir first", "first/1")
	expect(true, "cluster start --nodes 2 --dir first", "2 nodes")

	for _, flag := range []string{"--secure", "--tiered", "--nodes 1"} {
		expect(false, "cluster start --dir first "+flag, "choose another directory with --dir")
	}
	expect(true, "cluster start --dir second --secure --tiered --schema-registry --set num.partitions=2"+small, "schemas   https://")
	expect(true, "topic create hello --config remote.storage.enable=true", "2 partitions")
	expect(true, "cluster stop --dir second", "commands use profile local")
	expect(true, "consume hello --until end", "kept")
}
