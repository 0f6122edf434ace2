package apps

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/clients"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/lint"
)

// Library is a client library with its applications.
type Library struct {
	name    string
	writers []string
	// run works until ctx ends.
	run func(ctx context.Context, bootstrap string, r *Run) error
}

var (
	writers = []string{"producer", "transactions"}
	readers = []string{"group", "consumer"}
)

// Libraries installs and compiles the applications. It leaves out those whose language the machine lacks, and says so.
func Libraries(t *testing.T) []Library {
	root, err := kafka.ModuleRoot()
	require.NoError(t, err)
	sources := filepath.Join(root, "test", "internal", "apps", "clients")
	has := func(program string) bool {
		_, err := exec.LookPath(program)
		if err != nil {
			t.Log("a client library is left out:", err)
		}
		return err == nil
	}
	all := []Library{FranzGo}
	if has("javac") {
		all = append(all, java(t, filepath.Join(sources, "Applications.java")))
	}
	if has("python3") {
		all = append(all, librdkafka(t, filepath.Join(sources, "applications.py")))
	}
	return all
}

func java(t *testing.T, source string) Library {
	jars, err := kafka.Install(t.Context(), kafka.DefaultVersion)
	require.NoError(t, err)
	dir := t.TempDir()
	classpath := dir
	for _, pattern := range []string{"kafka-clients-*.jar", "slf4j-api-*.jar"} { // The broker's jars would slow every start down.
		found, _ := filepath.Glob(filepath.Join(jars, pattern))
		require.Len(t, found, 1, pattern)
		classpath += string(os.PathListSeparator) + found[0]
	}
	javac := kafka.Command(t.Context(), "javac", append(lint.JavacFlags(source), "-d", dir, "-cp", classpath, source)...)
	require.NoError(t, kafka.Run(javac, io.Discard))
	return Library{"java", writers, func(ctx context.Context, bootstrap string, r *Run) error {
		args := append([]string{bootstrap, r.cacheZone("java"), fmt.Sprint(r.pace().Milliseconds())}, r.javaSettings...)
		return r.follow(kafka.Java(ctx, classpath, "Applications", args...))
	}}
}

func librdkafka(t *testing.T, source string) Library {
	python, err := clients.Python(t.Context(), io.Discard)
	require.NoError(t, err)
	return Library{"librdkafka", append([]string{"idempotent"}, writers...), func(ctx context.Context, bootstrap string, r *Run) error {
		return r.follow(kafka.Command(ctx, python, source, bootstrap, r.cacheZone("librdkafka"), fmt.Sprint(r.pace().Milliseconds())))
	}}
}

// follow runs a program, and records the successes and rows that it prints.
func (r *Run) follow(cmd *exec.Cmd) error {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var name string
		var read row
		if _, err := fmt.Sscanf(lines.Text(), "row %s %d %d %s %t", &name, &read.partition, &read.offset, &read.key, &read.deleted); err == nil {
			r.cached(name, read)
			continue
		}
		var number int
		if _, err := fmt.Sscanf(lines.Text(), "done %s %d", &name, &number); err != nil {
			r.note(lines.Text())
			continue
		}
		r.succeeded(name, number)
	}
	return cmd.Wait()
}
