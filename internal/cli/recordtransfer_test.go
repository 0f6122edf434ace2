package cli

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/cli/command"
)

// pipe runs a command line with input. It must succeed.
func (s *shell) pipe(in, line string) result {
	s.t.Helper()
	r := s.runIn(waitLimit(s.t), in, strings.Fields(line)...)
	require.Zero(s.t, r.code, "%s: %s", line, r.err)
	return r
}

// fails runs a command line with input and expects an exit code and a message.
func (s *shell) fails(code int, message, in, line string) {
	s.t.Helper()
	r := s.runIn(waitLimit(s.t), in, strings.Fields(line)...)
	require.Equal(s.t, code, r.code, "%s: %s", line, r.err)
	require.Contains(s.t, r.err, message, line)
}

// kfake has no key lookup, like Apache Kafka.
func TestProduceDoesNotScanATableThatCannotLookKeysUp(t *testing.T) {
	c := fake(t)
	s := shellFor(t, c)
	var rows strings.Builder
	for i := range 200 {
		fmt.Fprintf(&rows, "key%d=v\n", i)
	}
	s.ok("topic", "create", "t", "custom", "-p", "3", "-r", "1", "-c", "cleanup.policy=compact")
	s.pipe(rows.String(), "produce t --key-separator = --partitioner librdkafka")
	s.pipe(rows.String(), "produce custom --key-separator = -p 1")
	var scans atomic.Int32
	c.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if r.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset == 0 {
			scans.Add(1)
		}
		return nil, nil, false
	})
	require.NotContains(t, s.pipe(rows.String(), "produce t --key-separator = --null v").err, "warning")
	require.Contains(t, s.pipe("key1=new", "produce custom --key-separator =").err, "cannot look keys up")
	require.Zero(t, scans.Load())
	require.Empty(t, s.pipe("", "consume t --table").out, "the tombstones follow librdkafka")
}

func TestProduceDoesNotTakeAFailedRequestForAMissingPermission(t *testing.T) {
	for name, failures := range map[string]int32{"once": 1, "always": 1000} {
		t.Run(name, func(t *testing.T) {
			c := fake(t)
			s := shellFor(t, c)
			var rows strings.Builder
			for i := range 200 {
				fmt.Fprintf(&rows, "key%d=v\n", i)
			}
			s.ok("topic", "create", "t", "-p", "3", "-r", "1", "-c", "cleanup.policy=compact")
			s.pipe(rows.String(), "produce t --key-separator = --partitioner librdkafka")
			var left atomic.Int32
			left.Store(failures)
			c.ControlKey(int16(kmsg.DescribeConfigs), func(r kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				asked := r.(*kmsg.DescribeConfigsRequest).Resources[0]
				if !slices.Contains(asked.ConfigNames, "cleanup.policy") || left.Add(-1) < 0 {
					return nil, nil, false
				}
				resp := r.ResponseKind().(*kmsg.DescribeConfigsResponse)
				resp.Resources = []kmsg.DescribeConfigsResponseResource{
					{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName, ErrorCode: kerr.RequestTimedOut.Code},
				}
				return resp, nil, true
			})
			warnings := s.pipe(rows.String(), "produce t --key-separator = --null v").err
			left.Store(0)
			require.Empty(t, s.pipe("", "consume t --table").out, "the tombstones follow librdkafka")
			require.NotContains(t, warnings, "DESCRIBE_CONFIGS")
			require.Equal(t, failures > 1, strings.Contains(warnings, "cleanup.policy could not be read"), warnings)
		})
	}
}

func TestConsumeRanges(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(2, "t")))
	for i, value := range "abcd" {
		s.pipe(fmt.Sprintf("%d,%c", (i+1)*1000, value), `produce t --partition 0 --allow-expiry --format %d,%v\n`)
	}
	for flags, want := range map[string]string{
		"--until end": "abcd", "--offset 1 --until 3": "bc", "--until 99": "abcd", "--until 0": "", "--offset -3 --until -1": "bc",
		"--offset -99 --until end --count 3": "abc", "--offset @1001 --until 1970-01-01T00:00:04Z": "bc", "--offset @3000 --count 2": "cd",
		"--offset -1h --until end": "", "--offset 1960-01-01 --until -1h": "abcd", "--from-beginning --idle 1ns": "abcd",
	} {
		require.Equal(t, want, s.pipe("", "consume t --format %v "+flags).out, flags)
	}
	for _, want := range []string{"abcd", ""} {
		require.Equal(t, want, s.pipe("", "consume t --format %v --group g --until end").out)
	}
	require.Empty(t, s.pipe("", "consume t --group new --idle 10ms").out)
	s.fails(command.ExitUsage, "lies before", "", "consume t --offset 3 --until 1")
	s.fails(command.ExitUsage, "--format '%q'", "", "consume t --format %q")
}

