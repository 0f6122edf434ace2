package containers

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each file has a health check, and a job that creates the topic, as users of that vendor's image write them.
func TestVendorFilesKeepTheirRecords(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"apache", "confluent", "bitnami", "bitnami-cluster"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := vendorProject(t, name)
			s.run("docker compose up --detach", "docker compose run --rm init")
			require.Contains(t, s.run("docker compose exec -T kafka kafka-topics --bootstrap-server :9092 --describe --topic orders"),
				"PartitionCount: 3", "each file sets num.partitions in its own way")
			s.produce()
			s.replace()
			s.requireRecords()
		})
	}
}

func TestBrokersOfOneZooKeeperFoundNoClusters(t *testing.T) {
	t.Parallel()
	s := vendorProject(t, "zookeeper")
	for _, service := range []string{"kafka", "kafka-2"} {
		require.Contains(t, s.refused("docker compose run --rm "+service), "controller.quorum.voters=")
		require.Empty(t, s.run("docker compose run --rm "+service+" ls -A 2>/dev/null"))
	}
	// This is the remedy that the message names.
	s.env = append(s.env, "CONTROLLER=,CONTROLLER://:9093", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093,2@kafka-2:9093")
	s.run("docker compose up --detach", "docker compose exec -T kafka cub kafka-ready -b kafka:9092 2 120")
	require.Contains(t, s.refused("docker compose exec -T kafka cub kafka-ready -b kafka:9092 3 1"), "not ready after 1 seconds")
}

func TestNodeStopsNextToData(t *testing.T) {
	t.Parallel()
	s := vendorProject(t, "confluent")
	const run = "docker compose run --rm "
	const format = "kafka kafka-storage format -t AAAAAAAAQACAAAAAAAAAAA -c /etc/kafka/kafka.properties"
	s.run(run + "-e KAFKA_LOG_DIRS=logs " + format)
	for _, command := range []string{"kafka", format} {
		require.Contains(t, s.refused(run+command), "set log.dirs=/var/lib/kafka/data/logs")
	}
	require.Equal(t, "logs\n", s.run(run+"kafka ls -A 2>/dev/null"))
}

func TestHealthCheckSeesTheArgumentsOfTheNode(t *testing.T) {
	t.Parallel()
	const script = `kbroker ready && exit 1
		/etc/kafka/docker/run --schema-registry --override http.listener=:1234 &
		dub http-ready http://localhost:1234/readyz 120 && cub sr-ready localhost 8081 120 && kbroker ready`
	(&shell{t: t}).run("docker run --rm --read-only --user 12345 kbroker sh -c '" + script + "'")
}
