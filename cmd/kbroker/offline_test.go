package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTakeoverImportAndExport(t *testing.T) {
	dir, saved := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.CopyFS(filepath.Join(dir, "__cluster_metadata-0"), os.DirFS("../../internal/takeover/kraft/testdata/3.9.1")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "meta.properties"), []byte("version=1\nnode.id=101\ncluster.id=c\n"), 0o600))
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"import", 1, "the cluster has other nodes"},
		{"import --save=", 2, "--save takes the name of a file"},
		{"import --save " + saved, 0, "The node is still Apache Kafka's."},
		{"import --from " + saved, 0, "version 21, brokers 2, topics 3, partitions 4"},
		{"import --from " + saved, 0, "Node 101 is kbroker's already."},
		{"export --release 2.8", 2, "--release: Unknown metadata.version"},
		{"export --save " + saved, 0, "The node is still kbroker's."},
		{"export --release 3.8.1 --json --from " + saved, 0, `"metadata.version is lowered from 21 to 20"`},
	} {
		args := strings.Fields("takeover " + step.line)
		for _, setting := range []string{
			"node.id=101", "process.roles=controller", "log.dirs=" + dir, "listeners=CONTROLLER://127.0.0.1:9093",
			"controller.listener.names=CONTROLLER", "controller.quorum.voters=101@127.0.0.1:9093",
		} {
			args = append(args, "--override", setting)
		}
		code, out, errOut := runCommand(t, args...)
		require.Contains(t, out+errOut, step.want, step.line)
		require.Equal(t, step.code, code, step.line)
	}
}
