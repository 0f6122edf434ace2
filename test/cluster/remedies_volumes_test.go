package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestRemediesForVolumes(t *testing.T) {
	followEach(t, map[string]func(*story){
		"of one broker": inTurn(repairTheDiskOfTheAuditLog, stopACoordinatorThatCannotLoad, speedUpADisk, mountOrRemoveALink,
			restartOnADiskThatWasMountedLate, closeTheMetadataLogToOthers),
		"replaced by a copy": inTurn(chooseAfterASwap(1, "data", "original"), chooseAfterASwap(2, "metadata", "original"),
			chooseAfterASwap(3, "data", "nothing"), chooseAfterASwap(4, "data", "copy")),
	})
}

// The lines that had to wait are written afterwards. They go to the node's log, because the rotation of a file never ends its
// goroutine, which virtual time does not allow.
func repairTheDiskOfTheAuditLog(s *story) {
	n, usual, repaired := s.nodes[4], s.log, make(chan struct{})
	repair := sync.OnceFunc(func() { close(repaired) })
	defer repair()
	var lines sharedOutput
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(&lines), zap.InfoLevel)
	s.log = zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.LoggerName == "n4.audit" {
			<-repaired
		}
		return nil
	}))
	require.NoError(s, n.stop())
	require.ErrorContains(s, n.start("audit.log.file="+s.TempDir()), "leave the property empty to write to the node's log")
	require.NoError(s, n.start("audit.log.level=changes"))
	s.log = usual
	s.mustRun("reassign start plain:0=4,3,2")
	s.mustRun("leader elect plain")
	for range 3 {
		s.appendRecords("plain", "a=1")
		s.mustRun("topic delete-records plain --all --execute")
	}
	s.writeNext()
	time.Sleep(30 * time.Second)
	s.expectCommand(1, "health", "free or repair its disk")
	repair()
	s.mustRun("health --wait 1m")
	n.restart()
	require.Equal(s, 3, strings.Count(lines.text.String(), "DeleteRecords"))
}

// The damaged record has a valid checksum. Otherwise the broker would repair it, or give way, by itself.
func stopACoordinatorThatCannotLoad(s *story) {
	const folder = "/data/" + model.GroupMetadataTopic + "-0"

	n := s.nodes[4]
	s.mustRun("reassign start " + model.GroupMetadataTopic + ":0=4,1,2")
	s.commitOffset(doomedKey, "events", 2)
	s.commitOffset("later", "events", 3)
	require.NoError(s, n.stop())
	for _, path := range n.pathsIn(folder, ".log") {
		segment := n.file(path)
		for b := range record.Split(segment) {
			if i := bytes.Index(b, []byte(doomedKey)); i >= 0 {
				b[i-2] = 0x7f // the length of the group's name
				binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
			}
		}
		require.NoError(s, vfs.WriteFileAtomic(n.disk, path, segment))
	}
	leadAgain := func() {
		require.NoError(s, n.start())
		s.awaitInSync()
		s.mustRun("leader elect " + model.GroupMetadataTopic)
		time.Sleep(3 * time.Second)
		require.Equal(s, n.id, s.leader(model.GroupMetadataTopic, 0).id)
	}
	leadAgain()
	s.expectCommand(1, "health", "stop the broker, so that another replica leads", "move the partition's folder")
	require.NoError(s, n.stop())
	require.EqualValues(s, 2, s.committedOffset(doomedKey, "events").At)
	require.NoError(s, n.disk.Rename(folder, "/away"))
	leadAgain()
	require.EqualValues(s, 2, s.committedOffset(doomedKey, "events").At)
	require.EqualValues(s, 3, s.committedOffset("later", "events").At)
}

func speedUpADisk(s *story) {
	s.mustRun("topic create synced --partitions 1 --replication-factor 4 --config flush.messages=1")
	s.settle()
	disk := s.nodes[4].restartOnFaultyDisk(noCheckpoints...)
	load := s.produceEvery("synced", 500*time.Millisecond)
	load.awaitProgress(10)
	for _, fault := range []struct {
		delay  time.Duration
		remedy string
	}{{1200 * time.Millisecond, "check the disk, its limits on I/O"}, {20 * time.Second, "check the kernel's log and the storage"}} {
		disk.SetHook(func(call faultfs.Call) error {
			// Other files are synced under a mutex, and a wait for that would stop the virtual clock.
			segment := filepath.Dir(call.Path) == "/data/synced-0" && filepath.Ext(call.Path) == ".log"
			if call.Op == faultfs.OpSync && (segment || filepath.Ext(call.Path) == ".wal" || strings.HasPrefix(call.Path, "/data/.")) {
				time.Sleep(fault.delay)
			}
			return nil
		})
		s.awaitHealthSays(fault.remedy)
		disk.SetHook(nil)
		s.mustRun("health --wait 3m")
	}
	load.end()
}

