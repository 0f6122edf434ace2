package cluster

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

func TestRemediesForRefusedStarts(t *testing.T) {
	followEach(t, map[string]func(*story){
		"directories and voters": inTurn(useOrMoveNearbyData, nameTheVotersOfAnEmptyNode, startTheVotersWithTheLog, admitTheNewDiskOfAVoter),
		"drills": inTurn(keepOnlyOnControllers, inADrill(recoverForgottenNodes), inADrill(emptyOrLeaveOutControllers),
			inADrill(repairDirectoriesForARecovery), inADrill(nameAllControllersOfARecovery),
			inADrill(replaceAControllerOfAnotherCluster), uploadAgain),
		"backups":       inTurn(restoreABackupOfAllVoters, giveUpNewerMetadata),
		"kafka-storage": formatANewDisk,
	})
}

// startInVain returns the error of a start that the operator ends after a while.
func (n *clusterNode) startInVain(settings ...string) error {
	return n.startFor(15*time.Second, settings...)
}

func (n *clusterNode) startFor(patience time.Duration, settings ...string) error {
	ctx, cancel := context.WithTimeout(n.c.Context(), patience)
	defer cancel()
	o, err := n.options(settings...)
	if err == nil {
		n.node, err = node.Start(ctx, o)
	}
	return err
}

// prepareRecovery does what kbroker recover does.
func (n *clusterNode) prepareRecovery(settings ...string) error {
	o, err := n.options(settings...)
	if err == nil {
		_, err = mark(o)
	}
	return err
}

// launchRecovery prepares and starts some nodes. The function that it returns waits until they run.
func (s *story) launchRecovery(ids ...int32) (wait func()) {
	var starts []func()
	for _, id := range ids {
		require.NoError(s, s.nodes[id].prepareRecovery())
		starts = append(starts, s.nodes[id].launch())
	}
	return func() {
		for _, started := range starts {
			started()
		}
	}
}

// inADrill follows a remedy in a stopped copy, which must then have all records and must not have changed the store.
func inADrill(follow func(*story)) func(*story) {
	return func(original *story) {
		s := original.backUp()
		defer s.close()
		follow(s)
		s.writeNext()
		s.check()
		require.Zero(s, s.changesOfStore())
	}
}

// keepOnlyOnControllers writes a round that neither broker 4 nor the tier has.
func keepOnlyOnControllers(s *story) {
	s.assignTo("1,2,3")
	s.onTiered(holdUploads)
	s.writeNext()
}

// The volume is mounted one level deeper than before.
func useOrMoveNearbyData(s *story) {
	n := s.nodes[4]
	keepOnlyOnBroker4(s)
	require.NoError(s, n.stop())
	require.NoError(s, n.disk.Rename("/data", "/away"))
	require.NoError(s, n.disk.MkdirAll("/data", 0o700))
	require.NoError(s, n.disk.Rename("/away", "/data/kafka"))
	require.ErrorContains(s, n.start(), "To use that data, set log.dirs=/data/kafka")
	require.NoError(s, n.start("log.dirs=/data/kafka"))
	s.check()

	s.assignTo("4,3,2")
	require.NoError(s, n.stop())
	require.ErrorContains(s, n.start(), "To start empty, move it to another volume")
	require.NoError(s, n.disk.Rename("/data/kafka", "/away"))
	require.NoError(s, n.start())
	uploadAgain(s)
}

func nameTheVotersOfAnEmptyNode(s *story) {
	n := s.nodes[2]
	require.NoError(s, n.stop())
	n.disk = memfs.New()
	require.ErrorContains(s, n.start("controller.quorum.voters=", "zookeeper.connect=unused"), "set controller.quorum.voters=1@HOST1:9093")
	o, err := n.options()
	require.NoError(s, err)
	_, err = node.Format(o)
	require.ErrorContains(s, err, "there is nothing to format, start them all")
	require.NoError(s, n.start())
}

func startTheVotersWithTheLog(s *story) {
	s.close()
	damageMetadata(s.T, s.nodes[3].disk)
	awaitWarning := s.watchLog()
	defer s.nodes[3].launch()()
	awaitWarning("to get it again: start them")
	for _, id := range []int32{1, 2, 4} {
		defer s.nodes[id].launch()()
	}
}

