package kit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// keptPrefix begins the name of each temporary directory with the evidence of a failure.
const keptPrefix = "kbroker-failed-"

// KeepLogsOfFailure gives a run a directory for its logs, and removes that only if the run succeeds.
func KeepLogsOfFailure(run func(dir string) error) error {
	dir, err := os.MkdirTemp("", keptPrefix)
	if err != nil {
		return err
	}
	if err := run(dir); err != nil {
		return fmt.Errorf("%w\nthe logs of this run are kept in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

// Logger is the part of a test that Report needs.
type Logger interface{ Logf(format string, a ...any) }

// LogTo returns a Logger for a suite that is a program.
func LogTo(w io.Writer) Logger { return lineWriter{w} }

type lineWriter struct{ w io.Writer }

func (l lineWriter) Logf(format string, a ...any) { fmt.Fprintf(l.w, format+"\n", a...) }

// Report ends the nodes of a failed test. It prints their last lines, and keeps their whole output, with the goroutines of those that
// still ran, in a directory that it returns. A rare failure may leave no other evidence.
func Report(t Logger, nodes ...*kafka.Node) (dir string) {
	for _, n := range nodes {
		t.Logf("the output of node %s ends with:\n%s", n.Name(), n.Log())
	}
	quit(nodes)
	dir, err := os.MkdirTemp("", keptPrefix) // It has to outlive the test.
	if err == nil {
		err = SaveOutput(dir, nodes...)
	}
	if err != nil {
		t.Logf("the output of the nodes could not be kept: %v", err)
		return ""
	}
	t.Logf("the whole output and the properties of each node are in %s", dir)
	return dir
}

// SaveOutput writes NAME.log and NAME.properties for each node into a directory.
func SaveOutput(dir string, nodes ...*kafka.Node) error {
	err := os.MkdirAll(dir, 0o755)
	for _, n := range nodes {
		path := filepath.Join(dir, n.Name())
		properties, _ := os.ReadFile(n.ConfigFile()) // A node that never ran may have none.
		err = errors.Join(err, os.WriteFile(path+".log", []byte(n.Output()), 0o600), os.WriteFile(path+".properties", properties, 0o600))
	}
	return err
}

// quit ends the nodes. Those that run kbroker print their goroutines first.
func quit(nodes []*kafka.Node) {
	runsKBroker := func(n *kafka.Node) bool { return n.Running() && n.Software() == kafka.KBroker }
	for _, n := range nodes {
		if runsKBroker(n) {
			syscall.Kill(n.PID(), syscall.SIGQUIT)
			syscall.Kill(n.PID(), syscall.SIGCONT) // It may be frozen.
		}
	}
	// A node that outlasts the wait is killed without its goroutines.
	_ = Wait{}.Until(context.Background(), "the nodes have ended", func() bool { return !slices.ContainsFunc(nodes, runsKBroker) })
	for _, n := range nodes {
		n.Kill()
	}
}
