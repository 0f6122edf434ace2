package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyNodesOfKbrokerAreFound(t *testing.T) {
	proc := t.TempDir()
	const firstPID = 1 << 23 // above every real process id
	lines := []string{
		"kbroker", "/bin/kbroker -c /etc/a --override node.id=2", "/bin/kafka-server-start.sh b --override=x=1", "kbroker kafka-server-start c",
		"kbroker consume t", "kbroker format --config a", "kbroker --help", "kbroker kafka-server-stop", "kafka-topics", "kafka-server-stop.sh",
		"kafka-server-start -daemon a", "other --config a", "",
	}
	for i, line := range lines {
		dir := filepath.Join(proc, strconv.Itoa(firstPID+i))
		require.NoError(t, os.Mkdir(dir, 0o700))
		for name, content := range map[string]string{"cmdline": strings.ReplaceAll(line, " ", "\x00"), "exe": line, "environ": "A=1\x00"} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		}
	}
	servers, err := serversIn(proc, func(executable string) bool {
		return !strings.HasPrefix(strings.Join(readWords(executable), ""), "other")
	})
	require.NoError(t, err)
	var found []string
	for _, s := range servers {
		require.Equal(t, []string{"A=1"}, s.Config.Env)
		file := strings.TrimPrefix(s.Config.File, filepath.Join(proc, strconv.Itoa(s.PID)))
		found = append(found, fmt.Sprint(s.PID-firstPID, " ", file, s.Config.Overrides))
	}
	require.Equal(t, []string{"0 []", "1 /root/etc/a[node.id=2]", "2 /cwd/b[x=1]", "3 /cwd/c[]"}, found)
}
