package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/profile/profiletest"
)

func init() { profiletest.Isolate() }

func TestEnvironmentNamesTheProfileFile(t *testing.T) {
	require.Zero(t, command.ProcessEnvironment())
	path := filepath.Join(t.TempDir(), "profiles.yaml")
	t.Setenv("KBROKER_PROFILES", path)
	code, _, errOut := runCommand(t, "profile", "set", "a", "--bootstrap", "a.invalid")
	require.Zero(t, code, errOut)
	require.FileExists(t, path)
}
