package cluster

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

const adviceForMixedFiles = "move its log directory aside, and start it empty if other nodes have all its data; otherwise restore the backup"

func TestRemediesForABackupThatWasCopiedOverNewerFiles(t *testing.T) {
	follow := func(restore bool, excluded ...string) func(*story) {
		return func(s *story) {
			backup := s.copyBackupOverNewerFiles("", excluded...)
			s.awaitHealthSays(adviceForMixedFiles)
			s.whileStopped(4, func(disk vfs.FS) {
				require.NoError(s, disk.Rename("/data", "/aside"))
				if restore {
					s.copyFiles(backup, disk, "/data", excluded...)
				}
			})
			s.requireKeyStaysDeleted()
		}
	}
	followEach(t, map[string]func(*story){"start empty": follow(false), "restore again": follow(true, ".deleted", ".tmp")})
}

func TestRemediesForALostSegmentOfAnOnlyReplica(t *testing.T) {
	const file = "/data/table-0/00000000000000000000.log"
	followEach(t, map[string]func(*story){"put a copy back": func(s *story) {
		s.mustRun("topic create table --partitions 1 --replication-factor 1 --config cleanup.policy=compact --config segment.ms=1000 " +
			"--config delete.retention.ms=1000 --config min.cleanable.dirty.ratio=0.01")
		s.mustRun("reassign start table:0=4")
		s.appendRecords("table", "gone=1", "kept=1")
		outdated, err := vfs.ReadFile(s.nodes[4].disk, file)
		require.NoError(s, err)
		s.deleteKeyForGood()
		s.whileStopped(4, func(disk vfs.FS) {
			require.NoError(s, disk.Rename(file, "/copy"))
		})
		s.awaitHealthSays("--accept-loss")
		s.whileStopped(4, func(disk vfs.FS) { require.NoError(s, vfs.WriteFile(disk, file, outdated)) })
		s.awaitHealthSays(file + " is not the segment that this log had. If only this file was copied in, stop the node, move the file away")
		s.whileStopped(4, func(disk vfs.FS) { require.NoError(s, disk.Rename(file, "/outdated")) })
		s.awaitHealthSays("--accept-loss")
		s.whileStopped(4, func(disk vfs.FS) { require.NoError(s, disk.Rename("/copy", file)) })
		s.awaitInSync()
		require.NotContains(s, s.expectCommand(0, "consume table --until end --format %k,", "kept,"), "gone")
		s.mustRun("scrub table")
	}})
}

// loseOnAllReplicas changes the first segment of a compacted topic on three brokers, and gives up what that has cost.
func (s *story) loseOnAllReplicas(change func(content []byte) []byte) {
	s.mustRun("topic create table --partitions 1 --replication-factor 3 --config cleanup.policy=compact")
	s.mustRun("reassign start table:0=4,1,2")
	for _, r := range []string{"alice=1", "bob=1", "carol=1", "alice=2"} {
		s.appendRecords("table", r)
	}
	s.mustRun("compaction run table --wait")
	s.appendRecords("table", "last=1")
	time.Sleep(2 * time.Minute) // The metadata record the progress.
	for _, id := range []int32{4, 1, 2} {
		s.nodes[id].killProcess()
		s.changeFirstSegment(s.nodes[id].disk, change)
	}
	s.startTogether(4, 1, 2)
	s.awaitInSync()
	s.commandLine("scrub table --wait 5s")
	s.awaitHealthSays("--accept-loss")
	s.commandLine("scrub table --accept-loss --broker 4")
	s.commandLine("scrub table --accept-loss")
	s.mustRun("scrub table")
}

func (s *story) changeFirstSegment(disk vfs.FS, change func(content []byte) []byte) {
	const file = "/data/table-0/00000000000000000000.log"
	content, err := vfs.ReadFile(disk, file)
	require.NoError(s, err)
	require.NoError(s, vfs.WriteFile(disk, file, change(content)))
}

func TestRemediesForACompactedSegmentThatNoReplicaHas(t *testing.T) {
	followEach(t, map[string]func(*story){
		// The first replica that gives it up has no byte left to compact, and the others wait for that pass.
		"all of it": func(s *story) {
			s.loseOnAllReplicas(func([]byte) []byte { return nil })
			s.expectCommand(0, "consume table --until end --format %k,", "last,")
		},
		"one batch, and later its end": func(s *story) {
			s.loseOnAllReplicas(func(content []byte) []byte { return bytes.Replace(content, []byte("bob"), []byte("bad"), 1) })
			s.whileStopped(4, func(disk vfs.FS) {
				s.changeFirstSegment(disk, func(content []byte) []byte { return content[:bytes.Index(content, []byte("carol"))+len("carol")+3] })
			})
			s.awaitHealthSays("truncate -s +1")
			s.whileStopped(4, func(disk vfs.FS) {
				s.changeFirstSegment(disk, func(content []byte) []byte { return append(content, 0) })
			})
			s.awaitInSync()
			s.mustRun("scrub table")
			s.expectCommand(0, "consume table --until end --format %k,", "carol,alice,last,")
			s.expectCommand(0, "audit --topic table", "all replicas agree")
		},
	})
}

