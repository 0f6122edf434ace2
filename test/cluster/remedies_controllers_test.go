package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

func TestRemediesForControllers(t *testing.T) {
	followEach(t, map[string]func(*story){
		"members": inTurn(correctSwappedVoters, startAControllerForAnUpgrade, finalizeKRaftForANewMember, removeAVoterBeforeItIsUnregistered),
	})
}

func correctSwappedVoters(s *story) {
	n, awaitWarning := s.nodes[1], s.watchLog()
	require.NoError(s, n.stop())
	require.Error(s, n.startInVain("controller.quorum.voters=1@"+hostOf(1)+":9093,3@"+hostOf(2)+":9093,2@"+hostOf(3)+":9093"))
	awaitWarning("check controller.quorum.voters")
	require.NoError(s, n.start())
}

func startAControllerForAnUpgrade(s *story) {
	s.lowerToLevel3()
	s.restartAllWith()
	s.loseBroker(2)
	s.expectCommand(1, "feature upgrade", "Controller 2 has not reported", "Upgrade it, start it, and try again")
	require.NoError(s, s.nodes[2].start())
	s.awaitInSync()
	s.mustRun("feature upgrade")
}

// Broker 4 becomes a controller too.
func finalizeKRaftForANewMember(s *story) {
	n := s.nodes[4]
	require.NoError(s, n.stop())
	s.useBootstrapServer()
	n.roles = combined
	err := n.start()
	require.ErrorContains(s, err, "the metadata quorum takes no new members")
	s.follow(err.Error(), `feature upgrade kraft.version=1`)
	require.NoError(s, n.start())
	s.mustRun("quorum add 4")
	s.awaitVoters(1, 2, 3, 4)
}

func removeAVoterBeforeItIsUnregistered(s *story) {
	cl := s.client()
	defer cl.Close()
	unregister := func() *string {
		return s.ask(cl.Broker(1), &kmsg.UnregisterControllerRequest{ControllerID: 4}).(*kmsg.UnregisterControllerResponse).ErrorMessage
	}
	n := s.nodes[4]
	s.loseBroker(4)
	require.Equal(s, new("Controller 4 is a voter. Remove it from the quorum first."), unregister())
	s.mustRun("quorum remove 4")
	require.Nil(s, unregister())
	require.NoError(s, n.start())
}

// The only controller runs without the brokers, so no node can confirm its clock.
func TestRemedyForAnUnconfirmedClock(t *testing.T) {
	runStoryOn(t, []string{combined, brokerOnly, brokerOnly}, func(t *testing.T, s *story) {
		n := s.nodes[1]
		s.close()
		require.NoError(t, n.start())
		time.Sleep(70 * time.Second)
		require.Contains(t, fmt.Sprint(n.node.Parts().Problems.Problems()), "start the others, and correct the clock if it is wrong")
		require.NoError(t, errors.Join(s.nodes[2].start(), s.nodes[3].start()))
		time.Sleep(20 * time.Second)
		require.NotContains(t, s.mustRun("health --wait 1m"), "clock")
		s.writeNext()
		s.settle()
	})
}

// Node 4 first tries to found a cluster, and then joins as a controller without a broker.
func TestRemediesForADedicatedController(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.makeDynamic()
		s.useBootstrapServer()
		n := &clusterNode{c: s.cluster, id: 4, roles: controllerOnly, disk: memfs.New()}
		o, err := n.options("listeners=CONTROLLER://" + hostOf(4) + ":0")
		require.NoError(t, err)
		_, err = node.Format(o)
		require.ErrorContains(t, err, "set listeners")
		s.nodes[4] = n
		require.NoError(t, n.start())
		s.mustRun("quorum add 4")

		var wrong atomic.Bool
		wrong.Store(true)
		n.restartWithClock(&wrong)
		s.awaitHealthSays("correct it, and run NTP")
		wrong.Store(false)
		time.Sleep(time.Minute)
		require.NotContains(t, s.mustRun("health"), "clock")

		require.NoError(t, vfs.WriteFile(n.disk, "/other", make([]byte, 1<<20)))
		total, free, err := n.disk.Usage("/data")
		require.NoError(t, err)
		n.disk.SetCapacity(total - free + 100_000)
		s.awaitHealthSays("has little more than the reserve left; free space on it")
		n.disk.SetCapacity(total)
		s.mustRun("health --wait 1m")
		s.writeNext()
		s.settle()
	})
}

// The first node of a replacement is started before it is formatted.
func TestRemedyForAFormatAfterTheFirstStart(t *testing.T) {
	followInTurn(t, func(s *story) {
		from := s.loseAfterBackup()
		s.useBootstrapServer()
		for _, n := range s.nodes {
			n.disk = memfs.New()
		}
		n, m := s.nodes[1], s.terminal()
		m.save("node", fmt.Sprintf("process.roles=%s\nnode.id=1\nlog.dirs=/data\ncontroller.listener.names=CONTROLLER\n"+
			"listeners=PLAINTEXT://%s:9092,CONTROLLER://%[2]s:9093\ncontroller.quorum.bootstrap.servers=%[2]s:9093", combined, hostOf(1)))
		format := fmt.Sprintf("kafka-storage format --config $DIR/node --cluster-id=%s --initial-controllers 1@%s:9093:%s", model.NewUUID(), hostOf(1), model.NewUUID())
		require.Error(s, n.startInVain("controller.quorum.bootstrap.servers="+hostOf(2)+":9093"))
		m.typeIn(typedLine{format, 1, "if its cluster has never run, format it again in new directories"})
		n.disk = memfs.New()
		m.typeIn(typedLine{format, 0, "/data"})
		s.startAll()
		s.mustRun("health --wait 1m")
		s.restore("--all" + from)
	})
}

// Node 1 is the whole quorum. It needs the user to follow the other brokers.
func TestRemedyForANodeWithoutALogin(t *testing.T) {
	runStoryOn(t, []string{combined, brokerOnly, brokerOnly}, func(t *testing.T, s *story) {
		start := func(n *clusterNode, user string) error {
			_, err := n.startSecured([]string{
				"listeners=PLAINTEXT://$HOST:9092,SECURE://$HOST:9094", "inter.broker.listener.name=SECURE",
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_PLAINTEXT",
				"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "super.users=User:ANONYMOUS;User:admin",
				securedPlainKey + plainJAAS + user + " user_admin=hush;",
			})
			return err
		}
		s.close()
		awaitWarning := s.watchLog()
		require.NoError(t, start(s.nodes[1], ""))
		awaitWarning("this node cannot log in at other nodes; set its user before you add any")
		s.close()
		s.each(func(n *clusterNode) error { return start(n, "username=admin password=hush") })
		s.awaitInSync()
		s.assignTo("2,1,3")
		s.writeNext()
		s.settle()
	})
}
