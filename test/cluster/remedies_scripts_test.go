package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRemediesForScriptsAndSlowCommands(t *testing.T) {
	followEach(t, map[string]func(*story){"in one cluster": inTurn(replaceOptionsOfScripts, readTheSuggestedHelp, enableShareGroupsForTheScript,
		outwaitALostLeader, fitMovesUnderTheThrottle, narrowASlowPage)})
}

func replaceOptionsOfScripts(s *story) {
	const server = " --bootstrap-server $BROKER"
	const grant, create = "kafka-acls --add --allow-principal User:ann --topic events", "kafka-topics --create --topic placed" + server
	const produce = "kafka-producer-perf-test --topic placed --num-records 1 --payload-monotonic --throughput -1" + server
	const consume = "kafka-consumer-perf-test --topic placed --num-records 2" + server

	m := s.terminal()
	m.save("client", "client.id=operator")
	m.typeIn([]typedLine{
		{grant + " --authorizer-properties zookeeper.connect=zk.invalid", 1, "use --bootstrap-server"}, {grant + server, 0, ""}, {"acl list", 0, "User:ann"},
		{create + " --disable-rack-aware", 1, "choose brokers with --replica-assignment"},
		{create + " --replica-assignment 3:1 --config retention.ms=123456789", 0, ""}, {"topic describe placed", 0, "3,1"},
		{produce + " --producer.config $DIR/client", 0, "Use --command-config instead"},
	}...)
	require.NotContains(s, m.typeIn(typedLine{produce + " --command-config $DIR/client", 0, "1 records sent"}), "deprecated")
	m.typeIn(typedLine{consume + " --consumer.config $DIR/client", 0, "Use --command-config instead"})
	require.NotContains(s, m.typeIn(typedLine{consume + " --command-config $DIR/client", 0, "nMsg"}), "deprecated")
	m.typeIn([]typedLine{
		{"kafka-topics --alter --topic placed --delete-config retention.ms" + server, 1, "use kafka-configs --alter --delete-config"},
		{"kafka-configs --alter --topic placed --delete-config retention.ms" + server, 0, ""},
		{"config describe topic placed retention.ms", 0, "604800000"}, {"consume placed --until end --format %o=%v,", 0, "0=0,1=0,"},
	}...)
}

func readTheSuggestedHelp(s *story) {
	m := s.terminal()
	m.env.Bootstrap, m.env.ProfileFile = "", filepath.Join(m.dir, "profiles.yaml")
	m.typeIn([]typedLine{
		{"profile set p --bootstrap " + hostOf(1) + ":9099", 0, ""}, {"topic list", 1, "the address comes from profile p"},
		{"kbroker profile --help", 0, "--bootstrap and KBROKER_BOOTSTRAP replace the whole profile"}, {"topic list --bootstrap $BROKER", 0, "events"},
		{"consume state --snapshot", 2, "--snapshot"}, {"kbroker consume --help", 0, "--table"},
		{"consume state --table --format %k=%v, --bootstrap $BROKER", 0, "k0=0,k1=1,last=1,"},
	}...)
}

// Like Kafka's script, this one reports a refusal with exit code 0.
func enableShareGroupsForTheScript(s *story) {
	const script, hint = "kafka-share-groups --bootstrap-server $BROKER --group sharing ", "kbroker feature upgrade"
	const reset = script + "--reset-offsets --topic events --to-earliest --execute"

	s.restartAllWith("share.coordinator.state.topic.num.partitions=1")
	s.terminal().typeIn([]typedLine{
		{"feature downgrade share.version=0", 0, ""}, {reset, 0, hint}, {hint, 0, ""}, {reset, 0, "sharing events 0 0"},
		{"feature downgrade share.version=0", 0, ""},
		{script + "--describe", 0, hint}, {script + "--describe --state", 0, hint}, {script + "--delete", 0, hint},
		{script + "--delete-offsets --topic events", 0, hint}, {reset, 0, hint},
		{hint, 0, ""}, {script + "--describe", 0, "sharing events 0 0"},
	}...)

	s.restartAllWith("group.coordinator.max.bytes=10000")
	resetAnother := func(i int) error {
		if out := s.terminal().typeIn(typedLine{strings.Replace(reset, "sharing", fmt.Sprint("s", i), 1), 0, ""}); !strings.Contains(out, "NEW-OFFSET") {
			return errors.New(out)
		}
		return nil
	}
	refused, err := s.fillUp(0, resetAnother)
	require.ErrorContains(s, err, "have reached group.coordinator.max.bytes")
	s.restartAllWith("group.coordinator.max.bytes=10000000")
	require.NoError(s, resetAnother(refused))
}

// Broker 4 has the only replica, and returns while the command with more time waits.
func outwaitALostLeader(s *story) {
	m, n := s.terminal(), s.nodes[4]
	s.mustRun("topic create single --replication-factor 1 --config min.insync.replicas=1")
	s.mustRun("reassign start single:0=4")
	for _, c := range []struct{ line, refusal, result string }{
		{"produce single --timeout %s <<< once", "has not taken everything within 5s; --timeout gives more", ""},
		{"consume single --until end --timeout %s", "gave up after 5s (--timeout gives more)", "once"},
	} {
		require.NoError(s, n.stop())
		m.typeIn(typedLine{fmt.Sprintf(c.line, "5s"), 1, c.refusal})
		started := make(chan error)
		time.AfterFunc(10*time.Second, func() { started <- n.start() })
		m.typeIn(typedLine{fmt.Sprintf(c.line, "1m"), 0, c.result})
		require.NoError(s, <-started)
	}

	require.NoError(s, n.stop())
	m.typeIn(typedLine{"reassign start single:0=2", 0, "its move waits for a broker that has the records"})
	require.NoError(s, n.start())
	m.typeIn(typedLine{"kbroker reassign wait", 0, ""})
	require.EqualValues(s, 2, s.leader("single", 0).id)
	require.Equal(s, "once\n", s.mustRun("consume single --until end"))
}

// Each partition gets about 3 kB a second, so the throttle has room for the move of one.
func fitMovesUnderTheThrottle(s *story) {
	const partitions, throttle = 8, " --throttle 5000"

	s.createTopic("busy", partitions, 1)
	crowd := "reassign start"
	for p := range partitions {
		crowd += fmt.Sprintf(" busy:%d=4", p)
	}
	s.mustRun(crowd)
	cl := s.tierProducer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	written := make(chan int, 1)
	go func() {
		count := 0
		for ; ctx.Err() == nil; count++ {
			cl.ProduceSync(s.Context(), &kgo.Record{Topic: "busy", Partition: int32(count % partitions), Value: make([]byte, 3000)})
			time.Sleep(time.Second / partitions)
		}
		written <- count
	}()
	s.terminal().typeIn([]typedLine{
		{"balance", 0, "--execute makes the moves"}, {"balance --execute" + throttle, 1, "raise --throttle, or lower --max-moves"},
		{"balance --execute --max-moves 1" + throttle, 0, "moved 1 partition"},
	}...)
	stop()
	count := <-written
	require.Len(s, s.mustRun("consume busy --until end --format %p"), count)
}
