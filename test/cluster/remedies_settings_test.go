package cluster

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/node"
)

func TestRemediesForSettings(t *testing.T) {
	followEach(t, map[string]func(*story){
		"one broker": inTurn(giveABrokerItsTierBack, agreeOnSettings, ignoreAStoredSetting, stopConsumersBeforeAReset,
			chooseOtherPorts, raiseTheFeatureOfShareGroups),
	})
}

// Broker 4 leads the tiered topics meanwhile.
func giveABrokerItsTierBack(s *story) {
	s.assignTo("4,3")
	s.nodes[4].restart("remote.log.storage.system.enable=false")
	s.onTiered("leader elect TOPIC")
	s.writeNext()
	s.expectCommand(1, "health", "there as on the other brokers, and restart it")
	s.expectCommand(1, "topic alter plain --config remote.storage.enable=true", "remote.log.storage.system.enable=true")
	s.nodes[4].restart()
	s.mustRun("topic alter plain --config remote.storage.enable=true")
	s.settle()
}

func agreeOnSettings(s *story) {
	s.nodes[4].restart("min.insync.replicas=1", "log.retention.hours=1")
	health := s.expectCommand(0, "health", "has no effect, because the cluster stores", "give all of them the same value")
	s.follow(health, `config alter broker default --set \S+`)
	s.restartAllWith("min.insync.replicas=1", "log.retention.hours=1")
	require.NotContains(s, s.mustRun("health --wait 1m"), "warning")
}

func ignoreAStoredSetting(s *story) {
	n, awaitWarning := s.nodes[4], s.watchLog()
	n.restart()
	s.mustRun("config alter broker 4 --set max.connections.per.ip=1")
	s.commandLine("topic describe events --timeout 2s")
	s.commandLine("health --timeout 2s")
	awaitWarning("restart with --override dynamic.config.ignore=KEY")
	n.restart("dynamic.config.ignore=max.connections.per.ip")
	s.check()
	s.mustRun("config alter broker 4 --delete max.connections.per.ip")
}

func stopConsumersBeforeAReset(s *story) {
	const reset = "group reset busy --topic state --to-earliest --execute"

	cl := s.client(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("state"))
	defer cl.Close()
	require.NoError(s, cl.PollFetches(s.Context()).Err())
	require.NoError(s, cl.CommitUncommittedOffsets(s.Context()))
	s.expectCommand(1, reset, "stop them first")
	cl.LeaveGroup()
	s.mustRun(reset)
	s.requireCatchesUp(&tableCopy{group: "busy", topic: "state"})
}

func chooseOtherPorts(s *story) {
	n := s.nodes[4]
	require.NoError(s, n.stop())
	for _, port := range []string{":9092", ":8081"} {
		other, err := s.net.Host(hostOf(4)).Listen("tcp", hostOf(4)+port)
		require.NoError(s, err)
		defer other.Close()
	}
	listener, registry := "listeners=PLAINTEXT://"+hostOf(4)+":9094", "schema.registry.listener=:8082"
	require.ErrorContains(s, n.start(registry), "choose another port with listeners")
	require.ErrorContains(s, n.start(listener), "choose another address")
	o, err := n.options("listeners=PLAINTEXT://"+hostOf(4)+":443", registry)
	require.NoError(s, err)
	listen := o.Listen
	o.Listen = func(network, address string) (net.Listener, error) {
		if strings.HasSuffix(address, ":443") {
			return nil, syscall.EACCES
		}
		return listen(network, address)
	}
	_, err = node.Start(s.Context(), o)
	require.ErrorContains(s, err, "ports below 1024 need privileges; choose another port with listeners")
	require.NoError(s, n.start(listener, registry))
}

func raiseTheFeatureOfShareGroups(s *story) {
	s.restartAllWith("share.coordinator.state.topic.num.partitions=1")
	s.mustRun("feature downgrade share.version=0")
	conn := s.connectToLeader("events")
	defer conn.Close()
	refusal := s.ask(conn, &kmsg.ShareFetchRequest{Version: 2, GroupID: new("sharing"), MemberID: new("m")}).(*kmsg.ShareFetchResponse).ErrorMessage
	require.NotNil(s, refusal)
	s.follow(*refusal, "feature upgrade[^`]*")
	require.True(s, servesShareMembers(s, 1) && servesShareSessions(s, 1))
}
