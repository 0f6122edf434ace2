package vfs

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/needs"
)

func TestUnsafeOptionsOfExt4(t *testing.T) {
	for options, want := range map[string][]string{
		"rw barrier data=ordered":     nil,
		"rw barrier data=journal":     nil,
		"rw nobarrier data=ordered":   {"nobarrier"},
		"rw nobarrier data=writeback": {"nobarrier", "data=writeback"},
		"rw barrier":                  {"without a journal"},
	} {
		found := unsafeOptions(strings.Fields(options))
		require.Len(t, found, len(want), options)
		for i := range want {
			require.Contains(t, found[i], want[i])
		}
	}
}

func TestTmpfsIsInMemoryAndNoVolume(t *testing.T) {
	f, err := OS{}.Open("/dev/shm", os.O_RDONLY, 0)
	if err != nil {
		needs.Skip(t, "this machine has no /dev/shm")
	}
	defer f.Close()
	_, isVolume := VolumeOf(f)
	require.True(t, InMemory(f))
	require.False(t, isVolume)
}

func TestASyncOfTheVolumeLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	f, err := OS{}.Open(dir, os.O_RDONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	v, ok := VolumeOf(f)
	if !ok {
		needs.Skip(t, "the temporary directory is on neither ext4 nor XFS")
	}
	require.False(t, InMemory(f))
	require.NoError(t, v.Sync())
	names, err := ReadNames(OS{}, dir)
	require.NoError(t, err)
	require.Empty(t, names)
}
