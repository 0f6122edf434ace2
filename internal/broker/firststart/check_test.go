package firststart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

func TestCheck(t *testing.T) {
	const (
		node1, node2, zooKeeper = "version=1\nnode.id=1", "version=1\nnode.id=2", "version=0\nbroker.id=1"
		image, volume           = config.ImageRootVariable + "=. ", "var/lib/kafka/data"
		zk, single              = "KAFKA_ZOOKEEPER_CONNECT=zk:2181 ", " KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1"
	)
	for name, c := range map[string]struct{ env, dir, meta, refusal string }{
		"new":                 {},
		"data above":          {"KAFKA_LOG_DIRS=a/b", "a", node2, "set log.dirs=a and"},
		"data inside":         {"KAFKA_LOG_DIRS=a", "a/b", node1, "set log.dirs=a/b and"},
		"damaged data":        {"KAFKA_LOG_DIRS=a", "a/b", "?", "set log.dirs=a/b and"},
		"moved away":          {"KAFKA_LOG_DIRS=a/b", "a/old", node1, ""},
		"a further disk":      {"KAFKA_LOG_DIRS=a/b,a", "a", node1, ""},
		"an earlier image's":  {image + "KAFKA_CFG_LOG_DIRS=a", volume + "/kbroker-data", node1, "kbroker-data holds"},
		"a shared volume":     {image + "KAFKA_LOG_DIRS=a", volume + "/kbroker-data", node2, ""},
		"the chart's volume":  {image, volume + "/logs", node2, "logs holds"},
		"Bitnami's remounted": {image, volume + "/kafka/data", node2, "data/kafka/data holds"},
		"ZooKeeper's broker":  {image, volume, zooKeeper, "uses ZooKeeper"},

		"one broker":           {env: zk + "KAFKA_BROKER_ID=1" + single},
		"one without an id":    {env: zk},
		"one of Bitnami":       {env: "KAFKA_CFG_ZOOKEEPER_CONNECT=zk KAFKA_BROKER_ID=1"},
		"the first of several": {env: zk + "KAFKA_BROKER_ID=1", refusal: "offsets.topic.replication.factor is left at 3"},
		"the second":           {env: zk + "KAFKA_BROKER_ID=2" + single, refusal: "broker.id is 2"},
		"several replicas":     {env: zk + "KAFKA_DEFAULT_REPLICATION_FACTOR=3", refusal: "default.replication.factor is 3"},
		"a numbered host":      {env: zk + "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka-0:1" + single, refusal: "kafka-0 suggests"},
		"the first host":       {env: zk + "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka01:1" + single},
		"has run before":       {zk + "KAFKA_BROKER_ID=2", "kbroker-data", node2, ""},
		"with a quorum":        {env: zk + "KAFKA_BROKER_ID=2 KAFKA_LISTENERS=PLAINTEXT://:1,CONTROLLER://:2 KAFKA_CONTROLLER_QUORUM_VOTERS=2@a:2"},
		"misspelled voters":    {env: "KAFKA_CONTROLLER_VOTERS=1@a:1,2@b:1", refusal: "controller.voters lists several"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if c.dir != "" {
				require.NoError(t, os.MkdirAll(c.dir, 0o700))
				require.NoError(t, os.WriteFile(filepath.Join(c.dir, "meta.properties"), []byte(c.meta), 0o600))
			}
			cfg, _, err := config.Load(config.Options{Env: strings.Fields(c.env)})
			require.NoError(t, err)
			if err = Check(vfs.OS{}, cfg); c.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refusal)
			}
		})
	}
}
