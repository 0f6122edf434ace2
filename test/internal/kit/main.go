package kit

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// Main is the TestMain of a suite that a flag turns on. If it is on, Main creates the workspace that the tests share, and builds
// kbroker unless another flag has named a binary.
func Main(m *testing.M, enabled *bool, binary *string, workspace **kafka.Workspace) {
	flag.Parse()
	if !*enabled {
		os.Exit(m.Run())
	}
	code, err := runInWorkspace(m, binary, workspace)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func runInWorkspace(m *testing.M, binary *string, workspace **kafka.Workspace) (code int, err error) {
	w, err := kafka.NewWorkspace()
	if err != nil {
		return 1, err
	}
	defer w.Close()
	*workspace = w
	if *binary == "" {
		if *binary, err = w.Broker(""); err != nil {
			return 1, err
		}
	}
	return m.Run(), nil
}
