package cluster

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/internal/takeover/repair"
	"github.com/kbroker/kbroker/test/long"
)

// withRecordsUnderKafka approves a handover, and checks the records after it. Kafka's controllers allow neither a tier nor changes of
// schemas, so these clusters have the other features.
func withRecordsUnderKafka(t *testing.T, roles []string, test func(c *handoverCluster), settings ...string) {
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
		}
		for _, n := range s.replicasOf("state") {
			require.Equal(t, map[string]string{"k0": "0", "k1": "1", "last": "1"}, s.serves(n, "state", kgo.ReadCommitted()).values)
		}
		require.EqualValues(t, 1, s.committedOffset("g", "events").At)
	}, append(settings, withAuthorizer, "super.users=User:ANONYMOUS", "transaction.state.log.num.partitions=1")...)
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
				_, err := offline.Import(n.offlineOptions())
				require.ErrorContains(c, err, "start kbroker on a majority of the controllers to complete it")
				awaitWarning := c.watchLog()
				require.NoError(c, n.start())
				awaitWarning("repeats its part; check the disk")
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

// An earlier takeover has closed the broker to Kafka's controllers.
func TestRemedyForABrokerThatMissedAnExport(t *testing.T) {
	const state = "/data/" + kraft.Folder + "/quorum-state"

	withRecordsUnderKafka(t, []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly}, func(c *handoverCluster) {
		n := c.nodes[1]
		require.NoError(c, errors.Join(n.stop(), offline.RetireObserver(n.disk, "/data")))
		c.stopKafka(4) // The mock would report kbroker's own requests.
		require.ErrorContains(c, n.start("initial.broker.registration.timeout.ms=5000"), "delete "+state+" and start kbroker again")
		c.restartKafka(4)
		require.NoError(c, n.disk.Remove(state))
		require.NoError(c, n.start())
		c.stopKafka(4)
		require.NoError(c, c.nodes[4].start())
	})
}

func TestRemediesForARefusedSuccessor(t *testing.T) {
	withRecordsUnderKafka(t, []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly, controllerOnly}, func(c *handoverCluster) {
		n := c.nodes[4]
		meta := n.controllerDir() + "/meta.properties"
		c.stopKafka(4)
		c.stopKafka(5)
		require.NoError(c, n.disk.Rename(meta, "/away"))
		require.ErrorContains(c, n.startInVain(), "but no meta.properties, and was left untouched: put that file back")
		// Without a segment, only the successor recognizes the log as Kafka's. The mock's segments are empty.
		_, segments, err := kraft.List(n.disk, "/data/"+kraft.Folder)
		require.NoError(c, err)
		for _, base := range segments {
			require.NoError(c, n.disk.Remove("/data/"+kraft.Folder+"/"+kraft.SegmentName(base)))
		}
		require.ErrorContains(c, n.startInVain(), "has a metadata log of Apache Kafka but no meta.properties: put that file back")
		require.NoError(c, n.disk.Rename("/away", meta))
		require.ErrorContains(c, n.startInVain("super.users=", "allow.everyone.if.no.acl.found=true"), "add User:ANONYMOUS to super.users on all of them")
		state := `{"leaderId":-1,"leaderEpoch":1,"currentVoters":[{"voterId":4},{"voterId":5}]}` // The mock of Kafka stores no voters.
		require.NoError(c, vfs.WriteFileAtomic(n.disk, n.controllerDir()+"/"+kraft.Folder+"/quorum-state", []byte(state)))
		require.ErrorContains(c, n.startInVain("controller.quorum.voters=4@"+hostOf(4)+":9093"), "use the configuration of its controller")
		defer c.nodes[5].launch()()
		require.NoError(c, n.start())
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
		moveAFolderThatIsNoPartition(s)
		restoreTheBackupOfAnExport(s)
		s.convertOffline(offline.Kbroker, offline.Export)
		_, err = s.nodes[1].exportForKafka40()
		require.ErrorContains(t, err, "import the cluster, and export it again with --release")

		s.settings = storySettings
		require.ErrorContains(t, s.nodes[1].start(), "run 'kbroker takeover import'")
		gatherTheFilesOfAnImport(s)
		splitElsewhereAndUndo(s)
		s.convertOffline(offline.Kafka, offline.Import)
		exportAgainForAnOlderRelease(s)
		s.startAll()
		s.write(2)
		s.check()
	})
}

