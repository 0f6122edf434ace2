//go:build upgrade

package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/kbroker/kbroker/test/internal/examples"
)

// A Go program that follows the examples of the last release still compiles, and prints the same.
func TestExamplesOfTheLastReleaseStillRun(t *testing.T) {
	r := last
	r.install(t)
	examples.Run(t, filepath.Dir(r.binary), "../..")
}
