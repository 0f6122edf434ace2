package remedies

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
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForControllers(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"members": harness.InTurn(correctSwappedVoters, startAControllerForAnUpgrade, finalizeKRaftForANewMember, removeAVoterBeforeItIsUnregistered),
	})
}

func correctSwappedVoters(s *harness.Story) {
	n, awaitWarning := s.Nodes[1], s.WatchLog()
	require.NoError(s, n.Stop())
	require.Error(s, n.StartInVain("controller.quorum.voters=1@"+harness.HostOf(1)+":9093,3@"+harness.HostOf(2)+":9093,2@"+harness.HostOf(3)+":9093"))
	awaitWarning("check controller.quorum.voters")
	require.NoError(s, n.Start())
}

func startAControllerForAnUpgrade(s *harness.Story) {
	s.LowerToLastRelease()
	s.RestartAllWith()
	s.LoseBroker(2)
	s.ExpectCommand(1, "feature upgrade", "Controller 2 has not reported", "Upgrade it, start it, and try again")
	require.NoError(s, s.Nodes[2].Start())
	s.AwaitInSync()
	s.MustRun("feature upgrade")
}

// Broker 4 becomes a controller too.
func finalizeKRaftForANewMember(s *harness.Story) {
	n := s.Nodes[4]
	require.NoError(s, n.Stop())
	s.UseBootstrapServer()
	n.Roles = harness.Combined
	err := n.Start()
	require.ErrorContains(s, err, "the metadata quorum takes no new members")
	s.Follow(err.Error(), `feature upgrade kraft.version=1`)
	require.NoError(s, n.Start())
	s.MustRun("quorum add 4")
	s.AwaitVoters(1, 2, 3, 4)
}

func removeAVoterBeforeItIsUnregistered(s *harness.Story) {
	cl := s.Client()
	defer cl.Close()
	unregister := func() *string {
		return ask(s, cl.Broker(1), &kmsg.UnregisterControllerRequest{ControllerID: 4}).(*kmsg.UnregisterControllerResponse).ErrorMessage
	}
	n := s.Nodes[4]
	s.LoseBroker(4)
	require.Equal(s, new("Controller 4 is a voter. Remove it from the quorum first."), unregister())
	s.MustRun("quorum remove 4")
	require.Nil(s, unregister())
	require.NoError(s, n.Start())
}

// The only controller runs without the brokers, so no node can confirm its clock.
func TestRemedyForAnUnconfirmedClock(t *testing.T) {
	harness.RunStoryOn(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly}, func(t *testing.T, s *harness.Story) {
		n := s.Nodes[1]
		s.Close()
		require.NoError(t, n.Start())
		time.Sleep(70 * time.Second)
		require.Contains(t, harness.ProblemsOf(n.Node)["clock-untrusted"], "start the others")
		require.NoError(t, errors.Join(s.Nodes[2].Start(), s.Nodes[3].Start()))
		time.Sleep(20 * time.Second)
		s.MustRun("health --wait 1m")
		s.ExpectHealthyWithout("clock-untrusted", "controller-clock-wrong")
		s.WriteNext()
		s.Settle()
	})
}

// Node 4 first tries to found a cluster, and then joins as a controller without a broker.
func TestRemediesForADedicatedController(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, s *harness.Story) {
		s.MakeDynamic()
		s.UseBootstrapServer()
		n := &harness.Node{Cluster: s.Cluster, ID: 4, Roles: harness.ControllerOnly, Disk: memfs.New()}
		o, err := n.Options("listeners=CONTROLLER://" + harness.HostOf(4) + ":0")
		require.NoError(t, err)
		_, err = node.Format(o)
		require.ErrorContains(t, err, "set listeners")
		s.Nodes[4] = n
		require.NoError(t, n.Start())
		s.MustRun("quorum add 4")

		var wrong atomic.Bool
		wrong.Store(true)
		n.RestartWithClock(&wrong)
		s.AwaitFinding("controller-clock-wrong")
		wrong.Store(false)
		time.Sleep(time.Minute)
		s.ExpectHealthyWithout("clock-untrusted", "controller-clock-wrong")

		require.NoError(t, vfs.WriteFile(n.Disk, "/other", make([]byte, 1<<20)))
		total, free, err := n.Disk.Usage("/data")
		require.NoError(t, err)
		n.Disk.SetCapacity(total - free + 100_000)
		s.AwaitFinding("metadata-log-unwritable", "reserve")
		n.Disk.SetCapacity(total)
		s.MustRun("health --wait 1m")
		s.WriteNext()
		s.Settle()
	})
}

// The first node of a replacement is started before it is formatted.
func TestRemedyForAFormatAfterTheFirstStart(t *testing.T) {
	harness.FollowInTurn(t, func(s *harness.Story) {
		from := s.LoseAfterBackup()
		s.UseBootstrapServer()
		for _, n := range s.Nodes {
			n.Disk = memfs.New()
		}
		n, m := s.Nodes[1], s.Terminal()
		save(m, "node", fmt.Sprintf("process.roles=%s\nnode.id=1\nlog.dirs=/data\ncontroller.listener.names=CONTROLLER\n"+
			"listeners=PLAINTEXT://%s:9092,CONTROLLER://%[2]s:9093\ncontroller.quorum.bootstrap.servers=%[2]s:9093", harness.Combined, harness.HostOf(1)))
		format := fmt.Sprintf("kafka-storage format --config $DIR/node --cluster-id=%s --initial-controllers 1@%s:9093:%s", model.NewUUID(), harness.HostOf(1), model.NewUUID())
		require.Error(s, n.StartInVain("controller.quorum.bootstrap.servers="+harness.HostOf(2)+":9093"))
		m.TypeIn(harness.TypedLine{Line: format, Code: 1, Says: "if its cluster has never run, format it again in new directories"})
		n.Disk = memfs.New()
		m.TypeIn(harness.TypedLine{Line: format, Code: 0, Says: "/data"})
		s.StartAll()
		s.MustRun("health --wait 1m")
		s.Restore("--all" + from)
	})
}

// Node 1 is the whole quorum. It needs the user to follow the other brokers.
func TestRemedyForANodeWithoutALogin(t *testing.T) {
	harness.RunStoryOn(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly}, func(t *testing.T, s *harness.Story) {
		start := func(n *harness.Node, user string) error {
			_, err := startSecured(n, []string{
				"listeners=PLAINTEXT://$HOST:9092,SECURE://$HOST:9094", "inter.broker.listener.name=SECURE",
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_PLAINTEXT",
				"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "super.users=User:ANONYMOUS;User:admin",
				securedPlainKey + harness.PlainJAAS + user + " user_admin=hush;",
			})
			return err
		}
		s.Close()
		awaitWarning := s.WatchLog()
		require.NoError(t, start(s.Nodes[1], ""))
		awaitWarning("this node cannot log in at other nodes; set its user before you add any")
		s.Close()
		s.Each(func(n *harness.Node) error { return start(n, "username=admin password=hush") })
		s.AwaitInSync()
		s.AssignTo("2,1,3")
		s.WriteNext()
		s.Settle()
	})
}
