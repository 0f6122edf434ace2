package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/recordjson"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func TestLinesBecomeRecordsAndRecordsLines(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "greetings")))
	r := s.runIn(t.Context(), "hello\nworld\n\nlast", "produce", "greetings")
	require.Zero(t, r.code, r.err)
	require.Empty(t, r.out)
	require.Equal(t, "wrote 4 records to greetings\n", r.err)
	require.Equal(t, "hello\nworld\n\nlast\n", s.ok("consume", "greetings", "--from-beginning", "--count", "4"))
	require.Equal(t, "world\n", s.ok("consume", "greetings", "--offset", "1", "--count", "1"))
	require.Equal(t, "last\n", s.ok("consume", "greetings", "--offset", "-1", "--count", "1"))
	require.Equal(t, "\nlast\n", s.ok("consume", "greetings", "--partition", "0", "--offset", "2", "--idle", "300ms"))
	require.Empty(t, s.ok("consume", "greetings", "--idle", "100ms"), "without a start only new records")
}

func TestKeysNullsAndHeaders(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(2, "users")))
	r := s.runIn(t.Context(), "a:1\nb:NULL\nNULL:3:4", "produce", "users", "--key-separator", ":", "--null", "NULL",
		"--header", "from=test", "--header", "empty=", "--partition", "1", "--compression", "zstd", "--json")
	require.Zero(t, r.code, r.err)
	require.JSONEq(t, `{"topic":"users","records":3,"bytes":6}`, r.out)

	var got []recordjson.Record
	lines := strings.Split(strings.TrimSpace(s.ok("consume", "users", "--from-beginning", "--count", "3", "--format", "json")), "\n")
	for _, line := range lines {
		var rec recordjson.Record
		require.NoError(t, json.Unmarshal([]byte(line), &rec))
		got = append(got, rec)
	}
	require.Len(t, got, 3)
	require.Equal(t, "a", *got[0].Key)
	require.Equal(t, "1", *got[0].Value)
	require.EqualValues(t, 1, got[0].Partition)
	require.Nil(t, got[1].Value)
	require.Nil(t, got[2].Key)
	require.Equal(t, "3:4", *got[2].Value)
	require.Equal(t, "from", got[0].Headers[0].Key)
	require.Equal(t, "test", *got[0].Headers[0].Value)
	_, err := time.Parse(time.RFC3339, got[0].Timestamp)
	require.NoError(t, err)

	text := s.ok("consume", "users", "--from-beginning", "--count", "2", "--format", "text")
	require.Regexp(t, `^users-1@0 \S+Z key="a" value="1" from="test" empty=""\nusers-1@1 \S+Z key="b" value=null from`, text)
}

func TestAcksAndCodecs(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "t")))
	for _, flags := range []string{
		"--acks all", "--acks -1", "--acks 1", "--acks 0", "--compression gzip", "--compression snappy", "--compression lz4",
		"--compression none",
	} {
		r := s.runIn(t.Context(), "x", append([]string{"produce", "t"}, strings.Fields(flags)...)...)
		require.Zero(t, r.code, "%s: %s", flags, r.err)
	}
	require.Equal(t, strings.Repeat("x\n", 8), s.ok("consume", "t", "--from-beginning", "--count", "8"))
}

func TestLinesThatCannotBeWritten(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "t")))
	r := s.runIn(t.Context(), "a:1\nb:2\nnonsense\nc:3", "produce", "t", "--key-separator", ":")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "wrote 2 records to t\n")
	require.Contains(t, r.err, `line 3: no key separator ":"`)

	r = s.runIn(t.Context(), "x", "produce", "missing", "--timeout", "5s")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "topic missing does not exist")
	require.Contains(t, r.err, "kbroker topic create missing")
}

// A topic may take more at a time than is usual, or less; lines are many to a batch.
func TestBatchesFitTheTopic(t *testing.T) {
	c := fake(t)
	s := shellFor(t, c)
	s.ok("topic", "create", "large", "--config", "max.message.bytes=3000000")
	s.ok("topic", "create", "small", "--config", "max.message.bytes=5000")
	s.fill("large", strings.Repeat("x", 2_500_000))

	largest := 0
	c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		for _, topic := range r.(*kmsg.ProduceRequest).Topics {
			for _, p := range topic.Partitions {
				largest = max(largest, len(p.Records))
			}
		}
		return nil, nil, false
	})
	s.fill("small", slices.Repeat([]string{"some words"}, 5000)...)
	require.Greater(t, largest, 1000)
	require.LessOrEqual(t, largest, 5000)
}

func TestRefusedRecordsAreExplained(t *testing.T) {
	for _, tc := range []struct {
		code *kerr.Error
		want string
	}{
		{kerr.InvalidRecord, "topic t refuses a record (INVALID_RECORD); one that is compacted takes only records with a key"},
		{kerr.MessageTooLarge, "topic t takes no record this large (MESSAGE_TOO_LARGE); kbroker topic alter t --config max.message.bytes=BYTES"},
		{kerr.KafkaStorageError, "topic t has not taken everything within 300ms; --timeout gives more, " +
			"kbroker topic describe t shows whether its partitions have leaders and in-sync replicas, the leader's log why it refuses records " +
			"(its last refusal was KAFKA_STORAGE_ERROR)"},
	} {
		c := fake(t, kfake.SeedTopics(1, "t"))
		refuseRecords(c, tc.code)
		r := shellFor(t, c).runIn(waitLimit(t), "a\n", "produce", "t", "--timeout", "300ms")
		require.Equal(t, command.ExitFailed, r.code)
		require.Contains(t, r.err, tc.want)
		require.Equal(t, 1, strings.Count(r.err, "\n"), r.err)
	}
}

