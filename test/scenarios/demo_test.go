package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOnlyAFailedDemoKeepsItsLogs(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var dir string
	endWith := func(result error) error {
		return keepLogsOfFailure(io.Discard, func(out io.Writer, logs string) error {
			dir = logs
			fmt.Fprintln(out, "a step")
			return result
		})
	}
	require.NoError(t, endWith(nil))
	require.NoDirExists(t, dir)

	err := endWith(errFailed)
	require.ErrorIs(t, err, errFailed)
	require.ErrorContains(t, err, dir)
	transcript, err := os.ReadFile(filepath.Join(dir, "demo.log"))
	require.NoError(t, err)
	require.Equal(t, "a step\nnot every scenario passed\n", string(transcript))
}

func TestAConfigThatTimesOutIsAnError(t *testing.T) {
	require.NoError(t, refusalOf(kadm.AlterConfigsResponses{{Name: "t"}}, nil))
	require.ErrorIs(t, refusalOf(kadm.AlterConfigsResponses{{Name: "t", Err: kerr.RequestTimedOut}}, nil), kerr.RequestTimedOut)
}
