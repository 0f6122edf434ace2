package takeover

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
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

func TestMain(m *testing.M) {
	flag.Parse()
	code := 1
	if err := build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	if workspace != nil {
		workspace.Close()
	}
	os.Exit(code)
}

func build() (err error) {
	if !*enabled {
		return nil
	}
	if workspace, err = kafka.NewWorkspace(); err == nil && *binary == "" {
		*binary, err = workspace.Broker("")
	}
	return err
}
