package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
)

func (s *story) leaveAllTiers() {
	for _, topic := range []string{"events", "state", model.SchemasTopic} {
		s.expectCommand(0, "tier leave "+topic, leftTheTier)
	}
}

// importWithoutTier leaves out the settings of the tier, as under Kafka.
func (n *clusterNode) importWithoutTier(lost ...int32) error {
	without, err := n.options("remote.log.storage.system.enable=false")
	require.NoError(n.c, err)
	o := n.offlineOptions()
	o.Config, o.Without = without.Config, lost
	_, err = offline.Import(o)
	return err
}

func (s *story) importAndStart() {
	s.gatherCopies(offline.Kafka)
	for _, n := range s.nodes {
		require.NoError(s, n.importWithoutTier())
	}
	s.startAll()
	s.check()
	s.writeNext()
	s.check()
}

// exportControllers leaves out broker 4.
func (s *story) exportControllers() {
	s.close()
	s.gatherCopies(offline.Kbroker)
	for id := int32(1); id <= 3; id++ {
		_, err := offline.Export(s.nodes[id].offlineOptions())
		require.NoError(s, err)
	}
}

// missTheExport lets broker 4 crash, and miss the end of the tiers and the export of the controllers.
func missTheExport(s *story) *clusterNode {
	s.createTiered("deleted", 4, uploadSoon, "local.retention.ms=1000")
	s.appendRecords("deleted", "a=1")
	time.Sleep(20 * time.Second)
	s.writeNext()
	s.nodes[4].kill(1, 100)
	time.Sleep(20 * time.Second)
	s.mustRun("topic delete deleted")
	s.leaveAllTiers()
	s.exportControllers()
	return s.nodes[4]
}

func TestRemediesForTheExportOfABrokerThatWasAway(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		n := missTheExport(s)
		require.Error(t, n.startInVain(), "the broker alone can do nothing about its logs")
		_, err := offline.Export(n.offlineOptions())
		for _, obstacle := range []string{"journal.*stop it with SIGTERM", "deleted-0.*is deleted or has no tier", "events-0.*is deleted or has no tier"} {
			require.Regexp(t, obstacle+"; start the controllers too: .* restore their takeover-backup files first", err)
		}
		for id := int32(1); id <= 3; id++ {
			unpackTheBackupOfAnExport(s, s.nodes[id])
		}
		s.startAll()
		s.check()
		s.close()
		s.convertOffline(offline.Kbroker, offline.Export)
		s.importAndStart()
	})
}

func TestRemedyForTheImportOfABrokerThatWasAway(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		n := missTheExport(s)
		s.gatherCopies(offline.Kafka)
		s.settings = storySettings
		result, err := offline.Import(n.offlineOptions())
		require.NoError(t, err)
		stray := regexp.MustCompile(`events-0 has missed the end of its tier.*?remove (\S+) afterwards`).FindStringSubmatch(fmt.Sprint(result.Notes))
		require.NotEmpty(t, stray, result.Notes)
		s.importAndStart()
		require.NoError(t, n.disk.RemoveAll(stray[1]))
		n.restart()
		s.check()
	})
}

func TestRemedyForABrokerThatHasMissedTheImportToo(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		n := missTheExport(s)
		s.gatherCopies(offline.Kafka)
		delete(s.nodes, 4)
		for _, controller := range s.nodes {
			require.NoError(t, controller.importWithoutTier())
		}
		s.startAll()
		s.nodes[4] = n
		require.ErrorContains(t, n.start(), "run 'kbroker takeover import' here with the same copies")
		require.NoError(t, n.importWithoutTier())
		require.NoError(t, n.start())
		s.writeNext()
		s.check()
	})
}

