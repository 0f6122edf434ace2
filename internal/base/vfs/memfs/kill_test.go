package memfs

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAKillLosesNothingAndMakesNothingDurable(t *testing.T) {
	f := New()
	h := create(t, f, "file", "synced")
	require.NoError(t, h.Sync())
	require.NoError(t, f.SyncDir("/"))
	_, err := h.WriteAt([]byte(", more"), 6)
	require.NoError(t, err)
	require.NoError(t, f.Rename("file", "renamed"))

	next := f.KillClone()
	_, err = h.WriteAt([]byte("LATER"), 0)
	require.NoError(t, err)
	require.NoError(t, h.Sync())
	require.Empty(t, next.OpenFiles())
	require.Equal(t, "synced, more", read(t, next, "renamed"))
	require.Equal(t, "synced", read(t, next.CrashClone(1, 0), "file"))

	again, err := next.Open("renamed", os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, again.Sync())
	require.NoError(t, next.SyncDir("/"))
	require.Equal(t, "synced, more", read(t, next.CrashClone(1, 0), "renamed"))
	require.True(t, exists(t, f.CrashClone(1, 0), "file"), "the original is not synced with its clone")
}
