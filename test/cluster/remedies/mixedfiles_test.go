package remedies

import (
	"bytes"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/test/internal/harness"
)

const adviceForMixedFiles = "move its log directory aside, and start it empty if other nodes have all its data; otherwise restore the backup"

func TestRemediesForABackupThatWasCopiedOverNewerFiles(t *testing.T) {
	follow := func(restore bool, excluded ...string) func(*harness.Story) {
		return func(s *harness.Story) {
			backup := copyBackupOverNewerFiles(s, "", excluded...)
			s.AwaitFinding("replica-cannot-open", adviceForMixedFiles)
			s.WhileStopped(4, func(disk vfs.FS) {
				require.NoError(s, disk.Rename("/data", "/aside"))
				if restore {
					s.CopyFiles(backup, disk, "/data", excluded...)
				}
			})
			requireKeyStaysDeleted(s)
		}
	}
	harness.FollowEach(t, map[string]func(*harness.Story){"start empty": follow(false), "restore again": follow(true, ".deleted", ".tmp")})
}

func TestRemediesForALostSegmentOfAnOnlyReplica(t *testing.T) {
	const file = "/data/table-0/00000000000000000000.log"
	harness.FollowEach(t, map[string]func(*harness.Story){"put a copy back": func(s *harness.Story) {
		s.MustRun("topic create table --partitions 1 --replication-factor 1 --config cleanup.policy=compact --config segment.ms=1000 " +
			"--config delete.retention.ms=1000 --config min.cleanable.dirty.ratio=0.01 --config max.compaction.lag.ms=" + harness.DistantDeadline)
		s.MustRun("reassign start table:0=4")
		s.AppendRecords("table", "gone=1", "kept=1")
		outdated, err := vfs.ReadFile(s.Nodes[4].Disk, file)
		require.NoError(s, err)
		deleteKeyForGood(s)
		s.WhileStopped(4, func(disk vfs.FS) {
			require.NoError(s, disk.Rename(file, "/copy"))
		})
		s.AwaitFinding("records-unrecoverable", "--accept-loss")
		s.WhileStopped(4, func(disk vfs.FS) { require.NoError(s, vfs.WriteFile(disk, file, outdated)) })
		s.AwaitFinding("replica-cannot-open", file+" is not the segment")
		s.WhileStopped(4, func(disk vfs.FS) { require.NoError(s, disk.Rename(file, "/outdated")) })
		s.AwaitFinding("records-unrecoverable", "--accept-loss")
		s.WhileStopped(4, func(disk vfs.FS) { require.NoError(s, disk.Rename("/copy", file)) })
		s.AwaitInSync()
		require.NotContains(s, s.ExpectCommand(0, "consume table --until end --format %k,", "kept,"), "gone")
		s.MustRun("scrub table")
	}})
}

func TestRemediesForOldestSegmentsThatAnOnlyReplicaLacks(t *testing.T) {
	followRemediesForOldestSegments(t, "4", 4)
}

func TestRemediesForOldestSegmentsThatAllReplicasLack(t *testing.T) {
	followRemediesForOldestSegments(t, "4,1,2", 4, 1, 2)
}

