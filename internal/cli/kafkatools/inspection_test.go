package kafkatools

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/cli/process"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestServerStopSelectsNodes(t *testing.T) {
	for line, want := range map[string][]int{
		"": {1, 2, 3}, "--node-id=2": {2}, "--process-role=controller,broker": {1}, "--process-role broker --node-id 1": {1},
		"--node-id=7": nil, "--node-id=": nil, "--process-role=": nil, "--nodeid=2": nil,
	} {
		var stopped []int
		server := func(pid int, overrides ...string) process.Server {
			return process.Server{PID: pid, Config: config.Options{Overrides: overrides}, Signal: func(s os.Signal) error {
				require.Equal(t, os.Signal(process.Terminate), s)
				stopped = append(stopped, pid)
				return nil
			}}
		}
		code := Run(t.Context(), "kafka-server-stop", strings.Fields(line), Env{Out: io.Discard, Err: io.Discard, Servers: func() ([]process.Server, error) {
			return []process.Server{
				server(1, "node.id=1"), server(2, "node.id=2", "process.roles=broker", "controller.quorum.voters=1@a:1",
					"controller.listener.names=CONTROLLER", "listeners=PLAINTEXT://a:2"),
				server(3, "node.id=unreadable"),
			}, nil
		}})
		require.Equal(t, want, stopped, line)
		require.Equal(t, want == nil, code == 1, line)
	}
}

func TestServerStartPassesItsArguments(t *testing.T) {
	var served []config.Options
	var printed strings.Builder
	env := Env{Out: &printed, Err: &printed, Serve: func(o config.Options) error {
		served = append(served, o)
		return errors.New("the port is in use")
	}}
	for _, line := range []string{"", "a b", "--override x=1", "a --frobnicate", "-daemon missing", "a --override x=1 --override=y=2"} {
		require.Equal(t, 1, Run(t.Context(), "kafka-server-start", strings.Fields(line), env), line)
	}
	require.Equal(t, []config.Options{{File: "a", Overrides: []string{"x=1", "y=2"}}}, served)
	require.Contains(t, printed.String(), "kbroker: the port is in use\n")
}

func TestDumpOfDamagedFiles(t *testing.T) {
	b := record.NewBuilder(record.Options{})
	b.Add(1, []byte("k"), []byte("\x1b"))
	batch, err := b.Finish()
	require.NoError(t, err)
	fsys := memfs.New()
	dump := func(name string, content []byte, option string) string {
		require.NoError(t, vfs.WriteFile(fsys, name, content))
		var out strings.Builder
		Run(t.Context(), "kafka-dump-log", []string{"--files", name, option}, Env{Out: &out, Err: &out, FS: fsys})
		return out.String()
	}
	for i := range batch { // no damage may end in a panic
		damaged := bytes.Clone(batch)
		damaged[i] ^= 0xff
		for _, name := range []string{"/0.log", "/0.index", "/0.timeindex", "/0.txnindex", "/0.snapshot", "/0-0.snapshot"} {
			out := dump(name, damaged, "--offsets-decoder")
			require.False(t, i > 16 && strings.Contains(out, "isvalid: true"), out)
		}
	}
	require.Contains(t, dump("/0.log", slices.Concat(batch, batch[:65]), "--print-data-log"),
		"key: k payload: \x1b\nFound 65 invalid bytes at the end of 0.log\n", "a pipe gets the bytes as they are")
	require.Contains(t, dump("/0.index", []byte{0, 0, 0, 5, 0, 0, 0, 0}, "--verify-index-only"), "  Index offset: 5, log offset: 0\n")
	require.Contains(t, dump("/0.index", []byte{0, 0, 0, 5, 0}, "--index-sanity-check"), "CorruptIndexException")
}

func TestNamesOfClientsAreEscaped(t *testing.T) {
	onStage(t, func(s *stage) {
		s.direct("file node listeners=PLAINTEXT://127.0.0.1:9092 log.dirs=/a")
		s.direct("start node")
		const server, group = " --bootstrap-server 127.0.0.1:9092 ", " --group 'g\x1b[2J\nforged'"
		s.direct("run kafka-topics" + server + "--create --topic t")
		for _, line := range []string{
			"kafka-consumer-groups" + server + "--reset-offsets --topic t --to-latest --execute" + group,
			"kafka-consumer-groups" + server + "--list", "kafka-consumer-groups" + server + "--describe --all-groups",
			"kafka-groups" + server + "--list", "kafka-share-groups" + server + "--describe" + group,
			"kafka-consumer-groups" + server + "--delete --all-groups", "kafka-consumer-groups" + server + "--describe" + group,
		} {
			_, out, errOut := s.run(s.Context(), line)
			require.Contains(s, out+errOut, `g\x1b[2J\nforged`, line)
			require.NotContains(s, out+errOut, "\nforged", line)
		}
	})
}
