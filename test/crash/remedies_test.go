package crash

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/localcluster"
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

	for _, flag := range []string{"--secure", "--tiered", "--nodes 1", "--port 1"} {
		expect(false, "cluster start --dir first "+flag, "choose another directory with --dir")
	}
	expect(true, "cluster start --dir second --secure --tiered --schema-registry --set num.partitions=2"+small, "schemas   https://")
	expect(true, "topic create hello --config remote.storage.enable=true", "2 partitions")
	expect(true, "cluster stop --dir second", "commands use profile local")
	expect(true, "consume hello --until end", "kept")

	// The command runs in this process, so that a context can shorten its wait for the frozen node.
	pid, err := os.ReadFile(filepath.Join(dir, "first", "1", "pid"))
	require.NoError(t, err)
	frozen, err := strconv.Atoi(strings.TrimSpace(string(pid)))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(frozen, syscall.SIGSTOP))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	stop := localcluster.Command(command.Options{Out: io.Discard, Err: io.Discard})
	stop.SilenceErrors, stop.SilenceUsage = true, true
	stop.SetArgs([]string{"stop", "1", "--dir", filepath.Join(dir, "first")})
	require.ErrorContains(t, stop.ExecuteContext(ctx), "kbroker cluster stop 1 --kill --dir")
	expect(true, "cluster stop 1 --kill --dir first", "stopped 1 node")
	expect(true, "cluster start --dir first", "2 nodes")
	expect(true, "consume hello --until end", "kept")

	expect(false, "kafka-scripts link", "name one directory for the links")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kafka-topics.sh"), nil, 0o600))
	expect(false, "kafka-scripts link .", "choose another directory, or replace it with --force")
	for target, flag := range map[string]string{"bin": "", ".": " --force"} {
		expect(true, "kafka-scripts link "+target+flag, "links")
		out, err := exec.Command(filepath.Join(dir, target, "kafka-topics.sh"), "--version").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}

// A hard limit cannot be raised without privileges, so the second start has the limit of the test.
func TestRemediesForTheStartOfAProcess(t *testing.T) {
	long.Test(t)
	const low = "the limit of open files is low"

	p, file := newProcess(t), filepath.Join(t.TempDir(), "server.properties")
	require.NoError(t, os.WriteFile(file, []byte("num.partitions=7\n"), 0o600))
	run := func(args ...string) string {
		cmd := exec.Command(kbroker(t), args...)
		cmd.Stdin = strings.NewReader("kept\n")
		out, _ := cmd.CombinedOutput() // The caller checks the output.
		return string(out)
	}
	require.Contains(t, run(file), "kbroker --config "+file)
	p.args, p.prefix = append(p.args, "--config", file), []string{"sh", "-c", `ulimit -n 1024 && exec "$0" "$@"`}
	p.start()
	require.Contains(t, run("topic", "create", "hello", "--bootstrap", p.addr), "7 partitions")
	run("produce", "hello", "--bootstrap", p.addr)
	require.Zero(t, p.terminate())
	require.Contains(t, p.log.String(), low)

	p.prefix, p.log = nil, output{}
	p.start()
	require.Contains(t, run("consume", "hello", "--until", "end", "--bootstrap", p.addr), "kept")
	require.Zero(t, p.terminate())
	require.NotContains(t, p.log.String(), low)
}
