package logstore

import (
	"io/fs"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/test/needs"
)

// syncCounter counts the syncs of real files and directories.
type syncCounter struct {
	vfs.FS
	syncs atomic.Int64
}

type countedFile struct {
	vfs.File
	of *syncCounter
}

func (c *syncCounter) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.Open(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return countedFile{f, c}, nil
}

func (c *syncCounter) SyncDir(string) error { c.syncs.Add(1); return nil }
func (f countedFile) Sync() error           { f.of.syncs.Add(1); return nil }

func TestACheckpointOfManyLogsSyncsTheVolumeInstead(t *testing.T) {
	disk, dir := &syncCounter{FS: vfs.OS{}}, t.TempDir()
	probe, err := disk.Open(dir+"/probe", os.O_CREATE|os.O_RDWR, 0o644)
	require.NoError(t, err)
	defer probe.Close()
	volume, ok := vfs.VolumeOf(probe)
	if !ok {
		needs.Skip(t, "the temporary directory is on neither ext4 nor XFS")
	}
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		f.startOn(disk, []string{"log.dirs=" + dir})
		f.Activate(nil)
		var numbers []int32
		for i := range int32(minSharedFlush) {
			numbers = append(numbers, i)
		}
		logs := f.join(f.open(numbers...)...)
		for _, l := range logs {
			defer l.Partition().Abandon()
			f.put(l, "a")
		}
		logs[0].Partition().Roll()
		disk.syncs.Store(0)
		time.Sleep(journalFileAge + time.Second)
		require.Less(t, disk.syncs.Load(), int64(minSharedFlush/2))
		require.False(t, logs[0].Partition().Segments()[1].Provisional())
		for _, l := range logs {
			require.EqualValues(t, 1, l.Partition().RecoveryPoint())
			epochs, _ := os.ReadFile(l.Partition().Dir() + "/leader-epoch-checkpoint")
			require.Equal(t, "0\n1\n0 0\n", string(epochs))
		}

		p := logs[1].Partition()
		f.put(logs[1], "b")
		overtaken, ok := p.Durability().BeginSharedFlush(volume)
		require.True(t, ok)
		require.NoError(t, p.By(removal.None()).Truncate(1))
		f.write(logs[1], 1)
		require.False(t, overtaken.Rename() && overtaken.Finish())
		require.EqualValues(t, 1, p.RecoveryPoint())
	})
}
