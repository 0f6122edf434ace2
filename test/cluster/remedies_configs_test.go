package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
)

func TestRemediesForConfigs(t *testing.T) {
	followEach(t, map[string]func(*story){
		"in one cluster": inTurn(correctRefusedConfigs, correctConfigsThatHaveNoEffect, correctWarningsOfAStart,
			correctRefusedStarts, advertiseAKnownHost, endATierAsKafkaDoes, moveTheConsole, agreeOnListenerNames),
	})
}

func correctRefusedConfigs(s *story) {
	const all, one, topic = "config alter broker default --set ", "config alter broker 4 --set ", "config alter topic plain --set "

	for _, c := range []struct{ wrong, says, right string }{
		{one + "topic.policy.max.partitions=50", "Set it as a default of all brokers", all + "topic.policy.max.partitions=50"},
		{all + "metric.reporters=a.B", "leave it at its default", all + "metric.reporters="},
		{all + "max.connections=0", "use 1 or more", all + "max.connections=1000"},
		{all + "max.connections=0", "close one listener with listener.name.NAME.max.connections", all + "listener.name.other.max.connections=0"},
		{all + "listener.name.plaintext.max.connections=0", "use 1 or more", all + "listener.name.plaintext.max.connections=1000"},
		{topic + `compaction.coordination.groups="g"`, "without brackets or quotes", topic + "compaction.coordination.groups=g"},
		{topic + `compaction.coordination.groups="g"`, "add '*' after it", topic + `compaction.coordination.groups="g"*`},
		{topic + "confluent.value.subject.name.strategy=x", "Use TopicNameStrategy",
			topic + "confluent.value.subject.name.strategy=TopicNameStrategy"},
		{"config alter topic events --set remote.storage.enable=false", "run `kbroker tier leave TOPIC`", "tier leave events"},
		{"config alter topic state --set remote.storage.enable=false", "run `kbroker tier leave TOPIC`", "tier leave state"},
	} {
		s.expectCommand(1, c.wrong, c.says)
		s.mustRun(c.right)
	}
	s.check()
	uploadAgain(s)

	s.nodes[4].restart("log.dirs=/data,/more")
	s.terminal().typeIn([]typedLine{
		{one + "cordoned.log.dirs=/more --bootstrap " + hostOf(1) + ":9093", 1, "send the change to that broker"},
		{one + "cordoned.log.dirs=/more --bootstrap " + hostOf(4), 0, ""},
		{"config describe broker 4", 0, "cordoned.log.dirs /more"}, {"broker uncordon 4", 0, ""},
	}...)

	onlyNode1 := one + "max.connections.per.ip=0 --set max.connections.per.ip.overrides=" + hostOf(1)
	s.expectCommand(1, onlyNode1+":0", "give at least one address a count above 0")
	s.mustRun(onlyNode1 + ":100")
	s.nodes[4].restart("dynamic.config.ignore=max.connections.per.ip") // The test's clients have no address that could be listed.
	s.mustRun("config alter broker 4 --delete max.connections.per.ip")

	for setting, says := range map[string]string{
		"sasl.kerberos.service.name=other":              "set it in the broker's file or environment and restart it",
		"listener.name.controller.max.connections=1000": "set the limits of a controller listener in the file",
	} {
		s.expectCommand(1, "config alter broker 2 --set "+setting, says)
		s.nodes[2].restart(setting)
		key, value, _ := strings.Cut(setting, "=")
		require.Regexp(s, key+" +"+value, s.mustRun("config describe broker 2"))
	}
}

func correctConfigsThatHaveNoEffect(s *story) {
	n := s.nodes[4]
	for setting, says := range map[string]string{
		"create.topic.policy.class.name=a.B": "(use the topic.policy properties instead); remove them once nothing depends on them",
		"ssl.client.auth=required":           "or remove the settings",
	} {
		n.restart(setting)
		s.expectCommand(1, "health", says)
		n.restart()
		s.mustRun("health --wait 1m")
	}
	s.mustRun("config alter broker default --set topic.policy.max.partitions=5")
	s.expectCommand(1, "topic create wide --partitions 6", "topic.policy.max.partitions")
}