// A script frees space on every broker of a partition. Consumers stop at the missing records, and each way back lets them go on.
func followRemediesForOldestSegments(t *testing.T, assignment string, replicas ...int32) {
	const file, consume = "/data/clicks-0/00000000000000000000.log", "consume clicks --until end --format %k,"
	moveWhileStopped := func(s *harness.Story, from, to string) {
		for _, id := range replicas {
			s.Nodes[id].KillProcess()
			require.NoError(s, s.Nodes[id].Disk.Rename(from, to))
		}
		s.StartTogether(replicas...)
		s.AwaitInSync()
	}
	lose := func(s *harness.Story) {
		s.MustRun("topic create clicks --partitions 1 --config segment.ms=1000 --replication-factor " + strconv.Itoa(len(replicas)))
		s.MustRun("reassign start clicks:0=" + assignment)
		s.AppendRecords("clicks", "old=1")
		time.Sleep(2 * time.Second)
		s.AppendRecords("clicks", "new=1")
		time.Sleep(2 * time.Minute)
		moveWhileStopped(s, file, "/elsewhere")
		s.AwaitFinding("records-unrecoverable", "readers stop there")
		require.NotContains(s, s.ExpectCommand(1, consume), "new,")
	}
	harness.FollowEach(t, map[string]func(*harness.Story){
		"put the files back": func(s *harness.Story) {
			lose(s)
			moveWhileStopped(s, "/elsewhere", file)
			s.ExpectCommand(0, consume, "old,new,")
			s.MustRun("scrub clicks")
		},
		"give them up": func(s *harness.Story) {
			lose(s)
			s.ExpectCommand(0, "scrub clicks --accept-loss", "0-0 given up")
			s.ExpectCommand(0, consume, "new,")
			s.MustRun("scrub clicks")
		},
	})
}

// loseOnAllReplicas changes the first segment of a compacted topic on three brokers, and gives up what that has cost.
func loseOnAllReplicas(s *harness.Story, change func(content []byte) []byte) {
	s.MustRun("topic create table --partitions 1 --replication-factor 3 --config cleanup.policy=compact")
	s.MustRun("reassign start table:0=4,1,2")
	for _, r := range []string{"alice=1", "bob=1", "carol=1", "alice=2"} {
		s.AppendRecords("table", r)
	}
	s.MustRun("compaction run table --wait")
	s.AppendRecords("table", "last=1")
	time.Sleep(2 * time.Minute) // The metadata record the progress.
	for _, id := range []int32{4, 1, 2} {
		s.Nodes[id].KillProcess()
		changeFirstSegment(s, s.Nodes[id].Disk, change)
	}
	s.StartTogether(4, 1, 2)
	s.AwaitInSync()
	s.CommandLine("scrub table --wait 5s")
	s.AwaitFinding("records-unrecoverable", "--accept-loss")
	s.CommandLine("scrub table --accept-loss --broker 4")
	s.CommandLine("scrub table --accept-loss")
	s.MustRun("scrub table")
}

func changeFirstSegment(s *harness.Story, disk vfs.FS, change func(content []byte) []byte) {
	const file = "/data/table-0/00000000000000000000.log"
	content, err := vfs.ReadFile(disk, file)
	require.NoError(s, err)
	require.NoError(s, vfs.WriteFile(disk, file, change(content)))
}

func TestRemediesForACompactedSegmentThatNoReplicaHas(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		// The first replica that gives it up has no byte left to compact, and the others wait for that pass.
		"all of it": func(s *harness.Story) {
			loseOnAllReplicas(s, func([]byte) []byte { return nil })
			s.ExpectCommand(0, "consume table --until end --format %k,", "last,")
		},
		"one batch, and later its end": func(s *harness.Story) {
			loseOnAllReplicas(s, func(content []byte) []byte { return bytes.Replace(content, []byte("bob"), []byte("bad"), 1) })
			s.WhileStopped(4, func(disk vfs.FS) {
				changeFirstSegment(s, disk, func(content []byte) []byte { return content[:bytes.Index(content, []byte("carol"))+len("carol")+3] })
			})
			s.AwaitFinding("replica-cannot-open", "truncate -s +1")
			s.WhileStopped(4, func(disk vfs.FS) {
				changeFirstSegment(s, disk, func(content []byte) []byte { return append(content, 0) })
			})
			s.AwaitInSync()
			s.MustRun("scrub table")
			s.ExpectCommand(0, "consume table --until end --format %k,", "carol,alice,last,")
			s.ExpectCommand(0, "audit --topic table", "all replicas agree")
		},
	})
}