// Broker 4 loses power, and only its journal has the last records of two topics without other replicas. One of them had a tier.
func TestImportKeepsTheJournalOfABrokerThatWasNotExported(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		n := s.nodes[4]
		s.leaveAllTiers()
		s.createTiered("tiered", 1, "min.insync.replicas=1", "flush.messages=1", "compression.type=uncompressed")
		s.mustRun("topic create t --partitions 1 --replication-factor 1 --config flush.messages=1 --config min.insync.replicas=1")
		s.mustRun("reassign start t:0=4 tiered:0=4")
		s.appendInBatchesOfOne("tiered", "a="+overHalfASegment, "b="+overHalfASegment)
		s.awaitUploaded("tiered", 1)
		for _, topic := range []string{"t", "tiered"} {
			s.appendInBatchesOfOne(topic, "a=1", "b=1", "c=1")
		}
		n.kill(1, 0)
		require.True(t, offline.IsMarkedInUse(n.disk, "/data"), "Kafka would start without the journal")
		time.Sleep(20 * time.Second)
		s.mustRun("tier leave tiered --discard --accept-loss")
		s.exportControllers()
		s.importAndStart()
		for _, topic := range []string{"t", "tiered"} {
			require.Equal(t, map[string]string{"a": "1", "b": "1", "c": "1"}, s.serves(n, topic, kgo.ReadCommitted()).values)
		}
	})
}

// Broker 4 was imported before, so the second import finds nothing to do. The export has forgotten that its log is outdated.
func TestBrokerThatMissesAnExportAndAnImportBringsNoKeyBack(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		s.leaveAllTiers()
		s.close()
		s.convertOffline(offline.Kbroker, offline.Export)
		s.importAndStart()
		s.createTopic("t", 1, 4)
		s.setTopicConfigs("t", "cleanup.policy=compact", "delete.retention.ms=1000", "max.compaction.lag.ms=1000")
		s.appendInBatchesOfOne("t", "gone=1", "a=1")
		require.NoError(t, s.nodes[4].stop())
		s.mustRun("reassign start t:0=1,2,3")
		for _, record := range []string{"gone", "b=1", "b=1", "b=1"} {
			s.appendInBatchesOfOne("t", record)
			time.Sleep(20 * time.Second)
		}
		require.Equal(t, []string{"1 a=1", "5 b=1"}, s.committedRecords("t"))
		s.assignToStopped("t", 1, 2, 3, 4)
		s.exportControllers()
		s.importAndStart()
		require.Equal(t, map[string]string{"a": "1", "b": "1"}, s.serves(s.nodes[4], "t", kgo.ReadCommitted()).values)
	})
}

func TestRemediesForWhatAnExportFinds(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		s.leaveAllTiers()
		replaceARangeOfHosts(s)
		stray := exportAnOutdatedLog(s)
		nameTheVotersOfTheLastElection(s)
		s.importAndStart()
		require.NoError(t, s.nodes[4].disk.RemoveAll(stray))
		s.nodes[4].restart()
		s.check()
	})
}

func (n *clusterNode) exportForKafka40() (*offline.Result, error) {
	o := n.offlineOptions()
	o.Levels = map[string]int16{"metadata.version": 25}
	return offline.Export(o)
}

// The first copy of controller 1 is left in the folder.
func replaceARangeOfHosts(s *story) {
	const acl = " --allow-principal User:ann --topic state --operation read --allow-host 127.0.20."

	n := s.nodes[1]
	s.mustRun("acl create" + acl + "0/31")
	s.close()
	s.gatherCopies(offline.Kbroker)
	_, err := n.exportForKafka40()
	require.ErrorContains(s, err, "start kbroker and replace it by ACLs for single addresses")
	require.NoError(s, n.disk.Rename("/copies/1", "/copies/older"))
	s.startAll()
	for _, line := range []string{"acl create" + acl + "0", "acl create" + acl + "1", "acl delete" + acl + "0/31"} {
		s.mustRun(line)
	}
	s.check()
}

// assignToStopped starts a reassignment that kbroker reassign start would refuse, as Kafka's tool does.
func (c *cluster) assignToStopped(topic string, replicas ...int32) {
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
		require.NoError(c, errors.Join(err, resp.Error()))
	})
	time.Sleep(time.Second)
}

