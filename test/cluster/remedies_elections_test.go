package cluster

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

func TestRemediesForElections(t *testing.T) {
	followEach(t, map[string]func(*story){
		"an awaited broker": inTurn(keepOnlyOnBroker4, bringTheAwaitedLogsBack, uploadAgain),
		"a slow broker":     inTurn(keepOnlyOnBroker4, waitForAStartingBroker, freeTheDiskOfASilentBroker, uploadAgain),
	})
}

// Broker 4 is first down, then has a failed directory, and then lacks that directory.
func bringTheAwaitedLogsBack(s *story) {
	const both = "log.dirs=/data,/more"

	n, awaitWarning := s.nodes[4], s.watchLog()
	s.loseBroker(4)
	s.awaitHealthSays("broker 4, which may hold records that the other replicas lack: start it")
	require.NoError(s, n.start(both))
	s.check()

	require.NoError(s, n.stop())
	disk := faultfs.New(n.disk, 1)
	disk.SetHook(failing(faultfs.OpLock, "/data", syscall.EIO))
	require.NoError(s, n.startOn(disk, "log.dirs=/more,/data"))
	s.awaitHealthSays("repair it and restart the broker")
	n.restart(both)
	s.check()

	require.NoError(s, n.stop())
	require.NoError(s, n.start("log.dirs=/more"))
	awaitWarning("stop this broker, and mount the missing disk or put its directory back into log.dirs")
	n.restart(both)
}

// Broker 4 has registered, and takes long to create a replica that it got while it was down.
func waitForAStartingBroker(s *story) {
	n, started := s.nodes[4], make(chan error, 1)
	s.mustRun("reassign start plain:0=1,2,3")
	s.loseBroker(4)
	s.assignToStopped("plain", 1, 2, 3, 4)
	disk := faultfs.New(n.disk, 1)
	hook, release := hangingAt(faultfs.OpMkdirAll, "/data/plain-0")
	defer release()
	disk.SetHook(hook)
	go func() { started <- n.startOn(disk) }()
	time.Sleep(5 * time.Second)
	s.expectCommand(1, "health", "broker 4, which is starting: wait for it")
	release()
	require.NoError(s, <-started)
	s.mustRun("health --wait 1m")
}

// The disk of broker 2 hangs while it creates a replica. The leader crashes and loses a record, which broker 2 might have.
func freeTheDiskOfASilentBroker(s *story) {
	hook, release := hangingAt(faultfs.OpMkdirAll, "/data/young-0")
	defer release()
	s.nodes[2].restartOnFaultyDisk().SetHook(hook)
	s.terminal().typeIn(typedLine{"kafka-topics --bootstrap-server $BROKER --create --topic young --replica-assignment 4:2 --config min.insync.replicas=1", 0, ""})
	time.Sleep(5 * time.Second)
	n := s.nodes[4]
	older := n.disk.CrashClone(1, 100)
	s.appendRecords("young", "unsynced=1")
	time.Sleep(5 * time.Second)
	s.loseBroker(4)
	n.disk = older
	require.NoError(s, n.start())
	time.Sleep(20 * time.Second)
	s.expectCommand(1, "health", "broker 2, which has not yet told where its logs end: check its log and its disks")
	release()
	s.awaitInSync()
	s.appendRecords("young", "next=2")
	require.Equal(s, []string{"0 next=2"}, s.committedRecords("young"))
}

// Below kbroker.version 4, the last leader is elected again although its logs have lost their ends. Broker 2 has those records but is
// not eligible, and broker 3 is eligible but down.
func TestRemediesForADispute(t *testing.T) {
	const cleanShutdown = "/data/.kafka_cleanshutdown"

	for name, c := range map[string]struct{ write, remedy func(*story) }{
		"start the broker": {(*story).writeNext, func(s *story) { require.NoError(s, s.nodes[3].start()) }},
		"accept the loss": {(*story).writeDoomed, func(s *story) {
			free := s.fillBroker4()
			s.onTiered("reassign start TOPIC:0=2,4 --detach")
			s.awaitHealthSays("make room there")
			free()
			s.awaitHealthSays("broker 4 has set aside committed records")
			require.NoError(s, s.nodes[3].start())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runStoryOn(t, []string{combined, brokerOnly, brokerOnly, brokerOnly}, func(t *testing.T, s *story) {
				s.assignTo("2,3,4")
				s.onTiered(holdUploads + " --config min.insync.replicas=2")
				s.lowerToLevel3()
				n, older := s.nodes[2], s.backUp().nodes[2].disk
				s.check()
				c.write(s)
				time.Sleep(2 * time.Second) // The followers learn the high watermark.
				for _, id := range []int32{4, 3, 2} {
					require.NoError(t, s.nodes[id].stop())
				}
				require.NoError(t, vfs.WriteFileAtomic(older, cleanShutdown, n.file(cleanShutdown)))
				n.disk = older
				require.NoError(t, n.start())
				require.NoError(t, s.nodes[4].start())
				s.awaitHealthSays("start one of the brokers [3], which can take over, or accept the loss by removing them")
				c.remedy(s)
				s.check()
				uploadAgain(s)
				s.writeNext()
				s.settle()
			})
		})
	}
}
