// Package needs skips the tests that lack something on this machine, such as root or a program. A developer can still run the others,
// but the suite has not passed as a whole, so the skip must not be silent.
package needs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// logVariable names a file that lists the skipped tests. Without -v, go test shows no skip, so the Makefile prints that file.
const logVariable = "SKIPPED_TESTS"

// Skip skips a test as inconclusive. The reason says what the machine lacks.
func Skip(t testing.TB, reason string) {
	t.Helper()
	if file := os.Getenv(logVariable); file != "" {
		if err := appendLine(file, fmt.Sprintf("inconclusive: %s was skipped: %s", t.Name(), reason)); err != nil {
			t.Fatalf("The test cannot run here (%s), and that could not be reported: %v", reason, err)
		}
	}
	t.Skip("inconclusive:", reason)
}

func appendLine(file, line string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, line)
	return errors.Join(err, f.Close())
}

// Root skips a test unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Skip(t, "it needs root")
	}
}

// Programs skips a test unless all the programs are in PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Skip(t, "it needs the program "+name)
		}
	}
}
