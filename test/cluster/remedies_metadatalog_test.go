package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

// forEachRemedyOfLostMetadata has one controller. lose gets a running cluster and its backup, and leaves the cluster stopped.
func forEachRemedyOfLostMetadata(t *testing.T, lose func(s, backup *story, advice string)) {
	for name, remedy := range map[string]func(s, backup *story){
		"restore all nodes from the same backup": func(s, backup *story) {
			for id, n := range s.nodes {
				n.disk = backup.nodes[id].disk
			}
			s.startAll()
		},
		"run 'kbroker recover' on every node": func(s, _ *story) {
			s.recoverNodes(1, 2, 3)
			s.setTopicConfigs("events", uploadSoon, dropSoon)
			s.setTopicConfigs("state", uploadSoon, dropSoon, "cleanup.policy=compact")
			s.mustRun("tier take-over")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runStoryOn(t, []string{combined, brokerOnly, brokerOnly}, func(_ *testing.T, s *story) {
				backup := s.backUp()
				s.writeNext()
				s.settle()
				lose(s, backup, name)
				remedy(s, backup)
				s.writeNext()
				s.settle()
			})
		})
	}
}

func TestRemediesForTheDamagedMetadataOfALoneController(t *testing.T) {
	forEachRemedyOfLostMetadata(t, func(s, _ *story, advice string) {
		s.close()
		damageMetadata(s.T, s.nodes[1].disk)
		require.ErrorContains(s, s.nodes[1].startInVain(), advice)
	})
}

// The brokers keep no metadata, so they would follow the older ones without noticing.
func TestRemediesForAControllerThatWasRestoredAlone(t *testing.T) {
	forEachRemedyOfLostMetadata(t, func(s, backup *story, advice string) {
		s.nodes[2].kill(1, 100)
		s.close()
		s.nodes[1].disk = backup.nodes[1].disk.CrashClone(1, 100)
		require.NoError(s, s.nodes[1].start())
		for _, id := range []int32{2, 3, 2} {
			require.ErrorContains(s, s.nodes[id].start(), advice)
		}
		s.close()
	})
}

func TestSingleNodeRefusesMetadataThatAreOlderThanItsLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const folder = "/data/__cluster_metadata-0"

		c := newCluster(t, []string{combined})
		defer c.close()
		n := c.nodes[1]
		c.createTopic("t", 1, 1)
		require.NoError(t, n.stop())
		backup := map[string][]byte{}
		for _, path := range n.pathsIn(folder, "") {
			backup[path] = n.file(path)
		}
		require.NoError(t, n.start())
		c.appendRecords("t", "a=1")
		require.NoError(t, n.stop())
		require.NoError(t, errors.Join(n.disk.RemoveAll(folder), n.disk.MkdirAll(folder, 0o700)))
		for path, content := range backup {
			require.NoError(t, vfs.WriteFileAtomic(n.disk, path, content))
		}
		require.ErrorContains(t, n.start(), "older than this broker's logs")
		o, err := n.options()
		require.NoError(t, err)
		_, err = mark(o)
		require.NoError(t, errors.Join(err, n.start()))
		c.appendRecords("t", "b=2")
		require.Equal(t, []string{"0 a=1", "1 b=2"}, c.committedRecords("t"))
	})
}

// Only broker 4 and controller 3 remain. The broker is started in time, and has the only replicas of some partitions.
func TestRecoveryWaitsForBrokersThatDamagedMetadataDoNotList(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		s.mustRun("reassign start plain:0=4")
		s.setTopicConfigs("plain", "min.insync.replicas=1")
		s.appendRecords("plain", "a=1")
		s.close()
		damageMetadata(t, s.nodes[3].disk)
		s.nodes[1].disk, s.nodes[2].disk = memfs.New(), memfs.New()
		waits := []func(){s.launchRecovery(3), s.nodes[1].launch(), s.nodes[2].launch()}
		time.Sleep(20 * time.Second)
		for _, wait := range append(waits, s.launchRecovery(4)) {
			wait()
		}
		s.awaitInSync()
		require.Equal(t, []string{"0 a=1"}, s.committedRecords("plain"))
		s.check()
	})
}

// The empty controllers wait for voter 3 just as long as that waits for the lost broker.
func TestRecoveryOfALostMajorityOutlastsTheWaitForALostBroker(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		s.assignTo("1,2,3")
		s.mustRun("broker drain 4")
		s.close()
		delete(s.nodes, 4)
		s.nodes[1].disk, s.nodes[2].disk = memfs.New(), memfs.New()
		s.recoverNodes(3)
		s.check()
	})
}

// No broker restarts after the snapshot, so none can tell that the metadata are older.
func TestSnapshotOfTheMetadataGivesOutNoProducerIDAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, brokerOnly})
		defer c.close()
		c.createTopic("t", 1, 1)
		snapshot := c.nodes[1].disk.CrashClone(1, 100)
		c.appendRecords("t", "a=1")
		c.close()
		c.nodes[1].disk = snapshot
		c.each(func(n *clusterNode) error { return n.start() })
		c.appendRecords("t", "b=2")
		require.Equal(t, []string{"0 a=1", "1 b=2"}, c.committedRecords("t"))
	})
}
