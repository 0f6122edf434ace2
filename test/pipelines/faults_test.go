package pipelines

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// Each broker is killed under load, then both engines with a broker, and then all brokers between a savepoint and its commit.
// Flink is rescaled at each restore.
func (e engines) kills(t *testing.T) {
	s := startKBroker(t, 3, "min.insync.replicas=2")
	s.create("input", linePartitions)
	var jobs []*flinkJob
	for _, naming := range namings {
		jobs = append(jobs, e.startFlink(s, "input", naming, "naming="+naming, "parallelism=2", "interval=1s", "restarts=exponential-delay"))
	}
	spark := e.newSpark(s, "input", toFiles)
	spark.start()
	feed := s.feedLines("input")
	feed.awaitProgress(spark, jobs...)
	for _, n := range s.Nodes() {
		n.Kill()
		feed.awaitProgress(spark, jobs...)
		s.StartNodes(n)
		s.AwaitInSync()
	}

	s.Node(1).Kill()
	e.flink.crash()
	e.spark.crash()
	s.StartNodes(s.Node(1))
	s.AwaitInSync()
	feed.stop()
	s.writeLines("input", numberedLines(feed.count(), feed.count()+100)...)
	input := numberedLines(0, feed.count()+100)
	savepoints := map[*flinkJob]string{}
	for _, job := range jobs {
		job.restore(s, job.lastCheckpoint(), "parallelism=3", "interval=1h")
		job.awaitWritten(input)
		savepoints[job] = job.saveAndCancel()
	}

	for _, n := range s.Nodes() {
		n.Kill()
	}
	s.StartNodes(s.Nodes()...)
	s.AwaitInSync()
	last := numberedLines(len(input), len(input)+100)
	s.writeLines("input", last...)
	input = append(input, last...)
	for _, job := range jobs {
		job.restore(s, savepoints[job], "parallelism=1")
		job.finish(counted(input))
	}
	spark.runOnce(input)
	t.Logf("each job has put out all %d records once", len(input))
}

// Each broker uses 70% of its limit on transactional ids, so the one that takes over from a stopped broker holds 140%.
// Flink must still get a new id at each checkpoint.
func (e engines) idLimit(t *testing.T) {
	const (
		limit       = 100_000
		checkpoints = 12
	)
	s := startKBroker(t, 3, fmt.Sprint("transaction.coordinator.max.bytes=", limit), "http.listener=127.0.0.1:0")
	s.create("input", linePartitions)
	jobs := []*flinkJob{e.startFlink(s, "input", "incrementing"), e.startFlink(s, "input", "pooling", "naming=POOLING")}
	for round := 0; transactionalIDBytes(t, s.Node(3)) < 0.7*limit; round++ {
		s.takeTransactionalIDs(fmt.Sprint("filler-", round), 9)
	}
	s.command("may-stop 3")
	s.StopNodes(s.Node(3))
	for n := range checkpoints {
		s.writeLines("input", numberedLines(n, n+1)...)
		for _, job := range jobs {
			job.awaitOutput(counted(numberedLines(0, n+1)))
		}
	}
	for _, job := range jobs {
		job.finish(counted(numberedLines(0, checkpoints)))
	}
	ids := s.command("transaction list")
	require.Greater(t, strings.Count(ids, "incrementing"), checkpoints)
	require.Less(t, strings.Count(ids, "pooling"), checkpoints/2)
}

func (s *site) takeTransactionalIDs(prefix string, count int) {
	for n := range count {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID = new(fmt.Sprint(prefix, "-", n))
		req.TransactionTimeoutMillis = 1000
		resp, err := req.RequestWith(s.T.Context(), s.client)
		require.NoError(s.T, err)
		require.NoError(s.T, kerr.ErrorForCode(resp.ErrorCode))
	}
}

var (
	httpAddress = regexp.MustCompile(`http://(127\.0\.0\.1|localhost):\d+`)
	idBytes     = regexp.MustCompile(`kbroker_limit_used{.*"transaction.coordinator.max.bytes".*} (\S+)`)
)

// transactionalIDBytes returns how much of transaction.coordinator.max.bytes a broker uses.
func transactionalIDBytes(t *testing.T, n *kafka.Node) float64 {
	resp, err := (&http.Client{Timeout: patience}).Get(httpAddress.FindString(n.Output()) + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	match := idBytes.FindSubmatch(metrics)
	require.NotNil(t, match, "no metric matches %s", idBytes)
	used, err := strconv.ParseFloat(string(match[1]), 64)
	require.NoError(t, err)
	return used
}