// The configuration still names the voters of a quorum that has become dynamic. In the end the majority needs the new disk.
func admitTheNewDiskOfAVoter(s *story) {
	s.makeDynamic()
	n := s.nodes[2]
	require.NoError(s, n.stop())
	n.disk = memfs.New()
	err := n.start()
	if err == nil {
		err = <-n.node.Failed()
		_ = n.stop() // It has failed.
	}
	require.ErrorContains(s, err, "move its directory __cluster_metadata-0 to a safe place")
	require.NoError(s, n.disk.Rename("/data/"+model.ClusterMetadataTopic+"-0", "/away"))
	s.follow(s.expectCommand(1, "quorum remove 4"), "quorum describe")
	s.mustRun("quorum remove 2")
	time.Sleep(12 * time.Second)
	s.expectCommand(1, "quorum add 2 --timeout 5s", "start it with controller in process.roles")
	s.useBootstrapServer()
	require.NoError(s, n.start())
	s.mustRun("quorum add 2")
	s.awaitVoters(1, 2, 3)
	s.awaitInSync()
	require.NoError(s, s.nodes[3].stop())
	s.mustRun("topic delete plain")
	require.NoError(s, s.nodes[3].start())
}

// Controller 3 is started without the command, and broker 4 not at all.
func recoverForgottenNodes(s *story) {
	awaitWarning := s.watchLog()
	defer s.launchRecovery(1, 2)()
	require.ErrorContains(s, s.nodes[3].startInVain(), "kbroker recover")
	awaitWarning("stop it and run 'kbroker recover' there too")
	defer s.launchRecovery(3)()
	awaitWarning("for brokers [4]; run 'kbroker recover' on those that remain")
	s.launchRecovery(4)()
}

// Controller 2 has lost its disk, and controller 3 its machine, which comes back as an empty broker.
func emptyOrLeaveOutControllers(s *story) {
	s.nodes[2].disk, s.nodes[3].disk = memfs.New(), memfs.New()
	require.ErrorContains(s, s.nodes[2].prepareRecovery(), "A node with empty directories needs no recovery")
	require.NoError(s, s.nodes[1].prepareRecovery())
	require.ErrorContains(s, s.nodes[1].startInVain(), "start it with empty directories; if it is lost, take it out of the configuration")
	s.nodes[3].roles = brokerOnly
	require.NoError(s, s.nodes[4].prepareRecovery())
	s.startAll()
	s.awaitInSync()
}

// A directory of broker 4 has failed, and the controllers have lost their meta.properties.
func repairDirectoriesForARecovery(s *story) {
	n := s.nodes[4]
	require.NoError(s, n.disk.MkdirAll("/more", 0o700))
	disk := faultfs.New(n.disk, 1)
	disk.SetHook(failing(faultfs.OpLock, "/more", syscall.EIO))
	require.NoError(s, n.prepareRecovery("log.dirs=/data,/more"))
	require.ErrorContains(s, n.startOn(disk, "log.dirs=/data,/more"), "repair this one, or take it out of log.dirs")
	for id := range int32(3) {
		require.NoError(s, s.nodes[id+1].disk.Remove("/data/meta.properties"))
	}
	s.recoverNodes(1, 2, 3)
}

// The configuration of one controller has wrong addresses for the others.
func nameAllControllersOfARecovery(s *story) {
	awaitWarning := s.watchLog()
	damageMetadata(s.T, s.nodes[3].disk) // It must not have the newest.
	defer s.launchRecovery(1, 2, 4)()
	n := s.nodes[3]
	require.NoError(s, n.prepareRecovery())
	require.Error(s, n.startInVain("controller.quorum.voters=1@"+hostOf(8)+":9093,2@"+hostOf(9)+":9093,3@"+hostOf(3)+":9093"))
	awaitWarning("check that its configuration names this controller")
	require.NoError(s, n.start())
}

func replaceAControllerOfAnotherCluster(s *story) {
	n, awaitWarning := s.nodes[3], s.watchLog()
	n.disk = memfs.New()
	require.NoError(s, n.start("controller.quorum.voters=3@"+hostOf(3)+":9093", "remote.log.storage.system.enable=false"))
	defer s.launchRecovery(1, 2, 4)()
	awaitWarning("start it with new directories and keep the present ones")
	require.NoError(s, n.stop())
	require.NoError(s, n.start("log.dirs=/new"))
}