// Broker 4 runs on the real file system, because the one in memory has no links.
func mountOrRemoveALink(s *story) {
	n, root, awaitWarning := s.nodes[4], s.TempDir(), s.watchLog()
	link, mounted, unmounted := filepath.Join(root, "data", "state-0"), filepath.Join(root, "mounted"), filepath.Join(root, "unmounted")
	restartAfter := func(change func() error) {
		require.NoError(s, n.stop())
		require.NoError(s, change())
		require.NoError(s, n.startOn(vfs.OS{}, "log.dirs="+filepath.Dir(link), "remote.log.cache.dir="+filepath.Join(root, "cache")))
	}
	restartAfter(func() error { return nil })
	s.awaitInSync()
	keepOnlyOnBroker4(s)
	restartAfter(func() error { return errors.Join(os.Rename(link, unmounted), os.Symlink(mounted, link)) })
	awaitWarning("the link leads nowhere; mount its disk, or remove the link")
	restartAfter(func() error { return os.Rename(unmounted, mounted) })
	s.check()

	s.assignTo("4,3")
	restartAfter(func() error { return os.Rename(mounted, unmounted) })
	s.expectCommand(1, "health", "state-0")
	restartAfter(func() error { return os.Remove(link) })
	uploadAgain(s)
}

// Only the real file system tells two directories at one path apart.
func restartOnADiskThatWasMountedLate(s *story) {
	n, root, awaitWarning := s.nodes[4], s.TempDir(), s.watchLog()
	startIn := func(dir string) {
		require.NoError(s, n.startOn(vfs.OS{}, "log.dirs="+root+dir, "remote.log.cache.dir="+root+"/cache"))
		s.check()
	}
	for _, dir := range []string{"/disk", "/data"} {
		require.NoError(s, n.stop())
		startIn(dir)
	}
	synctest.Wait() // A mount has no moment in which the path is missing.
	require.NoError(s, errors.Join(os.Rename(root+"/data", root+"/hidden"), os.Rename(root+"/disk", root+"/data")))
	awaitWarning("nothing is written to it until the node is restarted")
	_ = n.stop() // It has failed.
	startIn("/data")
}

// chooseAfterASwap replaces a directory of a running node with an older copy. The node has the only replica of a topic, unless it
// is to keep nothing.
func chooseAfterASwap(id int32, dir, keep string) func(*story) {
	return func(s *story) {
		n, root, topic := s.nodes[id], s.TempDir(), fmt.Sprint("only-on-", id)
		path, older, hidden := filepath.Join(root, dir), root+"/older", root+"/hidden"
		start := func() error {
			return n.startOn(vfs.OS{}, "log.dirs="+root+"/data", "metadata.log.dir="+path, "remote.log.cache.dir="+root+"/cache")
		}
		require.NoError(s, errors.Join(n.stop(), start()))
		s.awaitInSync()
		s.createTopic(topic, 1, 1)
		replicas := fmt.Sprint(id)
		if keep == "nothing" {
			replicas += ",1,2"
		}
		s.mustRun("reassign start " + topic + ":0=" + replicas)
		s.appendRecords(topic, "a=1")
		synctest.Wait()
		require.NoError(s, os.CopyFS(older, os.DirFS(path)))
		s.appendRecords(topic, "b=2")
		s.writeNext()

		before := checksumsBelow(s, older)
		synctest.Wait()
		require.NoError(s, errors.Join(os.Rename(path, hidden), os.Rename(older, path)))
		select {
		case err := <-n.node.Failed():
			require.ErrorContains(s, err, "if it is a copy, first put the original back")
		case <-time.After(10 * time.Second):
			s.Fatal("the node has not noticed the copy")
		}
		_ = n.stop() // It has failed.
		require.ErrorContains(s, start(), "or start empty if other nodes have the data; to start on it although it may lack newer records, delete "+path+"/kbroker-replaced")
		require.NoError(s, os.Remove(path+"/kbroker-replaced"))
		require.Equal(s, before, checksumsBelow(s, path))

		want := "a=1,b=2,"
		switch keep {
		case "original":
			require.NoError(s, errors.Join(os.Rename(path, older), os.Rename(hidden, path)))
		case "nothing":
			require.NoError(s, os.Rename(path, older))
		case "copy":
			want = "a=1,"
		}
		require.NoError(s, start())
		s.awaitInSync()
		require.Equal(s, want, s.expectCommand(0, "consume "+topic+" --until end --format %k=%v,"))
	}
}

func checksumsBelow(s *story, dir string) map[string]uint32 {
	files, sums := os.DirFS(dir), map[string]uint32{}
	require.NoError(s, fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		sums[name] = crc32.ChecksumIEEE(content)
		return err
	}))
	return sums
}

// foreignFiles is the real file system for a user who may write the files, but does not own them.
type foreignFiles struct{ vfs.OS }

func (foreignFiles) Chmod(string, os.FileMode) error { return os.ErrPermission }

func closeTheMetadataLogToOthers(s *story) {
	n, root := s.nodes[2], s.TempDir()
	folder := filepath.Join(root, model.ClusterMetadataTopic+"-0")
	require.NoError(s, os.Mkdir(folder, 0o700))
	warningsWith := func(mode os.FileMode) int {
		core, logs := observer.New(zap.WarnLevel)
		s.log = zap.New(zapcore.NewTee(s.log.Core(), core))
		require.NoError(s, n.stop())
		require.NoError(s, os.Chmod(folder, mode))
		require.NoError(s, n.startOn(foreignFiles{}, "log.dirs="+root))
		s.awaitInSync()
		return logs.FilterMessageSnippet("run chmod o-rwx on its folder").Len()
	}
	require.Equal(s, 1, warningsWith(0o775))
	require.Zero(s, warningsWith(0o770))
}