// answerFetches replaces the answer for every fetched partition.
func answerFetches(c *kfake.Cluster, answer func(offset int64, p *kmsg.FetchResponseTopicPartition)) {
	c.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := r.ResponseKind().(*kmsg.FetchResponse)
		for _, topic := range r.(*kmsg.FetchRequest).Topics {
			p := kmsg.NewFetchResponseTopicPartition()
			answer(topic.Partitions[0].FetchOffset, &p)
			resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}})
		}
		return resp, nil, true
	})
}

func TestConsumeEndsAfterAnEmptyBatch(t *testing.T) {
	c := fake(t, kfake.SeedTopics(1, "t"))
	s := shellFor(t, c)
	s.fill("t", "a", "b", "c")
	empty := (&kmsg.RecordBatch{Length: 49, Magic: 2, LastOffsetDelta: 2, ProducerID: -1}).AppendTo(nil)
	binary.BigEndian.PutUint32(empty[17:], crc32.Checksum(empty[21:], crc32.MakeTable(crc32.Castagnoli)))
	answerFetches(c, func(offset int64, p *kmsg.FetchResponseTopicPartition) {
		if p.HighWatermark = 3; offset < 3 {
			p.RecordBatches = empty
		}
	})
	for _, flags := range []string{"--until end", "--from-beginning --idle 10ms", "--until end --group g"} {
		require.Equal(t, result{}, s.pipe("", "consume t "+flags))
	}
}

func TestConsumeFailsWhenAPartitionCannotBeRead(t *testing.T) {
	for _, line := range []string{"consume t --until end", "consume t --from-beginning --idle 10ms", "consume t --count 1", "copy t u"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			c := fake(t, kfake.SeedTopics(1, "t"))
			s := shellFor(t, c)
			s.fill("t", "a")
			answerFetches(c, func(_ int64, p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = kerr.KafkaStorageError.Code })
			s.fails(command.ExitFailed, "cannot read t-0: KAFKA_STORAGE_ERROR", "", line+" --timeout 2s")
		})
	}
}

func TestConsumeOfAQuietTopicOutlastsTheTimeout(t *testing.T) {
	t.Parallel()
	require.Equal(t, result{}, shellFor(t, fake(t, kfake.SeedTopics(1, "t"))).pipe("", "consume t --idle 2500ms --timeout 2s"))
}

func TestConsumeInterruptedBeforeTheEndFails(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "t")))
	s.pipe(strings.Repeat("a\n", 2000), "produce t") // more than one poll takes
	ctx, cancel := context.WithCancel(t.Context())
	err := s.runInto(ctx, &trigger{text: "a", hit: cancel}, "consume t --until end --isolation read_committed")
	require.ErrorContains(t, err, "interrupted before the end")
}

func TestConsumePatternFindsLaterTopics(t *testing.T) {
	t.Parallel()
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "log-a", "catalog-a")))
	s.fill("log-a", "a")
	s.fill("catalog-a", "other")
	require.Equal(t, "a\n", s.pipe("", "consume --regex log-.* --until end").out)
	require.Equal(t, "a\n", s.pipe("", "consume --regex log-.* --until end --group g").out)
	s.fails(command.ExitFailed, "no topic's whole name matches", "", "consume --regex log --until end")
	out := &trigger{text: "a"}
	out.hit = func() {
		out.hit = func() {}
		s.ok("topic", "delete", "log-a")
		s.ok("topic", "create", "log-b", "--partitions", "1")
		s.fill("log-b", "b", "c")
	}
	require.NoError(t, s.runInto(waitLimit(t), out, "consume log-.* --regex --format %v --count 3 --offset -1"))
	require.Equal(t, "abc", out.String())
}

func TestProduceTransactionIsAllOrNothing(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "t")))
	const produce = "produce t --key-separator : --transactional-id load"
	s.pipe("k:a\nk:b", produce)
	s.fails(command.ExitFailed, `line 2: no key separator ":"; the transaction was aborted`, "k:c\nbroken", produce)
	require.Equal(t, "a\nb\n", s.pipe("", "consume t --until end").out)
	require.Equal(t, "a\nb\nc\n", s.pipe("", "consume t --until end --isolation read_uncommitted").out)
	require.Contains(t, s.pipe("", "copy t u").err, "wrote 2 records to u")
	s.fails(command.ExitUsage, "needs --acks all", "", produce+" --acks 1")
}