// The last round is only in the tier.
func restoreABackupOfAllVoters(s *story) {
	backup := s.backUp()
	s.writeNext()
	s.settle()
	s.close()
	for id := range int32(3) {
		damageMetadata(s.T, s.nodes[id+1].disk)
	}
	awaitWarning := s.watchLog()
	s.each(func(n *clusterNode) error {
		_ = n.startInVain() // The log has the reason.
		return nil
	})
	awaitWarning("restore all nodes from the same backup, or use 'kbroker recover'")
	for id, n := range s.nodes {
		n.disk = backup.nodes[id].disk
	}
	s.startAll()
	s.settle()
}

// Controller 2 is left out of a recovery, although it has newer metadata.
func giveUpNewerMetadata(s *story) {
	s.mustRun("reassign start " + model.TransactionStateTopic + ":0=1,2,4") // A replica that is up to date remains.
	require.NoError(s, s.nodes[3].stop())
	s.mustRun("quota set --user later producer_byte_rate=1000")
	s.writeNext()
	s.close()
	s.nodes[1].disk = memfs.New()
	s.settings = append(slices.Clone(s.settings), "controller.quorum.voters=", "controller.quorum.bootstrap.servers="+hostOf(3)+":9093")
	s.launchRecovery(3, 4)()
	require.NoError(s, s.nodes[1].start())
	n := s.nodes[2]
	require.NoError(s, n.prepareRecovery())
	require.ErrorContains(s, n.start(), "to do without them, start this node with new directories")
	require.NoError(s, n.start("log.dirs=/new"))
	s.awaitInSync()
	s.mustRun("tier take-over")
}

// Node 1 has lost its disk. It is first formatted for a cluster of its own, in a directory that is never used.
func formatANewDisk(s *story) {
	const dynamic, user = "kafka-storage format --config $DIR/dynamic --cluster-id=", " --add-scram SCRAM-SHA-512=[name=ann"

	n, m := s.nodes[1], s.terminal()
	static := "kafka-storage format --config $DIR/static --cluster-id=" + n.node.Parts().Disks.ClusterID()
	require.NoError(s, n.stop())
	n.disk = memfs.New()
	common := fmt.Sprintf("process.roles=%s\nnode.id=1\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://%s:9092,CONTROLLER://%[2]s:9093\n", combined, hostOf(1))
	m.save("dynamic", common+"log.dirs=/unused\ncontroller.quorum.bootstrap.servers="+hostOf(1)+":9093")
	m.save("static", "")
	m.typeIn(typedLine{static, 1, "restore its content"})
	m.save("static", "\x00\x00\x00\x00")
	m.typeIn(typedLine{static, 1, "save the file as UTF-8"})
	m.save("static", common+"log.dirs=/data\ncontroller.quorum.voters="+s.voters())
	id := m.typeIn([]typedLine{
		{static + " --standalone", 1, "remove controller.quorum.voters and specify controller.quorum.bootstrap.servers instead"},
		{dynamic + "?", 1, "kafka-storage random-uuid makes one"}, {"kafka-storage random-uuid", 0, ""},
	}...)
	founder := dynamic + id + " --initial-controllers 1@" + hostOf(1) + ":9093"
	founder += ":" + m.typeIn([]typedLine{
		{dynamic + id, 1, "you must specify one of the following"},
		{founder, 1, "kafka-storage random-uuid makes a directory id"}, {"kafka-storage random-uuid", 0, ""},
	}...)
	m.typeIn([]typedLine{
		{founder + user + "]", 1, "give either password or saltedpassword"},
		{founder + user + ",password=a,b]", 1, "put a value with a comma in double quotes"}, {founder + user + `,password="a,b"]`, 0, "/unused"},
		{static, 0, "/data"},
	}...)
	m.save("static", common+"log.dirs=/data,/more\ncontroller.quorum.voters="+s.voters())
	m.typeIn([]typedLine{{static, 1, "Use --ignore-formatted"}, {static + " --ignore-formatted", 0, "/more"}}...)
	require.NoError(s, n.start("log.dirs=/data,/more"))
	s.check()
}