func refuseRecords(c *kfake.Cluster, code *kerr.Error) {
	c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := r.ResponseKind().(*kmsg.ProduceResponse)
		for _, topic := range r.(*kmsg.ProduceRequest).Topics {
			p := kmsg.NewProduceResponseTopicPartition()
			p.ErrorCode = code.Code
			resp.Topics = append(resp.Topics, kmsg.ProduceResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{p}})
		}
		return resp, nil, true
	})
}

func TestWritingToAPartitionThatIsNotThere(t *testing.T) {
	r := shellFor(t, fake(t, kfake.SeedTopics(2, "t"))).runIn(t.Context(), "a\n", "produce", "t", "--partition", "2")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "topic t has no partition 2, only 0 to 1")
}

func TestReadingWhatIsNotThere(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(2, "t")))
	r := s.run("consume", "missing")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "topic missing does not exist (UNKNOWN_TOPIC_OR_PARTITION)")
	r = s.run("consume", "t", "--partition", "2")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "topic t has no partition 2, only 0 to 1")
	r = s.run("consume", "t", "--partition", "0", "--offset", "99")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "topic t partition 0 has no record at this --offset (OFFSET_OUT_OF_RANGE)")
}

// A group lets a member in after seconds, by default three. The wait for records begins then.
func TestIdleTimeBeginsWhenTheGroupLetsUsIn(t *testing.T) {
	const idle = 200 * time.Millisecond
	c := fake(t, kfake.SeedTopics(1, "t"))
	s := shellFor(t, c)
	s.fill("t", "a", "b")
	c.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
		time.Sleep(3 * idle) // as a group that waits for more members
		return nil, nil, false
	})
	require.Equal(t, "a\nb\n", s.ok("consume", "t", "--group", "g", "--from-beginning", "--idle", idle.String()))
	require.Empty(t, s.ok("consume", "t", "--group", "g", "--idle", idle.String()), "the group is at the end")
}

func TestConsumeTimesOutJoiningAGroup(t *testing.T) {
	for timeout, code := range map[string]*kerr.Error{
		"300ms": kerr.CoordinatorLoadInProgress,
		"3s":    kerr.NotCoordinator, // of which the client tells each time: that must not begin the wait anew
	} {
		c := fake(t, kfake.SeedTopics(1, "t"))
		c.ControlKey(int16(kmsg.JoinGroup), func(q kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			resp := q.ResponseKind().(*kmsg.JoinGroupResponse)
			resp.ErrorCode = code.Code
			return resp, nil, true
		})
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		r := shellFor(t, c).runIn(ctx, "", "consume", "t", "--group", "g", "--idle", "50ms", "--timeout", timeout)
		cancel()
		require.Equal(t, command.ExitFailed, r.code)
		require.Contains(t, r.err, "group g has not let us in within "+timeout+"; --timeout gives more")
	}
}

func TestConsumeEndsWithItsContext(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "t")))
	s.fill("t", "a")
	ctx, cancel := context.WithCancel(t.Context())
	seen := &trigger{text: "a\n", hit: cancel}
	require.NoError(t, s.runInto(ctx, seen, "consume t --from-beginning --isolation read_committed"))
}

// runInto runs a command with a standard output of the test's choice.
func (s *shell) runInto(ctx context.Context, out io.Writer, line string) error {
	root := &cobra.Command{}
	AddTo(root, command.Options{Out: out, Err: io.Discard})
	root.SetArgs(append(strings.Fields(line), "--bootstrap", s.bootstrap))
	return root.ExecuteContext(ctx)
}

// trigger calls hit when text has been written.
type trigger struct {
	bytes.Buffer
	text string
	hit  func()
}

func (t *trigger) Write(p []byte) (int, error) {
	n, err := t.Buffer.Write(p)
	if strings.Contains(t.String(), t.text) {
		t.hit()
	}
	return n, err
}

func TestOutputThatFails(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "t")))
	s.fill("t", "a")
	require.ErrorContains(t, s.runInto(waitLimit(t), failingWriter{}, "consume t --from-beginning --count 1"), "output: full")
	r := &command.Remote{Options: command.Options{Out: failingWriter{}}}
	require.ErrorContains(t, showTopics(r, []admin.SizedTopic{{TopicSummary: admin.TopicSummary{Topic: "t"}}}), "output: full")
	require.ErrorContains(t, output.WriteJSON(failingWriter{}, 1), "output: full")
	tab := output.NewTable(failingWriter{}, "A")
	tab.Row("x")
	require.ErrorContains(t, tab.Flush(), "output: full")
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errors.New("full") }