// Each refusal is followed, and leads to the next. None of them may change the node.
func gatherTheFilesOfAnImport(s *story) {
	n := s.nodes[1]
	refuses := func(remedy string, from []string, settings ...string) {
		s.Helper()
		changed, err := n.options(settings...)
		require.NoError(s, err)
		o := n.offlineOptions()
		o.Config, o.From = changed.Config, from
		_, err = offline.Import(o)
		require.ErrorContains(s, err, remedy)
	}
	save := func(n *clusterNode, path string) error {
		_, err := offline.Save(n.offlineOptions(), offline.Kafka, path)
		return err
	}
	require.NoError(s, n.disk.MkdirAll("/empty", 0o700))
	refuses("give this command the configuration that the node ran with", nil, "log.dirs=/empty")
	refuses("correct node.id or log.dirs", nil, "node.id=2")
	refuses("run this command with --save FILE on every controller", nil)
	refuses("make new files with --save", []string{"/copies"})
	require.NoError(s, n.disk.MkdirAll("/new", 0o700))
	refuses("put the voters' files of --save there", []string{"/new"})
	require.ErrorContains(s, save(s.nodes[4], "/copy"), "run --save on the controllers")
	require.ErrorContains(s, save(n, "/copies/2"), "give --save the name of a new file")
	require.NoError(s, save(n, "/new/1"))
	refuses("run the command there with --save FILE, and add that file to --from", []string{"/new"})
	s.gatherCopies(offline.Kafka)

	foreign := "version=1\nnode.id=1\ncluster.id=" + model.NewUUID().String()
	require.NoError(s, vfs.WriteFileAtomic(n.disk, "/empty/meta.properties", []byte(foreign)))
	refuses("correct log.dirs", []string{"/copies"}, "log.dirs=/data,/empty")
}

func splitElsewhereAndUndo(s *story) {
	n := s.nodes[2]
	o := n.offlineOptions()
	for _, dir := range []string{"/data/controller", "/copies", "/copy/controller"} {
		require.ErrorContains(s, split.Do(n.disk, &o.Config.Node, dir, nil), "name another with --controller-dir")
	}
	other := o.Config.Node
	other.ID = 3
	require.ErrorContains(s, split.Do(n.disk, &other, "/controller", nil), "give this command the configuration that Kafka ran with")
	require.NoError(s, split.Do(n.disk, &o.Config.Node, "/controller", nil))
	_, err := offline.Import(o)
	require.ErrorContains(s, err, "run 'kbroker takeover split --undo' first")
	require.NoError(s, split.Undo(n.disk, &o.Config.Node))
}

// Node 1 is first exported for an older release than the others.
func restoreTheBackupOfAnExport(s *story) {
	s.gatherCopies(offline.Kbroker)
	n := s.nodes[1]
	o := n.offlineOptions()
	o.Levels = map[string]int16{"metadata.version": 25}
	_, err := offline.Export(o)
	require.NoError(s, err)
	_, err = offline.Export(n.offlineOptions())
	require.ErrorContains(s, err, "restore its takeover-backup file and run the command again")
	unpackTheBackupOfAnExport(s, n)
}

// The commands are those of the manual.
func unpackTheBackupOfAnExport(s *story, n *clusterNode) {
	require.NoError(s, errors.Join(n.disk.RemoveAll("/data/"+kraft.Folder), n.disk.MkdirAll("/data/"+kraft.Folder, 0o700)))
	archive := tar.NewReader(bytes.NewReader(n.file("/data/takeover-backup-kbroker-1.tar")))
	for header, err := archive.Next(); !errors.Is(err, io.EOF); header, err = archive.Next() {
		require.NoError(s, err)
		content, err := io.ReadAll(archive)
		require.NoError(s, err)
		require.NoError(s, vfs.WriteFileAtomic(n.disk, "/data/"+header.Name, content))
	}
}

// The caller repeats the export.
func moveAFolderThatIsNoPartition(s *story) {
	n := s.nodes[4]
	s.gatherCopies(offline.Kbroker)
	require.NoError(s, n.disk.MkdirAll("/data/notes", 0o700))
	_, err := offline.Export(n.offlineOptions())
	require.ErrorContains(s, err, "move it out of the log directory")
	require.NoError(s, n.disk.Rename("/data/notes", "/notes"))
}

// The last import takes the place of Kafka, so that the records can be read.
func exportAgainForAnOlderRelease(s *story) {
	s.gatherCopies(offline.Kbroker)
	for _, n := range s.nodes {
		_, err := n.exportForKafka40()
		require.NoError(s, err)
	}
	s.convertOffline(offline.Kafka, offline.Import)
}

