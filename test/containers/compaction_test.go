package containers

import (
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// deleteKeyWhileReplicaIsAway plays the story of docs/understand/compaction.md on the compose cluster. Apache Kafka would
// remove the tombstone while broker 3 is away, and that broker would bring the deleted key back.
func deleteKeyWhileReplicaIsAway(s *shell) {
	const kbroker = "docker compose exec -T kbroker-1 kbroker "
	const topics = kbroker + "kafka-topics --bootstrap-server localhost:19092 --create --config cleanup.policy=compact " +
		"--config delete.retention.ms=500 --config segment.ms=500 --config max.compaction.lag.ms=1000 "
	write := func(topic, value string) {
		s.run(`printf '%s\n' '{"key":"k","value":` + value + `}' '{"key":"last","value":"v"}' | ` + kbroker + "produce --format json " + topic)
	}
	await := func(topic, want string) {
		s.t.Helper()
		eventually(s.t, func(c *assert.CollectT) {
			out, err := s.try(kbroker + "consume --until end --format '%k=%v ' " + topic + " 2>/dev/null")
			require.NoError(c, err)
			require.Equal(c, strings.TrimSpace(want+" last=v"), strings.TrimSpace(out), topic)
		})
	}
	s.run(kbroker+"config alter broker default --set log.cleaner.backoff.ms=200",
		topics+"--topic customers --replica-assignment 3:1:2", topics+"--topic control --replica-assignment 1:2")
	write("customers", `"old"`)
	s.run("docker compose kill kbroker-3")
	write("customers", "null")
	await("customers", "k=")

	// A younger tombstone leaves a topic whose replicas are all there, so the time of the first one has passed too.
	write("control", "null")
	await("control", "")
	await("customers", "k=")
	s.t.Log("while broker 3 is away:\n" + s.run(kbroker+"compaction describe customers"))

	s.run("docker compose start kbroker-3", kbroker+"health --wait 2m")
	await("customers", "")
	s.run(kbroker + "kafka-leader-election --bootstrap-server localhost:19092 --election-type preferred --topic customers --partition 0")
	require.Contains(s.t, s.run(kbroker+"kafka-topics --bootstrap-server localhost:19092 --describe --topic customers"), "Leader: 3")
	await("customers", "")
	s.run(kbroker + "audit --topic customers")
}
