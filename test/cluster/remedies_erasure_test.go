package cluster

import (
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

const eraseFromState = "key erase state alice --yes --wait --timeout "

// Each case puts something in the way of an erasure, and does what the command says. No byte of the value may be left then.
func TestRemediesForErasures(t *testing.T) {
	erasing := func(obstruct func(*story)) func(*story) {
		return func(s *story) {
			s.setTopicConfigs("state", "local.retention.ms=-2")
			s.appendRecords("state", "alice="+markedValue)
			s.awaitUploaded("state", 9)
			obstruct(s)
			s.expectCommand(0, eraseFromState+"3m", "Receipt:")
			require.Empty(s, s.placesOfMarked())
			s.setTopicConfigs("state", dropSoon)
		}
	}
	followEach(t, map[string]func(*story){
		"a broker returns with a stray": erasing(removeTheStrayOfAnAbsentBroker),
		"a broker is wiped":             erasing(wipeARemovedBroker),
		"a failed log directory":        erasing(replaceAFailedDirectory),
		"compaction has to wait":        erasing(endTheWaitsOfCompaction),
		"a former tier":                 erasing(outlastAFormerTier),
	})
}

// obstacleToErasure returns the output of an erasure that does not end.
func (s *story) obstacleToErasure(want ...string) string {
	s.Helper()
	output := s.expectCommand(4, eraseFromState+"15s", want...)
	require.NotEmpty(s, s.placesOfMarked())
	return output
}

func removeTheStrayOfAnAbsentBroker(s *story) {
	n := s.nodes[4]
	require.NoError(s, n.stop())
	s.mustRun("reassign start state:0=1,2,3")
	s.obstacleToErasure("bring it back")
	require.NoError(s, n.start())
	stray := regexp.MustCompile(`/data/\S+-stray`).FindString(s.obstacleToErasure("-stray", "then remove it"))
	require.NoError(s, n.disk.RemoveAll(stray))
}

func wipeARemovedBroker(s *story) {
	s.loseBroker(4)
	s.obstacleToErasure("remove it and wipe its disks")
	s.assignTo("1,2,3")
	s.mustRun("broker drain 4")
	s.mustRun("broker remove 4")
	s.obstacleToErasure("add its id to the cluster's config erasure.wiped.brokers")
	s.nodes[4].disk = memfs.New()
	s.mustRun("config alter broker default --set erasure.wiped.brokers=4")
}

func replaceAFailedDirectory(s *story) {
	n := s.nodes[4]
	require.NoError(s, n.stop())
	disk := faultfs.New(n.disk, 1)
	require.NoError(s, n.startOn(disk, "log.dirs=/more,/data"))
	s.awaitInSync()
	disk.SetHook(failing(faultfs.Mutating|faultfs.OpReadDir, "/data", syscall.EIO))
	s.write(2)
	s.obstacleToErasure("wipe it and take it out of log.dirs, and restart the broker")
	n.kill(1, 100)
	require.NoError(s, n.disk.RemoveAll("/data"))
	require.NoError(s, n.start("log.dirs=/more"))
}

func endTheWaitsOfCompaction(s *story) {
	x := s.txn("state")
	defer x.cl.Close()
	x.write("k0=aborted")
	s.obstacleToErasure("the end of the open transaction")
	s.setTopicConfigs("state", "min.compaction.lag.ms=3600000")
	s.mustRun("transaction abort state")
	s.obstacleToErasure("it waits for min.compaction.lag.ms")
	s.setStoreAway(true)
	s.setTopicConfigs("state", "min.compaction.lag.ms=0")
	require.Regexp(s, "see kbroker tier describe|the store is unavailable", s.obstacleToErasure(), "an upload or a pass meets the outage first")
	s.setStoreAway(false)
}

func outlastAFormerTier(s *story) {
	s.mustRun("config alter broker default --set remote.log.delete.delay.ms=40s")
	s.expectCommand(0, "tier leave state", leftTheTier)
	s.onTiered(tierAgain)
	named := regexp.MustCompile(`it goes at (\S+Z)`).FindStringSubmatch(s.obstacleToErasure("it goes at"))
	due, err := time.Parse(time.RFC3339, named[1])
	require.NoError(s, err)
	time.Sleep(time.Until(due))
}
