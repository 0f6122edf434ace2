package cluster

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/test/long"
)

// withRecordsUnderKafka approves a handover, and checks the records after it. Kafka's controllers allow neither a tier nor changes of
// schemas, so these clusters have the other features.
func withRecordsUnderKafka(t *testing.T, roles []string, test func(c *handoverCluster)) {
	long.Search(t)
	withHandover(t, roles, func(t *testing.T, c *handoverCluster) {
		s := &story{cluster: c.cluster}
		s.mustRun("topic create events --partitions 1 --replication-factor 3")
		s.mustRun("topic create state --partitions 1 --replication-factor 3 --config cleanup.policy=compact")
		s.write(0)
		s.commitOffset("g", "events", 1)
		s.mustRun("takeover controllers --no-wait")
		test(c)
		c.awaitStatus("done")
		c.restartAll()
		s.write(1)
		s.awaitInSync()
		time.Sleep(time.Second) // Followers learn the high watermark.
		for _, n := range s.replicasOf("events") {
			require.Equal(t, map[string]string{"k0": "0", "k1": "1"}, s.serves(n, "events", kgo.ReadCommitted()).values)
			require.Equal(t, map[string]string{"k0": "0", "k1": "1", "last": "1"}, s.serves(n, "state", kgo.ReadCommitted()).values)
		}
		require.EqualValues(t, 1, s.committedOffset("g", "events").At)
	}, withAuthorizer, "super.users=User:ANONYMOUS", "transaction.state.log.num.partitions=1")
}

// damageBallot starts a node whose disk fails once its controller is sealed, and damages the ballot of the stopped node.
func (n *clusterNode) damageBallot() {
	path := n.controllerDir() + "/" + kraft.Folder + "/kbroker-handover"
	disk := faultfs.New(n.disk, 1)
	sealed := func() bool { return handover.ClosedToKafka(n.disk, n.controllerDir()) }
	disk.SetHook(func(call faultfs.Call) error {
		if strings.HasPrefix(call.Path, path) && sealed() {
			return syscall.EIO
		}
		return nil
	})
	require.Error(n.c, n.startOn(disk, "initial.broker.registration.timeout.ms=5000"))
	require.True(n.c, sealed())
	ballot := n.file(path)
	ballot[8] ^= 1
	require.NoError(n.c, vfs.WriteFileAtomic(n.disk, path, ballot))
}

func TestRemedyForADamagedBallotOfASplitNode(t *testing.T) {
	withRecordsUnderKafka(t, threeCombined, func(c *handoverCluster) {
		n := c.nodes[1]
		require.NoError(c, n.stop())
		c.stopKafka(1)
		c.stopKafka(2)
		n.damageBallot()
		awaitWarning := c.watchLog()
		wait := n.launch()
		awaitWarning("start kbroker on a majority of the controllers without counting this one")
		time.Sleep(3 * time.Second)
		require.True(c, handover.Pending(c.nodes[2].disk, "/controller"), "the damaged controller has voted")
		c.stopKafka(3)
		wait()
	})
}

func TestRemedyForADamagedBallotThatEveryMajorityNeeds(t *testing.T) {
	for voters := 1; voters <= 2; voters++ {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			roles := []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly, controllerOnly}[:3+voters]
			withRecordsUnderKafka(t, roles, func(c *handoverCluster) {
				c.stopKafka(4)
				if voters == 2 {
					c.stopKafka(5)
					defer c.nodes[5].launch()()
				}
				n := c.nodes[4]
				n.damageBallot()
				require.NoError(c, n.start())
			})
		})
	}
}

func TestRemedyForAMissingLogOfASplitNode(t *testing.T) {
	const folder = "/controller/" + kraft.Folder

	withRecordsUnderKafka(t, threeCombined, func(c *handoverCluster) {
		n := c.nodes[1]
		require.NoError(c, n.stop())
		c.stopKafka(1)
		require.NoError(c, n.disk.Rename(folder, "/away"))
		awaitWarning := c.watchLog()
		require.NoError(c, n.start())
		awaitWarning("put the controller's directory back")
		require.NoError(c, n.disk.Rename("/away", folder))
		c.stopKafka(2)
		c.stopKafka(3)
	})
}

func TestRemediesForAnExport(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		s.close()
		s.gatherCopies(offline.Kbroker)
		_, err := offline.Export(s.nodes[1].offlineOptions())
		require.Error(t, err)
		s.startAll()
		s.check()
		for _, topic := range []string{"events", "state", model.SchemasTopic} {
			s.follow(err.Error(), "tier leave "+topic, leftTheTier)
		}
		s.write(1)
		s.close()
		_, err = offline.Export(s.nodes[1].offlineOptions())
		require.ErrorContains(t, err, "repeat --save on every controller")
		s.convertOffline(offline.Kbroker, offline.Export)

		s.settings = storySettings
		require.ErrorContains(t, s.nodes[1].start(), "run 'kbroker takeover import'")
		s.convertOffline(offline.Kafka, offline.Import)
		s.startAll()
		s.write(2)
		s.check()
	})
}