func TestProduceLayoutWithHeadersInTurn(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(2, "t")))
	s.pipe("1,a=1;x\n0,NULL\n", `produce t --format %H,%h{%k=%v;}%v\n --header b=2 --key k --null NULL --round-robin`)
	require.ElementsMatch(t, []string{"0,k,a=1;b=2;x", "1,k,b=2;-"},
		strings.Fields(s.pipe("", `consume t --until end --null - --format %p,%k,%h{%k=%v;}%v\n`).out))
}

func TestCopyAndJSONKeepEverything(t *testing.T) {
	const dump = `{"topic":"t","partition":2,"offset":0,"timestamp":"2001-02-03T04:05:06.789Z","key":null,"keyBase64":"/w==","value":"a\n<"}
{"topic":"t","partition":2,"offset":1,"timestamp":"1970-01-01T00:00:00.000Z","key":"","value":null}
{"topic":"t","partition":0,"offset":0,"timestamp":"2020-01-01T00:00:00.000Z","key":null,"value":"","headers":[` +
		`{"key":"h","value":null},{"key":"h","value":""},{"key":"h","value":null,"valueBase64":"/g=="}]}
`
	s, other := shellFor(t, fake(t, kfake.SeedTopics(1, "narrow"))), shellFor(t, fake(t, kfake.NumBrokers(3)))
	s.pipe("", "topic create t --partitions 3 --config retention.ms=-1")
	s.pipe(dump, "produce t --format json")
	s.pipe("", "copy t t --to-bootstrap "+other.bootstrap)
	for _, cluster := range []*shell{s, other} {
		require.ElementsMatch(t, strings.Fields(dump), strings.Fields(cluster.pipe("", "consume t --until end --json").out))
	}
	require.Contains(t, other.pipe("", "topic describe t --json").out, `"retention.ms": "-1"`)
	s.fails(command.ExitFailed, "is not empty; --append", "", "copy t t --to-bootstrap "+other.bootstrap)
	s.fails(command.ExitUsage, "the same topic", "", "copy t t --append")
	s.fails(command.ExitUsage, "--to-bootstrap is empty", "", "copy t u --to-bootstrap=")
	s.fails(command.ExitFailed, "--repartition", "", "copy t narrow")
	s.fails(command.ExitFailed, "line 1: topic narrow has no partition 2", `{"partition":2,"value":"v"}`, "produce narrow --format json")
	s.pipe(dump, "produce narrow --format json --partition -1 --allow-expiry")
	require.Contains(t, s.pipe("", "copy t narrow --repartition --append --allow-expiry").err, "wrote 3 records")
}

func TestCopyCarriesTheSourcesDefaultRetention(t *testing.T) {
	s, other := shellFor(t, fake(t, kfake.SeedTopics(1, "t"))), shellFor(t, fake(t))
	s.pipe("", "copy t t --to-bootstrap "+other.bootstrap)
	own := other.pipe("", "topic describe t --json").out
	require.Contains(t, own, `"retention.ms": "604800000"`)
	require.Contains(t, own, `"cleanup.policy": "delete"`)
}

func TestCopyCarriesTheLimitThatAdmitsFutureTimestamps(t *testing.T) {
	s := shellFor(t, fake(t))
	s.pipe("", "topic create t --config message.timestamp.after.max.ms=86400000 --config message.timestamp.before.max.ms=1000")
	s.pipe("", "copy t u")
	own := s.pipe("", "topic describe u --json").out
	require.Contains(t, own, `"message.timestamp.after.max.ms": "86400000"`)
	require.NotContains(t, own, "message.timestamp.before.max.ms")
}

// The limit may have been lowered after the records were written.
func TestCopyLeavesOutALimitThatAdmitsFewerTimestamps(t *testing.T) {
	s := shellFor(t, fake(t))
	s.pipe("", "topic create t --config message.timestamp.after.max.ms=1000")
	s.pipe("", "copy t u")
	require.NotContains(t, s.pipe("", "topic describe u --json").out, "message.timestamp.after.max.ms")
}

func TestRecordsFromMorePartitionsAreAllWritten(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "t")))
	const page = `{"partition":0,"offset":0,"key":"a","value":"1"}
{"partition":2,"offset":0,"key":"b","value":"2"}
{"partition":1,"offset":7,"key":"c","value":"3"}`
	require.Equal(t, 1, strings.Count(s.pipe(page, "produce t --format json").err, "placed by key"))
	require.Equal(t, "1\n2\n3\n", s.ok("consume", "t", "--until", "end"))
}