// Health names the damaged file, so no later record may be in it.
func TestACopyOfADamagedActiveSegmentCostsNoLaterRecords(t *testing.T) {
	const file = "/data/single-0/00000000000000000000.log"
	harness.RunStory(t, func(t *testing.T, s *harness.Story) {
		s.MustRun("topic create single --partitions 1 --replication-factor 1")
		s.MustRun("reassign start single:0=2")
		s.AppendRecords("single", "first=1")
		s.AppendRecords("single", "second=1")
		n := s.Nodes[2]
		intact, err := vfs.ReadFile(n.Disk, file)
		require.NoError(t, err)
		s.WhileStopped(2, func(disk vfs.FS) {
			require.NoError(t, vfs.WriteFile(disk, file, bytes.Replace(intact, []byte("first"), []byte("wrong"), 1)))
		})
		s.AwaitInSync()
		s.CommandLine("scrub single --wait 1s")
		s.AwaitFinding("records-unrecoverable", "--accept-loss")
		time.Sleep(2 * time.Second)
		s.AppendRecords("single", "third=1")
		n.KillProcess()
		require.NoError(t, vfs.WriteFile(n.Disk, file, intact))
		require.NoError(t, n.Start())
		s.AwaitInSync()
		s.ExpectCommand(0, "consume single --until end --format %k,", "first,second,third,")
		s.MustRun("scrub single")
	})
}

// Such a log is either refused or made right from the tier.
func TestRemediesForABackupThatWasCopiedOverATieredLog(t *testing.T) {
	cases := map[string]func(*harness.Story){}
	for name, settings := range map[string]string{
		"compacted on the disk":      "local.retention.ms=30000",
		"compacted only in the tier": "local.retention.ms=1000 --config min.compaction.lag.ms=15000",
	} {
		for _, excluded := range [][]string{nil, {".deleted", ".tmp"}} {
			cases[fmt.Sprint(name, excluded)] = func(s *harness.Story) {
				copyBackupOverNewerFiles(s, "--config remote.storage.enable=true --config "+harness.UploadSoon+" --config "+settings, excluded...)
				time.Sleep(20 * time.Second)
				if s.AskHealth().Has("replica-cannot-open", adviceForMixedFiles) {
					restartWith(s, s.Nodes[4], memfs.New())
				}
				requireKeyStaysDeleted(s)
				s.MustRun("tier leave table")
				requireKeyStaysDeleted(s)
			}
		}
	}
	harness.FollowEach(t, cases)
}

// copyBackupOverNewerFiles gives node 4 files from before the deletion of a key whose tombstone is gone. The newest segment survives
// the copy, so the log is as long as before.
func copyBackupOverNewerFiles(s *harness.Story, flags string, excluded ...string) (backup vfs.FS) {
	s.MustRun("topic create table --partitions 1 --replication-factor 3 --config cleanup.policy=compact --config segment.ms=1000 " +
		"--config delete.retention.ms=1000 --config min.cleanable.dirty.ratio=0.01 --config max.compaction.lag.ms=" +
		harness.DistantDeadline + " " + flags)
	s.MustRun("reassign start table:0=4,1,2")
	s.AppendRecords("table", "gone=1", "kept=1")
	s.WhileStopped(4, func(vfs.FS) { backup = s.Nodes[4].Disk.CrashClone(1, 100) })
	s.AwaitInSync()
	deleteKeyForGood(s)
	s.WriteNext()
	s.WhileStopped(4, func(disk vfs.FS) { s.CopyFiles(backup, disk, "/data", excluded...) })
	return backup
}

func deleteKeyForGood(s *harness.Story) {
	s.AppendRecords("table", "gone")
	for range 20 {
		time.Sleep(2 * time.Second)
		s.AppendRecords("table", "last=1")
	}
	require.NotContains(s, s.MustRun("consume table --until end --format %k,"), "gone")
}

func requireKeyStaysDeleted(s *harness.Story) {
	s.AwaitInSync()
	s.MustRun("leader elect table")
	require.Same(s, s.Nodes[4], s.Leader("table", 0))
	require.NotContains(s, s.ExpectCommand(0, "consume table --until end --format %k,", "kept,"), "gone")
	s.ExpectCommand(0, "audit --topic table", "all replicas agree")
}
