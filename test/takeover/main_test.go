package takeover

import (
	"flag"
	"testing"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

var (
	enabled      = flag.Bool("takeover", false, "run the tests that start Apache Kafka")
	binary       = flag.String("kbroker", "", "absolute path of the kbroker to test; built from this tree unless set")
	kafkaVersion = flag.String("kafka", kafka.DefaultVersion, "version of Apache Kafka for the tests that name none")
	session      = flag.Duration("session", 9*time.Second, "broker.session.timeout.ms, for which each replaced broker waits")
	seed         = flag.Uint64("seed", 1, "chooses the random histories of TestAuditOfHistoriesOnKafka")
	logsDir      = flag.String("logs", "", "a folder that gets the output and the configuration of every node")

	workspace *kafka.Workspace
)

func TestMain(m *testing.M) { kit.Main(m, enabled, binary, &workspace) }
