package remedies

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForElections(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"an awaited broker": harness.InTurn(keepOnlyOnBroker4, bringTheAwaitedLogsBack, harness.UploadAgain),
		"a slow broker":     harness.InTurn(keepOnlyOnBroker4, waitForAStartingBroker, freeTheDiskOfASilentBroker, harness.UploadAgain),
	})
}

// Broker 4 is first down, then has a failed directory, and then lacks that directory.
func bringTheAwaitedLogsBack(s *harness.Story) {
	const both = "log.dirs=/data,/more"

	n, awaitWarning := s.Nodes[4], s.WatchLog()
	s.LoseBroker(4)
	s.AwaitFinding("election-waiting", "broker 4", "start it")
	require.NoError(s, n.Start(both))
	s.Check()

	require.NoError(s, n.Stop())
	disk := faultfs.New(n.Disk, 1)
	disk.SetHook(harness.Failing(faultfs.OpLock, "/data", syscall.EIO))
	require.NoError(s, n.StartOn(disk, "log.dirs=/more,/data"))
	s.AwaitFinding("election-waiting", "repair it and restart the broker")
	n.Restart(both)
	s.Check()

	require.NoError(s, n.Stop())
	require.NoError(s, n.Start("log.dirs=/more"))
	awaitWarning("stop this broker, and mount the missing disk or put its directory back into log.dirs")
	n.Restart(both)
}

// Broker 4 has registered, and takes long to create a replica that it got while it was down.
func waitForAStartingBroker(s *harness.Story) {
	n, started := s.Nodes[4], make(chan error, 1)
	s.MustRun("reassign start plain:0=1,2,3")
	s.LoseBroker(4)
	assignToStopped(s.Cluster, "plain", 1, 2, 3, 4)
	disk := faultfs.New(n.Disk, 1)
	hook, release := hangingAt(faultfs.OpMkdirAll, "/data/plain-0")
	defer release()
	disk.SetHook(hook)
	go func() { started <- n.StartOn(disk) }()
	time.Sleep(5 * time.Second)
	s.ExpectFinding(1, "election-waiting", "broker 4, which is starting")
	release()
	require.NoError(s, <-started)
	s.MustRun("health --wait 1m")
}

// The disk of broker 2 hangs while it creates a replica. The leader crashes and loses a record, which broker 2 might have.
func freeTheDiskOfASilentBroker(s *harness.Story) {
	hook, release := hangingAt(faultfs.OpMkdirAll, "/data/young-0")
	defer release()
	restartOnFaultyDisk(s.Nodes[2]).SetHook(hook)
	s.Terminal().TypeIn(harness.TypedLine{Line: "kafka-topics --bootstrap-server $BROKER --create --topic young --replica-assignment 4:2 --config min.insync.replicas=1", Code: 0, Says: ""})
	time.Sleep(5 * time.Second)
	n := s.Nodes[4]
	older := n.Disk.CrashClone(1, 100)
	s.AppendRecords("young", "unsynced=1")
	time.Sleep(5 * time.Second)
	s.LoseBroker(4)
	n.Disk = older
	require.NoError(s, n.Start())
	time.Sleep(20 * time.Second)
	s.ExpectFinding(1, "election-waiting", "broker 2", "check its log and its disks")
	release()
	s.AwaitInSync()
	s.AppendRecords("young", "next=2")
	require.Equal(s, []string{"0 next=2"}, s.CommittedRecords("young"))
}