// Broker 4 loses its replica and gets it back while it is stopped.
func exportAnOutdatedLog(s *story) (stray string) {
	require.NoError(s, s.nodes[4].stop())
	s.mustRun("reassign start state:0=1,2,3")
	s.writeNext()
	s.assignToStopped("state", 1, 2, 3, 4)
	s.close()
	s.gatherCopies(offline.Kbroker)
	result, err := s.nodes[4].exportForKafka40()
	require.NoError(s, err)
	found := regexp.MustCompile(`the log of state-0 is outdated, so Kafka copies it anew; remove (\S+) afterwards`).FindStringSubmatch(fmt.Sprint(result.Notes))
	require.NotEmpty(s, found, result.Notes)
	removeTheOlderCopy(s)
	return found[1]
}

func removeTheOlderCopy(s *story) {
	n := s.nodes[2]
	older := s.nodes[1].file("/copies/older")
	require.NoError(s, errors.Join(s.nodes[1].disk.Remove("/copies/older"), vfs.WriteFileAtomic(n.disk, "/copies/older", older)))
	_, err := n.exportForKafka40()
	require.ErrorContains(s, err, "two different files of controller 1: remove the older one")
	require.NoError(s, n.disk.Remove("/copies/older"))
	for id := int32(1); id <= 3; id++ {
		_, err = s.nodes[id].exportForKafka40()
		require.NoError(s, err)
	}
}

// Kafka has held an election since the export. The caller goes on with the right configuration.
func nameTheVotersOfTheLastElection(s *story) {
	const folder = "/data/" + kraft.Folder

	n := s.nodes[1]
	state, err := kraft.ReadDir(n.disk, folder, "", math.MaxInt64)
	require.NoError(s, err)
	end := state.Position()
	election := kraft.EncodeBatch(end.EndOffset, end.Epoch+1, 25, &kraft.LeaderChange{Voters: []kraft.VoterKey{{ID: 1}, {ID: 2}, {ID: 3}}})
	require.NoError(s, vfs.WriteFileAtomic(n.disk, folder+"/"+kraft.SegmentName(end.EndOffset), election))
	alone, err := n.options("controller.quorum.voters=1@" + hostOf(1) + ":9093")
	require.NoError(s, err)
	_, err = offline.Save(offline.Options{FS: n.disk, Config: alone.Config}, offline.Kafka, "/copy")
	require.ErrorContains(s, err, "controller.quorum.voters names [1]: give this command the configuration that Kafka ran with")
}

// Under Kafka, node 3 has got a new disk and has fetched the metadata, but the quorum still names the old disk.
func TestRemedyForTheCopyOfAVoterWithANewDisk(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.makeDynamic()
		s.leaveAllTiers()
		s.close()
		s.convertOffline(offline.Kbroker, offline.Export)
		n := s.nodes[3]
		meta := regexp.MustCompile(`(directory.id=|#crc32c).*\n`).ReplaceAll(n.file("/data/meta.properties"), nil)
		meta = fmt.Appendln(meta, "directory.id="+model.NewUUID().String())
		require.NoError(t, errors.Join(n.disk.Rename("/data", "/old"), n.disk.MkdirAll("/data", 0o700),
			n.disk.Rename("/old/"+kraft.Folder, "/data/"+kraft.Folder), vfs.WriteFileAtomic(n.disk, "/data/meta.properties", meta)))
		s.gatherCopies(offline.Kafka)
		for _, n := range s.nodes {
			require.ErrorContains(t, n.importWithoutTier(), "give --without 3 on every node")
			require.NoError(t, n.importWithoutTier(3))
		}
		s.startAll()
		s.check()
		s.follow(s.expectCommand(1, "health"), "quorum remove 3")
		s.mustRun("quorum add 3")
		s.mustRun("health --wait 1m")
		s.writeNext()
		s.check()
	})
}
