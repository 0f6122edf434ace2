package logdir

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/checkpoint"
)

func openClaimed(t *testing.T, path string) *Dir {
	d, err := Open(vfs.OS{}, path)
	require.NoError(t, err)
	require.NoError(t, d.Claim("cluster", 1))
	return d
}

// A rename stands in for the mount.
func TestDiskThatIsMountedOverAnOpenDirectoryIsLeftAlone(t *testing.T) {
	root := t.TempDir()
	path, disk, tp := filepath.Join(root, "data"), filepath.Join(root, "disk"), model.TopicPartition{Topic: "t"}
	old := openClaimed(t, disk)
	_, err := old.Create(tp, model.NewUUID())
	require.NoError(t, err)
	require.NoError(t, old.Close(false, -1))
	before, err := vfs.ReadNames(vfs.OS{}, disk)
	require.NoError(t, err)

	d := openClaimed(t, path)
	require.NoError(t, os.Rename(path, filepath.Join(root, "hidden")))
	require.NoError(t, os.Rename(disk, path))
	require.ErrorIs(t, d.WriteCheckpoint(Incarnations, checkpoint.Offsets{}), ErrReplaced)
	_, err = d.Mark(tp, filepath.Join(path, "t-0"), PendingDelete)
	require.ErrorIs(t, err, ErrReplaced)
	_, err = d.Create(model.TopicPartition{Topic: "u"}, model.NewUUID())
	require.ErrorIs(t, err, ErrReplaced)
	require.ErrorIs(t, d.Remove(filepath.Join(path, "t-0")), ErrReplaced)
	require.ErrorIs(t, d.Try(), ErrReplaced)
	require.ErrorIs(t, d.Close(true, 1), ErrReplaced)
	after, err := vfs.ReadNames(vfs.OS{}, path)
	require.NoError(t, err)
	require.ElementsMatch(t, before, after)
}

func shell(t *testing.T, line string) {
	out, err := exec.Command("sh", "-ec", line).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestCopyThatReplacesAnOpenDirectoryIsOnlyMarked(t *testing.T) {
	for name, replace := range map[string]string{
		"of this run":                 "mv data old; cp -Rp old data",
		"without a lock":              "mv data old; mkdir data; cp old/* data",
		"of hard links":               "mv data old; mkdir data; ln old/* old/.lock data",
		"of the files":                "mkdir old; mv data/* data/.lock old; cp -Rp old/. data",
		"over the files":              "cp -Rp backup/. data",
		"of this run, over the files": "cp -Rp recent/. data",
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			require.NoError(t, openClaimed(t, "data").Close(false, -1))
			shell(t, "cp -Rp data backup")
			d := openClaimed(t, "data")
			shell(t, "cp -Rp data recent")
			for range 3 { // One length may be drawn twice.
				if exec.Command("cmp", "-s", "data/.lock", "recent/.lock").Run() == nil {
					require.NoError(t, d.WriteCheckpoint(HighWatermarks, nil))
				}
			}
			shell(t, replace)
			before, err := vfs.ReadNames(vfs.OS{}, "data")
			require.NoError(t, err)

			require.ErrorIs(t, d.WriteCheckpoint(HighWatermarks, nil), ErrReplaced)
			d.KeepBallast()
			d.CheckSpace(1<<20, 0)
			require.ErrorIs(t, d.Try(), ErrReplaced)
			require.ErrorIs(t, d.Close(true, 1), ErrReplaced)
			after, err := vfs.ReadNames(vfs.OS{}, "data")
			require.NoError(t, err)
			require.ElementsMatch(t, append(before, replacedFile), after)

			_, err = Open(vfs.OS{}, "data")
			require.ErrorIs(t, err, ErrUnconfirmedCopy)
			require.ErrorContains(t, err, "delete data/kbroker-replaced")
			shell(t, "rm data/kbroker-replaced")
			require.NoError(t, openClaimed(t, "data").Close(true, 1))
		})
	}
}

func TestMaintenanceOfAnOpenDirectoryIsNoReplacement(t *testing.T) {
	t.Chdir(t.TempDir())
	d := openClaimed(t, "data")
	for _, line := range []string{
		"cp -Rp data backup", "ln data/.lock link", "chmod -R g+w data", "touch data/.lock", "mv data moved; ln -s moved data", "rm data/.lock",
	} {
		shell(t, line)
		checkWhileRenewing(t, d)
		require.NoError(t, d.Try(), line)
	}
	require.NoError(t, d.Close(true, 1))
	next := openClaimed(t, "data")
	require.NoError(t, d.CheckPlace())
	require.NoError(t, next.Close(true, 1))
}

// renumberingFS gives a file another number whenever it is asked.
type renumberingFS struct{ vfs.OS }

type renumbered struct{ fs.FileInfo }

func (i *renumbered) SameFile(other fs.FileInfo) bool { return other == fs.FileInfo(i) }

func (renumberingFS) Stat(name string) (fs.FileInfo, error) {
	info, err := os.Stat(name)
	return &renumbered{info}, err
}

func TestOpenDirectoryMayGetANewInode(t *testing.T) {
	d, err := Open(renumberingFS{}, t.TempDir())
	require.NoError(t, err)
	require.NoError(t, d.Claim("cluster", 1))
	checkWhileRenewing(t, d)
	require.NoError(t, d.Try())
	require.NoError(t, d.Close(true, 1))
}

func checkWhileRenewing(t *testing.T, d *Dir) {
	results := make(chan error, 500)
	for range cap(results) {
		go func() { d.renewLock(); results <- d.CheckPlace() }()
	}
	for range cap(results) {
		require.NoError(t, <-results)
	}
}
