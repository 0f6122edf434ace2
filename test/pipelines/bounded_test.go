package pipelines

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// quickCleanup lets a broker compact, erase and expire within seconds.
var quickCleanup = []string{
	"log.cleaner.backoff.ms=200", "log.cleaner.delete.retention.ms=1000", "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=1000",
	"log.segment.delete.delay.ms=100",
}

// logWithGaps is a topic that lacks some offsets, with the lines that are left.
type logWithGaps struct {
	topic string
	// connector is the one with which Flink SQL reads it.
	connector string
	want      []string
}

// A bounded read ends when its position reaches the log end. These logs lack their first and last offsets, or all of a partition's.
func (e engines) boundedReads(t *testing.T) {
	s := startKBroker(t, 1, slices.Concat(quickCleanup, []string{
		"remote.log.storage.system.enable=true", "remote.log.storage.url=file://" + t.TempDir(),
		"remote.log.manager.task.interval.ms=500", "remote.log.delete.grace.ms=1000",
	})...)
	s.command("config alter broker default --set record.erasure.enable=true")
	tiered := []string{"remote.storage.enable=true", "local.retention.ms=1000", "remote.upload.interval.ms=1000"}
	local := []logWithGaps{s.compactedLog("compacted"), s.erasedLog("erased")}
	remote := []logWithGaps{s.compactedLog("tiered-compacted", tiered...), s.erasedLog("tiered-erased", tiered...)}
	for _, log := range remote {
		s.AwaitOutput(`(?s)( 0 B +0 B +everything is uploaded.*){2}`, "tier describe %s", log.topic)
	}
	for _, log := range slices.Concat(local, remote) {
		e.readToEnd(s, log)
	}

	standby := startSite(t, kafka.Options{Nodes: 1, ClusterID: kafka.OtherClusterID})
	standby.mirror(s, "topics=compacted,erased")
	for _, log := range local {
		e.readToEnd(standby, log)
	}
}

func (e engines) readToEnd(s *site, log logWithGaps) {
	rows := e.flink.run(s.T, "select bootstrap=%s from=%s connector=%s", s.Bootstrap(), log.topic, log.connector)
	require.ElementsMatch(s.T, log.want, strings.Fields(rows), "Flink's table of %s", log.topic)
	spark := e.newSpark(s, log.topic, toFiles)
	require.ElementsMatch(s.T, log.want, spark.do("batch"), "Spark's batch of %s", log.topic)
	spark.runOnce(log.want)
}

// compactedLog ends its first partition with an aborted transaction, and erases every key of the second. The tombstones of
// erased keys go, even the last one, so that partition has no record left.
func (s *site) compactedLog(topic string, configs ...string) logWithGaps {
	s.create(topic, linePartitions, append([]string{"cleanup.policy=compact", "max.compaction.lag.ms=1000"}, configs...)...)
	s.writeLines(topic, numberedLines(0, 20)...)
	s.transactLines(kgo.TryCommit, topic, "4=", "2=new")
	s.transactLines(kgo.TryAbort, topic, "6=aborted", "8=")
	s.command("key erase %s 1 3 5 7 9 --exact --yes --wait", topic)
	log := logWithGaps{topic: topic, connector: "upsert-kafka", want: []string{"0=10", "2=new", "6=16", "8=18"}}
	s.awaitStored(topic, log.want...)
	return log
}

// erasedLog keeps the offsets 1 and 3 of the five in its first partition, and nothing in the second.
func (s *site) erasedLog(topic string, configs ...string) logWithGaps {
	s.create(topic, linePartitions, configs...)
	s.writeLines(topic, "0=secret", "2=kept", "4=secret", "6=kept", "1=secret")
	s.writeLines(topic, "8=secret", "3=secret")
	s.command("record erase %s --contains secret --yes --wait", topic)
	return logWithGaps{topic: topic, connector: "kafka", want: []string{"2=kept", "6=kept"}}
}

// The reader of DStreams expects a record at the end of each range of offsets. The manual says what it does if that one is erased.
func (e engines) dstreams(t *testing.T) {
	s := startKBroker(t, 1, quickCleanup...)
	s.command("config alter broker default --set record.erasure.enable=true")
	log := s.erasedLog("erased")
	spark := e.newSpark(s, log.topic, toFiles)
	require.Equal(t, log.want, spark.do("range", "from=0 until=4"))
	_, err := spark.try("range", "from=0 until=5")
	require.ErrorContains(t, err, "Failed to get records for compacted")

	s.writeLines(log.topic, "0=later")
	require.Equal(t, log.want, spark.do("range", "from=0 until=5"))
	require.Equal(t, []string{"0=later"}, spark.do("range", "from=4 until=5"), "a range of only erased offsets")
	require.Equal(t, []string{"0=later"}, spark.do("range", "from=5 until=6"))
}