// Health names the damaged file, so no later record may be in it.
func TestACopyOfADamagedActiveSegmentCostsNoLaterRecords(t *testing.T) {
	const file = "/data/single-0/00000000000000000000.log"
	runStory(t, func(t *testing.T, s *story) {
		s.mustRun("topic create single --partitions 1 --replication-factor 1")
		s.mustRun("reassign start single:0=2")
		s.appendRecords("single", "first=1")
		s.appendRecords("single", "second=1")
		n := s.nodes[2]
		intact, err := vfs.ReadFile(n.disk, file)
		require.NoError(t, err)
		s.whileStopped(2, func(disk vfs.FS) {
			require.NoError(t, vfs.WriteFile(disk, file, bytes.Replace(intact, []byte("first"), []byte("wrong"), 1)))
		})
		s.awaitInSync()
		s.commandLine("scrub single --wait 1s")
		s.awaitHealthSays("--accept-loss")
		time.Sleep(2 * time.Second)
		s.appendRecords("single", "third=1")
		n.killProcess()
		require.NoError(t, vfs.WriteFile(n.disk, file, intact))
		require.NoError(t, n.start())
		s.awaitInSync()
		s.expectCommand(0, "consume single --until end --format %k,", "first,second,third,")
		s.mustRun("scrub single")
	})
}

// Such a log is either refused or made right from the tier.
func TestRemediesForABackupThatWasCopiedOverATieredLog(t *testing.T) {
	cases := map[string]func(*story){}
	for name, settings := range map[string]string{
		"compacted on the disk":      "local.retention.ms=30000",
		"compacted only in the tier": "local.retention.ms=1000 --config min.compaction.lag.ms=15000",
	} {
		for _, excluded := range [][]string{nil, {".deleted", ".tmp"}} {
			cases[fmt.Sprint(name, excluded)] = func(s *story) {
				s.copyBackupOverNewerFiles("--config remote.storage.enable=true --config "+uploadSoon+" --config "+settings, excluded...)
				time.Sleep(20 * time.Second)
				if _, health := s.commandLine("health"); strings.Contains(health, adviceForMixedFiles) {
					s.restartWith(s.nodes[4], memfs.New())
				}
				s.requireKeyStaysDeleted()
				s.mustRun("tier leave table")
				s.requireKeyStaysDeleted()
			}
		}
	}
	followEach(t, cases)
}

// copyBackupOverNewerFiles gives node 4 files from before the deletion of a key whose tombstone is gone. The newest segment survives
// the copy, so the log is as long as before.
func (s *story) copyBackupOverNewerFiles(flags string, excluded ...string) (backup vfs.FS) {
	s.mustRun("topic create table --partitions 1 --replication-factor 3 --config cleanup.policy=compact --config segment.ms=1000 " +
		"--config delete.retention.ms=1000 --config min.cleanable.dirty.ratio=0.01 " + flags)
	s.mustRun("reassign start table:0=4,1,2")
	s.appendRecords("table", "gone=1", "kept=1")
	s.whileStopped(4, func(vfs.FS) { backup = s.nodes[4].disk.CrashClone(1, 100) })
	s.awaitInSync()
	s.deleteKeyForGood()
	s.writeNext()
	s.whileStopped(4, func(disk vfs.FS) { s.copyFiles(backup, disk, "/data", excluded...) })
	return backup
}

func (s *story) deleteKeyForGood() {
	s.appendRecords("table", "gone")
	for range 20 {
		time.Sleep(2 * time.Second)
		s.appendRecords("table", "last=1")
	}
	require.NotContains(s, s.mustRun("consume table --until end --format %k,"), "gone")
}

func (s *story) requireKeyStaysDeleted() {
	s.awaitInSync()
	s.mustRun("leader elect table")
	require.Same(s, s.nodes[4], s.leader("table", 0))
	require.NotContains(s, s.expectCommand(0, "consume table --until end --format %k,", "kept,"), "gone")
	s.expectCommand(0, "audit --topic table", "all replicas agree")
}

func (s *story) whileStopped(id int32, do func(disk vfs.FS)) {
	n := s.nodes[id]
	require.NoError(s, n.stop())
	do(n.disk)
	require.NoError(s, n.start())
}

func (c *cluster) copyFiles(from, to vfs.FS, dir string, excluded ...string) {
	entries, err := from.ReadDir(dir)
	require.NoError(c, err)
	require.NoError(c, to.MkdirAll(dir, 0o755))
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			c.copyFiles(from, to, name, excluded...)
		}
		if e.IsDir() || slices.Contains(excluded, path.Ext(name)) {
			continue
		}
		content, err := vfs.ReadFile(from, name)
		require.NoError(c, err)
		require.NoError(c, vfs.WriteFile(to, name, content))
	}
}
