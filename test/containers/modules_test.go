package containers

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/lint"
)

// module is a program that starts the image with Testcontainers, prints the bootstrap address, and stops the container when
// its input ends. setup and command are shell commands in a directory with the source.
type module struct {
	name, source, setup, command string
	// modes are the program's arguments, one for each way in which the module starts a container.
	modes []string
}

func modules() []module {
	quick := []module{
		{"python", "start.py", "python3 -m pip install --quiet --no-compile --target . testcontainers==4.15.0",
			"python3 start.py", []string{"zookeeper", "kraft"}},
		{"node", "start.cjs", "npm install --prefix . --silent --no-audit --no-fund --ignore-scripts @testcontainers/kafka@11.14.0",
			"node start.cjs", []string{"zookeeper", "kraft"}},
	}
	if testing.Short() {
		return quick
	}
	return append(quick,
		module{"java", "Start.java", "javac -cp 'jars/*' " + strings.Join(lint.JavacFlags("Start.java"), " ") + " -Xlint:-classfile Start.java",
			"java -XX:TieredStopAtLevel=1 -cp '.:jars/*' Start", []string{"apache", "confluent", "zookeeper", "kraft"}},
		module{"go", "start.go", "go mod init start && go get github.com/testcontainers/testcontainers-go/modules/kafka@v0.40.0 && go build",
			"./start", []string{"kraft"}})
}

func (m module) install(ctx context.Context) (string, error) {
	source, err := os.ReadFile("testdata/modules/" + m.source)
	if err != nil {
		return "", err
	}
	var jars string
	if m.name == "java" {
		if jars, err = kafka.InstallTestcontainers(ctx, "2.0.5"); err != nil {
			return "", err
		}
	}
	name := fmt.Sprintf("testcontainers-%s-%.4x", m.name, sha256.Sum256([]byte(string(source)+m.setup+jars)))
	return kafka.Installed(name, func(dir string) error {
		err := os.WriteFile(filepath.Join(dir, m.source), source, 0o644)
		if err == nil && jars != "" {
			err = os.Symlink(jars, filepath.Join(dir, "jars"))
		}
		if err != nil {
			return err
		}
		cmd := kafka.Command(ctx, "sh", "-ec", m.setup)
		cmd.Dir = dir
		return kafka.Run(cmd, io.Discard)
	})
}

func TestTestcontainers(t *testing.T) {
	t.Parallel()
	// The module for Node.js chooses ZooKeeper by the tag.
	s, oldTag := &shell{t: t}, randomName()+":7.6.0"
	s.run("docker tag kbroker " + oldTag)
	t.Cleanup(func() { s.run("docker rmi " + oldTag) })
	for _, m := range modules() {
		for _, mode := range m.modes {
			t.Run(m.name+"-"+mode, func(t *testing.T) {
				bootstrap, err := m.start(t, mode+" "+oldTag)
				// Testcontainers can execute its own start script while Docker is still writing it. No code of the image has run
				// by then, and the image of Apache Kafka fails in the same way.
				if err != nil && strings.Contains(err.Error(), "testcontainers_start.sh: /bin/bash: bad interpreter: Text file busy") {
					t.Log("Testcontainers executed its start script too early, so the container is started once more.")
					bootstrap, err = m.start(t, mode+" "+oldTag)
				}
				require.NoError(t, err)
				produceAt(t, bootstrap)
				requireRecordsAt(t, bootstrap, kgo.ConsumerGroup("shop"))
			})
		}
	}
}

// start returns an error with the program's output if it ends without an address.
func (m module) start(t *testing.T, arguments string) (bootstrap string, err error) {
	dir, err := m.install(t.Context())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), patience)
	t.Cleanup(cancel)
	var log strings.Builder
	cmd := kafka.Command(ctx, "sh", "-ec", m.command+" "+arguments)
	cmd.Dir, cmd.Stderr = dir, &log
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		err = errors.Join(err, cmd.Wait())
		return "", fmt.Errorf("the program printed no address: %w\n%s", err, &log)
	}
	t.Cleanup(func() {
		in.Close()
		require.NoError(t, cmd.Wait(), "%s", &log)
	})
	return strings.TrimPrefix(strings.TrimSpace(line), "PLAINTEXT://"), nil
}
