package cluster

import (
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// The newest segment survives the copy, so the log is as long as before, and only seems to have a hole where the tombstone was.
func TestRemediesForABackupThatWasCopiedOverNewerFiles(t *testing.T) {
	follow := func(restore bool) func(*story) {
		return func(s *story) {
			n := s.nodes[4]
			s.mustRun("topic create table --partitions 1 --replication-factor 3 --config cleanup.policy=compact --config segment.ms=1000 " +
				"--config delete.retention.ms=1000 --config min.cleanable.dirty.ratio=0.01")
			s.mustRun("reassign start table:0=4,1,2")
			s.appendRecords("table", "gone=1", "kept=1")
			require.NoError(s, n.stop())
			backup := n.disk.CrashClone(1, 100)
			require.NoError(s, n.start())
			s.awaitInSync()
			s.appendRecords("table", "gone")
			for range 20 {
				time.Sleep(2 * time.Second)
				s.appendRecords("table", "last=1")
			}
			require.NotContains(s, s.mustRun("consume table --until end --format %k,"), "gone")
			s.writeNext()

			require.NoError(s, n.stop())
			s.copyFiles(backup, n.disk, "/data")
			require.NoError(s, n.start())
			s.awaitHealthSays("move its log directory aside, and start it empty if other nodes have all its data; otherwise restore the backup")
			require.NoError(s, n.stop())
			require.NoError(s, n.disk.Rename("/data", "/aside"))
			if restore {
				s.copyFiles(backup, n.disk, "/data")
			}
			require.NoError(s, n.start())
			s.awaitInSync()
			s.mustRun("leader elect table")
			require.NotContains(s, s.expectCommand(0, "consume table --until end --format %k,", "kept,"), "gone")
			s.expectCommand(0, "audit --topic table", "all replicas agree")
		}
	}
	followEach(t, map[string]func(*story){"start empty": follow(false), "restore again": follow(true)})
}

func (c *cluster) copyFiles(from, to vfs.FS, dir string) {
	entries, err := from.ReadDir(dir)
	require.NoError(c, err)
	require.NoError(c, to.MkdirAll(dir, 0o755))
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			c.copyFiles(from, to, name)
			continue
		}
		content, err := vfs.ReadFile(from, name)
		require.NoError(c, err)
		require.NoError(c, vfs.WriteFile(to, name, content))
	}
}
