package split

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/test/needs"
)

const home, away = "/data", "/data-controller"

type files = map[string]string

var (
	node   = &config.Node{ID: 1, Broker: true, Controller: true, LogDirs: []string{home}, MetadataLogDir: home}
	before = files{stateFile: `{"leaderEpoch":1}`, kraft.SegmentName(0): "first", "leader-epoch-checkpoint": "1"}
	later  = files{stateFile: `{"leaderEpoch":2}`, kraft.SegmentName(7): "second", "leader-epoch-checkpoint": "2"}
)

func writeLog(t *testing.T, fsys vfs.FS, dir string, log files) {
	folder := filepath.Join(dir, kraft.Folder)
	require.NoError(t, errors.Join(fsys.RemoveAll(folder), vfs.MkdirAllDurable(fsys, folder, 0o755)))
	for name, content := range log {
		require.NoError(t, vfs.WriteFileAtomic(fsys, filepath.Join(folder, name), []byte(content)))
	}
}

func combinedNode(t *testing.T) *memfs.FS {
	fsys := memfs.New()
	writeLog(t, fsys, home, before)
	require.NoError(t, vfs.WriteFileAtomic(fsys, home+"/"+metaFile, []byte("version=1\nnode.id=1\ncluster.id=c\n")))
	return fsys
}

func do(fsys vfs.FS) error   { return Do(fsys, node, DefaultDir(fsys, node), []byte("node.id=1\n")) }
func undo(fsys vfs.FS) error { return Undo(fsys, node) }

// startable returns the directories on which Kafka would start, after checking that each holds exactly the given log.
func startable(t *testing.T, fsys vfs.FS, want files) (dirs []string) {
	for _, dir := range []string{home, away} {
		log := files{}
		entries, _ := fsys.ReadDir(filepath.Join(dir, kraft.Folder))
		for _, e := range entries {
			if content, _ := vfs.ReadFile(fsys, filepath.Join(dir, kraft.Folder, e.Name())); filepath.Ext(e.Name()) != ".tmp" {
				log[e.Name()] = string(content)
			}
		}
		if _, err := fsys.Stat(filepath.Join(dir, metaFile)); err == nil && !strings.Contains(log[stateFile], "kbroker") {
			require.Equal(t, want, log, dir)
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// split.S1
func TestSplitAndUndoSurviveACrashAtEveryStep(t *testing.T) {
	disk := combinedNode(t)
	crashIn := func(step func(vfs.FS) error, log files, result string) {
		var crashed []*memfs.FS
		watched := faultfs.New(disk, 1)
		watched.SetHook(func(faultfs.Call) error {
			for _, percent := range []int{0, 50, 100} {
				crashed = append(crashed, disk.CrashClone(uint64(len(crashed)), percent))
			}
			return nil
		})
		require.NoError(t, step(watched))
		require.Equal(t, []string{result}, startable(t, disk.CrashClone(0, 0), log))
		for _, forward := range crashed {
			require.LessOrEqual(t, len(startable(t, forward, log)), 1)
			back := forward.CrashClone(0, 100)
			require.NoError(t, do(forward))
			require.Equal(t, []string{away}, startable(t, forward, log))
			if err := undo(back); err != nil {
				require.ErrorIs(t, err, ErrNotSplit)
			}
			require.Equal(t, []string{home}, startable(t, back, log))
		}
	}
	crashIn(do, before, away)
	writeLog(t, disk, away, later)
	crashIn(undo, later, home)
	require.Empty(t, disk.OpenFiles())
}

func TestSplitRefusals(t *testing.T) {
	fsys := combinedNode(t)
	require.ErrorContains(t, Do(fsys, node, home+"/controller", nil), "Kafka allows only partitions")
	require.ErrorContains(t, Do(fsys, node, "/", nil), "is not empty")
	require.ErrorContains(t, Do(fsys, &config.Node{Broker: true}, away, nil), "process.roles")
	require.ErrorContains(t, Do(memfs.New(), node, away, nil), "has no meta.properties of node 1")
	whileRunning := func(dir string, step func(vfs.FS) error) { // split.S2
		lock, err := fsys.Lock(dir + "/.lock")
		require.NoError(t, err)
		defer lock.Close()
		require.ErrorIs(t, step(fsys), vfs.ErrLocked)
	}
	whileRunning(home, do)
	require.Equal(t, []string{home}, startable(t, fsys, before))

	require.NoError(t, do(fsys))
	require.ErrorContains(t, Do(fsys, node, "/other", nil), away)
	whileRunning(home, undo)
	whileRunning(away, undo)
	require.Equal(t, []string{away}, startable(t, fsys, before))
	require.NoError(t, vfs.WriteFile(fsys, statePath(away), []byte(quorum.KeepOut)))
	require.ErrorContains(t, undo(fsys), "takeover export")
}

func TestSplitRefusesRootOnAnotherUsersNode(t *testing.T) {
	fsys, dir := vfs.OS{}, filepath.Join(t.TempDir(), "data")
	writeLog(t, fsys, dir, before)
	require.NoError(t, vfs.WriteFile(fsys, filepath.Join(dir, metaFile), []byte("version=1\nnode.id=1\n")))
	if os.Geteuid() != 0 || os.Chown(filepath.Join(dir, kraft.Folder), 1000, 1000) != nil {
		needs.Skip(t, "only root can give a file away")
	}
	theirs := &config.Node{ID: 1, Broker: true, Controller: true, MetadataLogDir: dir}
	require.ErrorContains(t, Do(fsys, theirs, dir+"-controller", nil), "sudo -u")
	require.ErrorContains(t, Undo(fsys, theirs), "sudo -u")
}