func correctWarningsOfAStart(s *story) {
	warnings := func(settings ...string) string {
		_, report, err := config.Load(config.Options{Overrides: slices.Concat([]string{
			"process.roles=broker", "node.id=4", "controller.quorum.voters=" + s.voters(), "controller.listener.names=CONTROLLER",
			"listeners=PLAINTEXT://" + hostOf(4) + ":9092", "log.dirs=/data",
		}, s.settings, settings)})
		require.NoError(s, err)
		return fmt.Sprint(report.Warnings)
	}
	for _, c := range []struct{ wrong, says, right string }{
		{`log.dirs="/data"`, "If the data is elsewhere, correct log.dirs", "log.dirs=/data"},
		{"remote.log.storage.url=", "stays off until remote.log.storage.url names a store", "remote.log.storage.url=file:///tier"},
		{"advertised.listeners=PLAINTEXT://[::]:9092", "advertise a name or an address of this one", "advertised.listeners=PLAINTEXT://" + hostOf(4) + ":9092"},
	} {
		require.Contains(s, warnings(c.wrong), c.says)
		require.NotContains(s, warnings(c.right), c.says)
		s.nodes[4].restart(c.right)
	}
	require.Contains(s, warnings("topic.policy.max.partitions=2"), "set it on the controllers, or as a dynamic default of all brokers")
	s.mustRun("config alter broker default --set topic.policy.max.partitions=2")
	s.expectCommand(1, "topic create wide --partitions 3", "topic.policy.max.partitions")
}

func moveTheConsole(s *story) {
	n, awaitWarning := s.nodes[4], s.watchLog()
	other, err := s.net.Host(hostOf(4)).Listen("tcp", hostOf(4)+":9644")
	require.NoError(s, err)
	defer other.Close()
	n.restart("http.listener=" + hostOf(4) + ":9644")
	awaitWarning("choose another one with http.listener")
	n.restart("http.listener=" + hostOf(4) + ":9645")
	conn, err := s.dial(s.Context(), "tcp", net.JoinHostPort(hostOf(4), "9645"))
	require.NoError(s, err)
	require.NoError(s, conn.Close())
}

// Clients come through a listener that broker 4, which leads the tiered topics, lacks at first.
func agreeOnListenerNames(s *story) {
	awaitWarning := s.watchLog()
	addListener := func(n *clusterNode) {
		listeners := fmt.Sprintf("listeners=PLAINTEXT://%s:9092,OUTER://%[1]s:9094", hostOf(n.id))
		if n.roles == combined {
			listeners += ",CONTROLLER://" + hostOf(n.id) + ":9093"
		}
		n.restart(listeners, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTER:PLAINTEXT,CONTROLLER:PLAINTEXT")
	}
	addListener(s.nodes[1])
	s.assignTo("4,1")
	outer := &cluster{T: s.T, net: s.net, bootstrap: hostOf(1) + ":9094"}
	code, _ := outer.commandLine("key get state k0 --timeout 3s")
	require.NotZero(s, code)
	awaitWarning("give all brokers the same listener names")
	addListener(s.nodes[4])
	s.onTiered("leader elect TOPIC")
	outer.expectCommand(0, "key get state k0", "0")
}

func correctRefusedStarts(s *story) {
	n := s.nodes[4]
	for _, c := range []struct{ wrong, says, right string }{
		{"broker.id=5", "please use `node.id` instead", "node.id=4"},
		{"advertised.listeners=PLAINTEXT://0.0.0.0:9092", "Use a routable IP address", "advertised.listeners=PLAINTEXT://" + hostOf(4) + ":9092"},
		{"logging.levels=debug", "write each entry as LOGGER=LEVEL", "logging.levels=broker=debug"},
	} {
		require.NoError(s, n.stop())
		require.ErrorContains(s, n.start(c.wrong), c.says)
		require.NoError(s, n.start(c.right))
	}
}

func advertiseAKnownHost(s *story) {
	n := s.nodes[4]
	warningsWith := func(host string) []string {
		require.NoError(s, n.stop())
		require.NoError(s, n.start("advertised.listeners=PLAINTEXT://"+host+":9092"))
		return n.node.Parts().Settings.Current().UnreachableAdvertised(s.Context(), func(context.Context, string) ([]string, error) {
			return nil, &net.DNSError{IsNotFound: true}
		})
	}
	require.Contains(s, fmt.Sprint(warningsWith("kafka.invalid")), "set advertised.listeners")
	require.Empty(s, warningsWith(hostOf(4)))
}

func endATierAsKafkaDoes(s *story) {
	const alter = "config alter topic ended --set "

	s.createTiered("ended", 3, uploadSoon)
	s.uploadEach("ended", "a=1")
	for _, remedy := range []string{"remote.storage.enable=true,remote.log.copy.disable=true", "remote.storage.enable=false,remote.log.delete.on.disable=true"} {
		s.expectCommand(1, alter+"remote.storage.enable=false", "please set `"+remedy+"`")
		s.mustRun(alter + strings.ReplaceAll(remedy, ",", " --set "))
		time.Sleep(5 * time.Second)
		require.Equal(s, []string{"0 a=1"}, s.committedRecords("ended"))
	}
}
