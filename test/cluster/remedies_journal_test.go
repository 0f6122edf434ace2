package cluster

import (
	"bytes"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/node"
)

func TestRemediesForTheJournal(t *testing.T) {
	followEach(t, map[string]func(*story){
		"no room for the replay": freeAsMuchAsTheJournalTakes,
		"a bad block":            copyTheJournalWithZeros,
		"a file that is kept":    repairTheDiskUnderAJournal,
	})
}

func (n *clusterNode) startOn(disk vfs.FS, settings ...string) error {
	o, err := n.options(settings...)
	if o.FS = disk; err == nil {
		n.node, err = node.Start(n.c.Context(), o)
	}
	return err
}

// failing returns a hook that fails some operations on the paths with a prefix.
func failing(ops faultfs.Op, prefix string, cause error) func(faultfs.Call) error {
	return func(call faultfs.Call) error {
		if call.Op&ops != 0 && strings.HasPrefix(call.Path, prefix) {
			return cause
		}
		return nil
	}
}

// crashWithAJournal cuts the power of node 4 while it has a round of the topic state only in a journal file, and returns that.
func (s *story) crashWithAJournal(replicas string) (journal string) {
	n := s.nodes[4]
	s.onTiered(holdUploads)
	s.setTopicConfigs("state", "min.insync.replicas=1")
	s.mustRun("reassign start state:0=" + replicas)
	s.mustRun("leader elect state")
	s.write(2)
	s.appendRecords("state", "gone="+noise(100_000))
	s.write(222)
	n.kill(1, 0)
	for _, path := range n.pathsIn("/data/state-0", ".log") {
		require.False(s, bytes.Contains(n.file(path), []byte("k222")), path)
	}
	for _, path := range n.pathsIn("/data", ".wal") {
		if bytes.Contains(n.file(path), []byte("k222")) {
			journal = path
		}
	}
	require.NotEmpty(s, journal)
	return journal
}

func freeAsMuchAsTheJournalTakes(s *story) {
	n := s.nodes[4]
	s.crashWithAJournal("4")
	require.NoError(s, n.disk.RemoveAll("/data/.ballast")) // Something else has taken that space too.
	used := func() int64 {
		n.disk.SetCapacity(1 << 40)
		total, free, err := n.disk.Usage("/data")
		require.NoError(s, err)
		return total - free
	}()
	n.disk.SetCapacity(used)
	require.ErrorContains(s, n.start(), "free as much space as the files journal-*.wal take")
	for _, path := range n.pathsIn("/data", ".wal") {
		used += int64(len(n.file(path)))
	}
	n.disk.SetCapacity(used)
	require.NoError(s, n.start())
	n.disk.SetCapacity(1 << 40)
	s.check()
	s.onTiered(tierAgain)
}

// Broker 3 has the records of the bad block.
func copyTheJournalWithZeros(s *story) {
	const block = 512

	n, journal := s.nodes[4], s.crashWithAJournal("4,3")
	disk := faultfs.New(n.disk, 1)
	disk.SetReadHook(failing(faultfs.OpRead, journal, syscall.EIO))
	err := n.startOn(disk)
	require.ErrorContains(s, err, "dd conv=noerror,sync")
	require.ErrorContains(s, err, journal)

	content := n.file(journal)
	content = append(content, make([]byte, -len(content)&(block-1))...) // dd fills its last block
	clear(content[bytes.Index(content, []byte("k222"))/block*block:][:block])
	require.NoError(s, vfs.WriteFileAtomic(n.disk, journal, content))
	require.NoError(s, n.start())
	s.awaitHealthSays("has found the journal in /data damaged")
	s.check()
	s.onTiered(tierAgain)
}

// The segments of the only replica cannot be synced for a while. The power fails once the journal is gone.
func repairTheDiskUnderAJournal(s *story) {
	n, awaitWarning := s.nodes[4], s.watchLog()
	disk := n.restartOnFaultyDisk()
	s.onTiered(holdUploads)
	s.setTopicConfigs("state", "min.insync.replicas=1")
	s.mustRun("reassign start state:0=4")
	s.write(2, 4)
	disk.SetHook(failing(faultfs.OpSync, "/data/state-0/", syscall.EIO))
	time.Sleep(time.Minute)
	s.awaitHealthSays("check the disk, and do not delete the file")
	awaitWarning("restart the machine or mount the disk again before you restart the broker")
	disk.SetHook(nil)
	time.Sleep(10 * time.Second)
	require.NotContains(s, s.expectCommand(1, "health", "repair it and restart the broker"), "journal")
	n.kill(1, 0)
	require.NoError(s, n.start())
	s.check()
	s.onTiered(tierAgain)
}
