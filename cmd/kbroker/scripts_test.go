package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLinkedScriptFormatsANode(t *testing.T) {
	t.Chdir(t.TempDir())
	code, out, errOut := runCommand(t, "kafka-scripts", "link", "bin")
	require.Zero(t, code, errOut)
	require.Contains(t, out, "48 links")
	require.FileExists(t, "bin/kafka-storage.sh")
	require.NoError(t, os.WriteFile("node", []byte("log.dirs=data\ncontroller.listener.names=C\nlisteners=PLAINTEXT://127.0.0.1:9092,C://127.0.0.1:9093"), 0o600))
	var output strings.Builder
	code = runProgram(t.Context(), strings.Fields("bin/kafka-storage.sh format -s -t 5L6g3nShT-eMCtK--X86sw -c node"), nil, &output, &output)
	require.Zero(t, code, output.String())
	require.DirExists(t, "data/__cluster_metadata-0")
}
