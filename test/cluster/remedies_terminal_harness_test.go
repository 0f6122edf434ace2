package cluster

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/metadata"
)

// terminal is an operator's shell. Unlike commandLine, it has an environment, files, standard input and Kafka's scripts.
type terminal struct {
	*cluster
	env command.Environment
	dir string
	// screen has the output since the last command that failed, with single blanks.
	screen string
}

// typedLine is a command with its exit code and a part of its output. $DIR stands for the terminal's directory and $BROKER for the
// address of node 1. "<<< TEXT" or "< FILE" gives the standard input. A line that begins with "kbroker " must be on the screen, up to
// a "…" behind which the operator fills in the rest.
type typedLine struct {
	line string
	code int
	says string
}

func (c *cluster) terminal() *terminal {
	return &terminal{cluster: c, env: command.Environment{Bootstrap: hostOf(1)}, dir: c.TempDir()}
}

func (m *terminal) save(name, content string) {
	require.NoError(m, os.WriteFile(filepath.Join(m.dir, name), []byte(content), 0o600))
}

// typeIn returns the output of the last line.
func (m *terminal) typeIn(lines ...typedLine) (output string) {
	m.Helper()
	for _, l := range lines {
		line := strings.NewReplacer("$DIR", m.dir, "$BROKER", hostOf(1)+":9092").Replace(l.line)
		if quoted, _, _ := strings.Cut(line, "…"); strings.HasPrefix(line, "kbroker ") {
			assert.Contains(m, m.screen, quoted)
		}
		var code int
		code, output = m.execute(m.Context(), strings.Replace(strings.TrimPrefix(line, "kbroker "), "…", "", 1))
		if output = strings.Join(strings.Fields(output), " "); code != 0 {
			m.screen = ""
		}
		m.screen += output + "\n"
		assert.Equal(m, l.code, code, "%s\n%s", line, output)
		assert.Contains(m, output, l.says, line)
		time.Sleep(100 * time.Millisecond) // until every broker has seen a change
	}
	return output
}

// interrupt presses Ctrl-C as soon as the metadata of a node show a change, which is before the command hears of it.
func (m *terminal) interrupt(line, says string, changed func(*metadata.Image) bool) {
	m.Helper()
	ctx, cancel := context.WithCancel(m.Context())
	defer cancel()
	nodes := m.running()
	go func() {
		defer cancel()
		for ctx.Err() == nil && !slices.ContainsFunc(nodes, func(n *clusterNode) bool { return changed(n.node.Parts().Metadata.Image()) }) {
			time.Sleep(500 * time.Microsecond)
		}
	}()
	_, m.screen = m.execute(ctx, line)
	require.Contains(m, m.screen, says)
	time.Sleep(time.Second)
}

func (m *terminal) execute(ctx context.Context, line string) (code int, output string) {
	line, input, _ := strings.Cut(line, " <<< ")
	line, path, redirected := strings.Cut(line, " < ")
	if redirected {
		content, err := os.ReadFile(path)
		require.NoError(m, err)
		input = string(content)
	}
	return invocation{dial: m.dialAsCommand, input: input, env: m.env, disk: m.nodes[1].disk, patience: 20 * time.Minute}.run(ctx, line)
}