func TestRemedyForASplitNodeThatKnowsNoController(t *testing.T) {
	withRecordsUnderKafka(t, threeCombined, func(c *handoverCluster) {
		const noVoters = "controller.quorum.voters="

		n, awaitWarning := c.nodes[1], c.watchLog()
		require.NoError(c, n.stop())
		require.Error(c, n.startInVain(noVoters))
		awaitWarning("no controller is known: set controller.quorum.voters or controller.quorum.bootstrap.servers")
		require.NoError(c, n.start(noVoters, "controller.quorum.bootstrap.servers="+hostOf(2)+":9093"))
		n.restart()
		c.stopAllOfKafka()
	})
}

// The nodes and the operator share a principal, which is a super user only at times.
func TestRemediesForACheckThatCannotReadEverything(t *testing.T) {
	withRecordsUnderKafka(t, []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly}, func(c *handoverCluster) {
		c.expectCommand(0, "takeover controllers --cancel")
		startTheBrokerWithTheSchemas(c)
		restartBrokers := func(settings ...string) {
			for _, n := range c.running() {
				n.restart(settings...)
			}
		}
		restartBrokers("super.users=User:other", openWithoutACLs)
		m := c.terminal()
		for _, denied := range []struct{ resource, operation, says string }{
			{"--topic state", "DescribeConfigs", "run the check again, as a user who may describe the cluster, all topics and their settings"},
			{"--group " + repair.JournalGroup, "Describe", "fix that; --skip-audit goes on without the comparison"},
		} {
			acls := "kafka-acls --bootstrap-server $BROKER --force " + denied.resource
			denial := acls + " --deny-principal User:ANONYMOUS --operation " + denied.operation
			m.typeIn([]typedLine{
				{acls + " --add --allow-principal User:ANONYMOUS --operation All", 0, ""}, {denial + " --add", 0, ""}, {"takeover check", 1, denied.says},
			}...)
			if strings.Contains(denied.says, "--skip-audit") {
				m.typeIn(typedLine{"takeover check --skip-audit", 0, readyToMove})
			}
			m.typeIn([]typedLine{{denial + " --remove", 0, ""}, {"takeover check", 0, readyToMove}}...)
		}
		restartBrokers()
		c.expectCommand(0, "takeover controllers --no-wait")
		c.stopKafka(4)
		require.NoError(c, c.nodes[4].start())
	})
}

func startTheBrokerWithTheSchemas(c *handoverCluster) {
	const unread = "its schemas cannot be read"

	c.expectCommand(0, "topic create _schemas --partitions 1 --replication-factor 1 --config cleanup.policy=compact")
	c.appendRecords(model.SchemasTopic, `{"keytype":"CONFIG","magic":0}={"compatibilityLevel":"FULL"}`)
	c.expectCommand(0, "reassign start _schemas:0=2")
	require.NoError(c, c.nodes[2].stop())
	c.expectCommand(1, "takeover check", unread, "fix that; --skip-audit goes on without them")
	require.NotContains(c, c.expectCommand(1, "takeover check --skip-audit", "broker 2"), unread)
	require.NoError(c, c.nodes[2].start())
	c.expectCommand(0, "health --wait 1m")
	c.expectCommand(0, "takeover check", readyToMove)
}

// After the audit, somebody gives the partition a third replica, whose disk is slow. It copies the wrong leader.
func TestRemedyForAReassignmentDuringARepair(t *testing.T) {
	followInTurn(t, func(s *story) {
		ids, line := s.bite(2, 1), "takeover repair --topic t --accept-likely --execute --save-dir "+s.TempDir()
		third := 1 + 2 + 3 - ids[0] - ids[1]
		hook, release := hangingAt(faultfs.OpMkdirAll, "/data/t-0")
		defer release()
		s.nodes[third].restartOnFaultyDisk().SetHook(hook)
		code, refusal := s.raceWith(line, kmsg.ListPartitionReassignments, func() {
			s.mustRun(fmt.Sprintf("reassign start t:0=%d,%d,%d --detach", ids[0], ids[1], third))
		})
		require.Equal(s, 1, code, refusal)
		time.AfterFunc(5*time.Second, release)
		s.follow(refusal, "reassign wait")
		from := fmt.Sprint(" --from t-0=", ids[1])
		require.Contains(s, refusal, "then repair it with"+from)
		s.expectCommand(0, line+from, "t-0: repaired")
		require.Len(s, s.replicasOf("t"), 3)
		for _, n := range s.replicasOf("t") {
			require.Equal(s, map[string]string{"kept": "v"}, s.serves(n, "t", kgo.ReadCommitted()).values)
		}
	})
}
