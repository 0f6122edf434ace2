package pipelines

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

const heapMegabytes = 900

// mavenJars returns a cached folder with artifacts, each group:artifact:version, and with all that they need.
func mavenJars(t *testing.T, name string, coordinates ...string) (dir string) {
	t.Helper()
	dir, err := kafka.InstallJars(t.Context(), name, coordinates...)
	require.NoError(t, err)
	return dir
}

// javaProgram is a main class with what it needs to run.
type javaProgram struct {
	class     string
	classpath string
	// flags are further options of the JVM.
	flags []string
}

// compileJava compiles testdata/CLASS.java, which may use Commands, against folders of jars.
func compileJava(t *testing.T, class string, jarDirs ...string) javaProgram {
	t.Helper()
	classpath := kit.CompileJava(t, jarDirs, filepath.Join("testdata", class+".java"), filepath.Join("testdata", "Commands.java"))
	return javaProgram{class: class, classpath: classpath}
}

// jvm is a running Java program. It is not safe for concurrent use.
type jvm struct {
	cmd     *exec.Cmd
	input   io.Writer
	replies *bufio.Reader
	logFile string
}

// start runs the program until the test ends. If the test fails, it keeps the program's output.
func (p javaProgram) start(t *testing.T, args ...string) *jvm {
	t.Helper()
	dir := t.TempDir()
	log, err := os.CreateTemp("", "kbroker-java-*.log") //nolint:usetesting // It has to outlive a failed test.
	require.NoError(t, err)
	defer log.Close()
	replies, repliesInJava, err := os.Pipe()
	require.NoError(t, err)
	defer repliesInJava.Close()

	line := slices.Concat(kafka.SmallJVM(heapMegabytes), p.flags, []string{"-Djava.io.tmpdir=" + dir, "-cp", p.classpath, p.class}, args)
	j := &jvm{cmd: kafka.Command(context.WithoutCancel(t.Context()), "java", line...), replies: bufio.NewReader(replies), logFile: log.Name()}
	j.cmd.Dir = dir
	j.cmd.Stdout = log
	j.cmd.Stderr = log
	j.cmd.ExtraFiles = []*os.File{repliesInJava}
	j.input, err = j.cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, j.cmd.Start())
	t.Cleanup(func() {
		j.kill()
		replies.Close()
		if t.Failed() {
			t.Logf("the output of %s is in %s, and ends with:\n%s", p.class, j.logFile, kafka.Tail(j.output()))
			return
		}
		os.Remove(j.logFile)
	})
	return j
}

// try sends a command to a program that runs Commands.serve, and returns its result. An error lists the exception and its causes.
// A program that does not answer in time is killed.
func (j *jvm) try(format string, a ...any) (string, error) {
	command := fmt.Sprintf(format, a...)
	limit := time.AfterFunc(patience, func() { j.cmd.Process.Kill() })
	defer limit.Stop()
	_, writeErr := fmt.Fprintln(j.input, command)
	reply, readErr := j.replies.ReadString('\n')
	if err := errors.Join(writeErr, readErr); err != nil {
		return "", fmt.Errorf("%s: the JVM has ended, or has not answered within %v: %w", command, patience, err)
	}
	outcome, result, _ := strings.Cut(strings.TrimSuffix(reply, "\n"), " ")
	if outcome != "ok" {
		return "", fmt.Errorf("%s: %s", command, result)
	}
	return result, nil
}

// run is try for a command that has to succeed.
func (j *jvm) run(t testing.TB, format string, a ...any) string {
	t.Helper()
	result, err := j.try(format, a...)
	require.NoError(t, err)
	return result
}

// stop sends a signal, such as SIGTERM for an orderly stop, and waits for the end of the program.
func (j *jvm) stop(signal os.Signal) {
	limit := time.AfterFunc(patience, func() { j.cmd.Process.Kill() })
	defer limit.Stop()
	j.cmd.Process.Signal(signal)
	j.cmd.Wait()
}

func (j *jvm) kill() { j.stop(os.Kill) }

// output returns all that the program has printed.
func (j *jvm) output() string {
	text, err := os.ReadFile(j.logFile)
	if err != nil {
		return err.Error()
	}
	return string(text)
}
