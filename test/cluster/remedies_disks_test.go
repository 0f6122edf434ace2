package cluster

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

func TestRemediesForDisks(t *testing.T) {
	followEach(t, map[string]func(*story){
		"refused writes":     inTurn(endRefusalsOfADisk, raiseTheLimitOfOpenFiles, freeTheDiskOfAController),
		"no room for a copy": inTurn(makeRoomForADownload, makeRoomForAMove, makeRoomForARepair),
		"bad blocks":         inTurn(replaceADiskThatDamagesIndexes, endReadErrorsOfADisk, uploadAgain),
		"directories":        inTurn(keepOnlyOnBroker4, correctTheIdentity, putALogDirectoryBack, moveASecondFolderAway, uploadAgain),
	})
}

// whileWriting runs something beside writes that may have to wait for it, and then adds a round.
func (s *story) whileWriting(do func()) {
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { s.appendRecords("state", "gone=1", "waited=1", "gone") })
	do()
	writer.Wait()
	require.Contains(s, s.serves(s.leader("state", 0), "state", kgo.ReadCommitted()).values, "waited")
	s.appendRecords("state", "waited")
	s.writeNext()
}

// Broker 4 has the only replicas, and needs no restart.
func endRefusalsOfADisk(s *story) {
	awaitWarning := s.watchLog()
	disk := s.nodes[4].restartOnFaultyDisk()
	s.assignTo("4")
	for _, fault := range []struct {
		cause  error
		remedy string
	}{{syscall.EROFS, "make the file system writable"}, {syscall.EDQUOT, "raise its quota or free inodes"}} {
		disk.SetHook(failing(faultfs.OpCreate|faultfs.OpWrite, "/data", fault.cause))
		s.whileWriting(func() {
			defer disk.SetHook(nil)
			awaitWarning(fault.remedy)
		})
		s.mustRun("health --wait 1m")
	}
}

// The nodes share one process, so the disk gives the error of a limit. It ends with the remedy; a higher limit takes a restart.
func raiseTheLimitOfOpenFiles(s *story) {
	n := s.nodes[4]
	for _, remedy := range []func(){
		func() { s.mustRun("config alter broker 4 --set max.connections=100") },
		func() {
			_ = n.stop() // It cannot write its checkpoints.
			require.NoError(s, n.start())
		},
	} {
		s.settle()
		awaitWarning := s.watchLog()
		disk := n.restartOnFaultyDisk()
		disk.SetHook(failing(faultfs.OpOpen|faultfs.OpCreate, "/data", syscall.EMFILE))
		s.whileWriting(func() {
			defer disk.SetHook(nil)
			awaitWarning("raise the limit of open files, or let fewer clients connect with max.connections")
			remedy()
		})
	}
}

// Afterwards the majority needs that controller.
func freeTheDiskOfAController(s *story) {
	disk := s.nodes[2].restartOnFaultyDisk()
	disk.SetHook(failing(faultfs.OpCreate|faultfs.OpWrite, "/data/"+model.ClusterMetadataTopic, syscall.ENOSPC))
	s.setTopicConfigs("plain", "retention.ms=-1")
	s.awaitHealthSays("delete files of other programs")
	disk.SetHook(nil)
	s.mustRun("health --wait 1m")
	require.NoError(s, s.nodes[3].stop())
	s.mustRun("topic delete plain")
	s.writeNext()
	require.NoError(s, s.nodes[3].start())
}

// fillBroker4 leaves it room for records, but not for copies. It returns the function that frees the space again.
func (s *story) fillBroker4() (free func()) {
	const reserve = 4 << 20

	disk := s.nodes[4].disk
	s.mustRun(fmt.Sprint("config alter broker default --set log.dir.reserve.bytes=", reserve))
	require.NoError(s, vfs.WriteFile(disk, "/other", make([]byte, reserve))) // A reserve is half of the volume at most.
	time.Sleep(6 * time.Second)
	total, unused, err := disk.Usage("/data")
	require.NoError(s, err)
	disk.SetCapacity(total - unused + reserve + reserve/16)
	time.Sleep(6 * time.Second)
	return func() { disk.SetCapacity(total) }
}

func makeRoomForADownload(s *story) {
	stall := func(topic string) {
		s.mustRun("tier leave --no-wait " + topic)
		time.Sleep(3 * time.Second)
		s.expectCommand(0, "tier leave --no-wait "+topic, "free space there, move replicas away, or cancel it")
	}
	free := s.fillBroker4()
	stall("events")
	s.expectCommand(0, "tier leave events --cancel", "stays in tiered storage")
	s.check()
	stall("events")
	s.mustRun("reassign start events:0=1,2,3")
	s.expectCommand(0, "tier leave events", leftTheTier)
	stall("state")
	free()
	s.expectCommand(0, "tier leave state", leftTheTier)
	s.mustRun("reassign start events:0=1,2,3,4")
}

