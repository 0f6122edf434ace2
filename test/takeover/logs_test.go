package takeover

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// kafkaEntry matches an entry of Kafka's log with its stack trace. The lines of kbroker in the same file are JSON.
var kafkaEntry = regexp.MustCompile(`(?m)^\d\S* [^\n]*?\b(WARN|ERROR|FATAL) (.*(?:\n(?:\t|Caused by|[a-z]+\.[a-z]+\.).*)*)`)

// ownErrors matches the errors that Kafka also logs when no kbroker runs: see TestKafkaRestartsByItself.
var ownErrors = []*regexp.Regexp{
	// A request reaches a controller that has just resigned.
	regexp.MustCompile(`Unexpected error handling request .*\n.*NotControllerException`),
	// A leader or a coordinator is replaced in the middle of its work.
	regexp.MustCompile(`\n.*(NotLeaderOrFollower|TransactionCoordinatorFenced)Exception`),
	regexp.MustCompile(`request leader epoch is smaller than last recorded|state RPC .* The leader epoch in the request is older`),
	regexp.MustCompile(`Exhausted max retries for write state RPC|share group state .*\n.*CoordinatorNotAvailableException`),
	// A former coordinator adopts the lower high watermark of its successor.
	regexp.MustCompile(`HighWatermarkUpdate failed due to New committed offset`),
	// A consumer's session is older than the restart or the change of leaders.
	regexp.MustCompile(`^Share session error .* no such share session found|^No share partition found .* while releasing`),
	// A node that is stopping answers a request after it has removed its metrics.
	regexp.MustCompile(`Exception when handling request.*\n.*NullPointerException.*\n.*RequestMetrics\.markErrorMeter`),
	// A controller of 3.9 that is stopping answers the ApiVersions request of any client after it has shut down the parts that it needs for that.
	regexp.MustCompile(`apiKey=API_VERSIONS.*\n.*NullPointerException.*ControllerServer\.(raftManager|featuresPublisher)\(\)" is null`),
	// The machine is busy.
	regexp.MustCompile(`Exceptionally slow controller event|controller event queue overloaded`),
}

// refusedByController matches a request of kbroker at a controller that is not active. Each broker may have one under way when the
// controller resigns. More of them mean that kbroker keeps asking the wrong one.
var refusedByController = regexp.MustCompile(`clientId=broker-.*\n.*NotControllerException`)

// badInput matches the errors by which Kafka rejects a request, a record or a file. They do not depend on timing.
var badInput = regexp.MustCompile(`FATAL|\bfault\b|Closing socket|[Cc]orrupt|index file|Error (parsing|getting) request|` +
	`(InvalidRequest|UnsupportedVersion|InvalidRecord|Schema|BufferUnderflow|Authorization|UnknownRecord\w+|OffsetsOutOfOrder|UnexpectedAppendOffset)Exception`)

// kafkaErrors returns the errors in a node's output that are not among ownErrors.
func kafkaErrors(output string) (entries []string) {
	for _, m := range kafkaEntry.FindAllStringSubmatch(output, -1) {
		if m[1] != "WARN" && !slices.ContainsFunc(ownErrors, func(own *regexp.Regexp) bool { return own.MatchString(m[2]) }) {
			lines := strings.Split(m[0], "\n")
			entries = append(entries, strings.Join(lines[:min(len(lines), 4)], "\n"))
		}
	}
	return entries
}

// checkKafkaLogs fails the test if Kafka has logged an error on any node, other than an expected one. Kafka has more rare
// races than ownErrors knows, so -short fails only for badInput and prints the rest.
func (c *cluster) checkKafkaLogs(expected ...*regexp.Regexp) {
	c.t.Helper()
	for _, n := range c.All() {
		entries := kafkaErrors(n.Output())
		for _, e := range expected {
			entries = slices.DeleteFunc(entries, e.MatchString)
		}
		if refused := refusedByController.FindAllString(n.Output(), -1); len(refused) > len(c.Nodes()) {
			entries = append(entries, refused...)
		}
		report := c.t.Logf
		if !testing.Short() || slices.ContainsFunc(entries, badInput.MatchString) {
			report = c.t.Errorf
		}
		if len(entries) > 0 {
			report("Kafka has logged %d errors on node %s:\n%s", len(entries), n.Name(), strings.Join(entries[:min(len(entries), 5)], "\n"))
		}
	}
}

// refusedCommits counts the ends of transactions that Kafka has refused because of their state.
func (c *cluster) refusedCommits() int {
	return c.logged("but received transaction marker result to send")
}

// logged counts a text in the output of all nodes.
func (c *cluster) logged(text string) (count int) {
	for _, n := range c.All() {
		count += strings.Count(n.Output(), text)
	}
	return count
}

func TestKafkaErrorsAreFoundInBothLogFormats(t *testing.T) {
	const three = "2026-01-02 03:04:05,678 ERROR Closing socket for x (kafka.network.Processor)\norg.apache.kafka.InvalidRequestException: key\n\tat a.b"
	const four = "2026-01-02T03:04:05.678Z main ERROR Could not find offset index file"
	require.Equal(t, []string{three, four}, kafkaErrors(strings.Join([]string{
		three, `{"level":"error","msg":"an ERROR of kbroker"}`, "2026-01-02T03:04:05.678Z main WARN no ERROR here", four,
		"2026-01-02T03:04:05.678Z main ERROR Exceptionally slow controller event",
		"2026-01-02 03:04:05,678 ERROR Unexpected error handling request RequestHeader(apiKey=API_VERSIONS, clientId=any)",
		`java.lang.NullPointerException: the return value of "kafka.server.ControllerServer.raftManager()" is null`,
	}, "\n")))
	require.Regexp(t, badInput, three)
	require.Regexp(t, badInput, four)
}

// A rolling restart of Kafka alone is the yardstick for the gaps and the log entries of a move.
func TestKafkaRestartsByItself(t *testing.T) {
	c := start(t, layout{brokers: 3})
	load := c.startLoad()
	for _, n := range c.Nodes() {
		c.replace(n, kafka.ApacheKafka)
		c.awaitHealthy()
		c.run("leader elect")
		load.after("broker %d restarted", n.ID)
	}
	load.AllowShareRepeats()
	c.rotateLeaders(60)
	load.after("leaders rotated")
	load.finish()
	// A broker that becomes the leader between two batches of a producer sees a gap in its sequence numbers. Beside kbroker,
	// that could also mean a lost batch, so only this test accepts it.
	c.checkKafkaLogs(regexp.MustCompile(`Error processing append .*\n.*OutOfOrderSequenceException.*\(current end sequence number\)`))
}

// rotateLeaders repeats the change of leaders that every restart causes, so that its rare races show in one run.
func (c *cluster) rotateLeaders(rounds int32) {
	ctx, adm := c.t.Context(), c.Admin()
	topics, err := adm.ListTopicsWithInternal(ctx)
	require.NoError(c.t, err)
	for round := range rounds {
		var order kadm.AlterPartitionAssignmentsReq
		topics.EachPartition(func(p kadm.PartitionDetail) {
			first := round + p.Partition
			order.Assign(p.Topic, p.Partition, []int32{first%3 + 1, (first+1)%3 + 1, (first+2)%3 + 1})
		})
		_, err := adm.AlterPartitionAssignments(ctx, order)
		require.NoError(c.t, err)
		_, err = adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		require.NoError(c.t, err)
		time.Sleep(time.Duration(round%7) * 300 * time.Millisecond)
	}
}