func makeRoomForAMove(s *story) {
	n := s.nodes[4]
	n.restart("log.dirs=/data,/more")
	free := s.fillBroker4()
	s.mustRun("logdir move events state --broker 4 --to /more")
	s.awaitHealthSays("2 moves between the log directories of broker 4 wait")
	s.mustRun("logdir move events --broker 4 --to /data")
	s.awaitHealthSays("1 moves between")
	free()
	s.await("the move", func() bool { return len(n.pathsIn("/more", "state-0")) > 0 })
	require.NotContains(s, s.mustRun("health --wait 1m"), "moves")
}

func makeRoomForARepair(s *story) {
	defer s.fillBroker4()()
	s.nodes[4].damageBatches("events", containing("aborted"))
	s.expectCommand(1, "scrub events --wait 5s")
	s.awaitHealthSays("free space there, or lower log.dir.reserve.bytes")
	s.mustRun("config alter broker default --set log.dir.reserve.bytes=1000000")
	s.mustRun("health --wait 2m")
	s.mustRun("scrub events")
	uploadAgain(s)
}

// holdUploads also lifts the local retention, which would close the active segment within seconds, and so have it uploaded.
const holdUploads = "topic alter TOPIC --config remote.upload.interval.ms=3600000 --config local.retention.ms=-2"

// keepOnlyOnBroker4 writes a round that neither another replica nor the tier has.
func keepOnlyOnBroker4(s *story) {
	s.assignTo("4")
	s.onTiered(holdUploads)
	s.writeNext()
}

func uploadAgain(s *story) { s.onTiered(tierAgain) }

func correctTheIdentity(s *story) {
	const path = "/data/meta.properties"

	n := s.nodes[4]
	twin := *n
	require.ErrorContains(s, twin.start(), "stop it, or give this one another directory")
	require.NoError(s, n.stop())
	require.ErrorContains(s, n.start("node.id=5"), "correct node.id or log.dirs")

	intact := n.file(path)
	require.NoError(s, vfs.WriteFileAtomic(n.disk, path, bytes.Replace(intact, []byte("node.id=4"), []byte("node.id=9"), 1)))
	require.ErrorContains(s, n.start(), "correct cluster.id and node.id if they are damaged, and remove the line #crc32c")
	require.NoError(s, vfs.WriteFileAtomic(n.disk, path, regexp.MustCompile(`#crc32c.*\n`).ReplaceAll(intact, nil)))
	require.NoError(s, n.start())
}

func putALogDirectoryBack(s *story) {
	n := s.nodes[4]
	n.restart("log.dirs=/data,/more")
	require.NoError(s, n.stop())
	require.NoError(s, n.start("log.dirs=/more"))
	s.awaitHealthSays("mount its disk or correct log.dirs")
	n.restart("log.dirs=/data,/more")
}

// An operator has copied a folder to another directory, and has left the original.
func moveASecondFolderAway(s *story) {
	n := s.nodes[4]
	require.NoError(s, n.stop())
	require.NoError(s, n.disk.MkdirAll("/more/state-0", 0o700))
	for _, path := range n.pathsIn("/data/state-0", "") {
		require.NoError(s, vfs.WriteFileAtomic(n.disk, "/more"+path[len("/data"):], n.file(path)))
	}
	awaitWarning := s.watchLog()
	require.NoError(s, n.start("log.dirs=/data,/more"))
	awaitWarning("stop the broker and move one of the folders away")
	require.NoError(s, n.stop())
	require.NoError(s, n.disk.Rename("/data/state-0", "/away"))
	require.NoError(s, n.start("log.dirs=/data,/more"))
}

// The rebuilt indexes serve the records, and so does the new disk.
func replaceADiskThatDamagesIndexes(s *story) {
	n, awaitWarning := s.nodes[4], s.watchLog()
	s.keepOnDisks()
	n.restart()
	for _, path := range n.pathsIn("/data/events-0", ".timeindex") {
		require.NoError(s, vfs.WriteFile(n.disk, path, bytes.Repeat([]byte{1}, len(n.file(path)))))
	}
	s.expectCommand(0, "scrub events", "1 repaired")
	awaitWarning("have been rebuilt from the log; check the disk")
	s.check()
	n.replaceDisk()
	s.awaitInSync()
	require.NotContains(s, s.mustRun("scrub events"), "were wrong")
}

// As with a loose cable, a read and its two repetitions fail, and the check that follows finds no bad block.
// Nothing else has the last round, and the broker needs no restart.
func endReadErrorsOfADisk(s *story) {
	keepOnlyOnBroker4(s)
	awaitWarning := s.watchLog()
	disk := s.nodes[4].restartOnFaultyDisk()
	var reads atomic.Int32
	disk.SetReadHook(func(call faultfs.Call) error {
		if strings.HasPrefix(call.Path, "/data/events-0/") && strings.HasSuffix(call.Path, ".log") && reads.Add(1)%4 != 0 {
			return syscall.EIO
		}
		return nil
	})
	_, output := invocation{dial: s.dialAsCommand, patience: 5 * time.Second}.run(s.Context(), "consume events --until end --format %k, --bootstrap "+hostOf(1))
	require.NotContains(s, output, fmt.Sprint("k", s.rounds[len(s.rounds)-1]))
	awaitWarning("has failed with an I/O error: check the kernel's log and the disk")
	disk.SetReadHook(nil)
	s.mustRun("health --wait 2m")
}
