package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func consumerPerfTool() tool {
	return tool{report: reportUncaught, reportSyntax: reportUsage,
		command: command{"kafka-consumer-perf-test", "Measure the throughput of a consumer.", []option{
			bootstrapServer.alias("broker-list"), commandConfig.alias("consumer.config"), commandProperty,
			{"topic", text, "the topic to read"},
			{"include", text, "a regular expression (RE2) for the topics to read"},
			{"num-records|messages", long, "how many records to read; required"},
			{"group", text, "the consumer group (default a new one)"},
			{"from-latest", flag, "start at the end where no offset is committed"},
			{"fetch-size", integer, "the most bytes of one partition in a fetch (default 1048576)"},
			{"socket-buffer-size", integer, "the bytes of the socket's receive buffer (default the system's)"},
			{"timeout", long, "stop when no record has come for this many milliseconds (default 10000)"},
			{"show-detailed-stats", flag, "print a line for each interval instead of one at the end"},
			{"reporting-interval", long, "the milliseconds of that interval (default 5000)"},
			{"date-format", text, "the pattern for times, as in Java's SimpleDateFormat (default " + defaultDateFormat + ")"},
			{"threads", integer, "has no effect, as in Kafka 3"},
			{"num-fetch-threads", integer, "has no effect, as in Kafka 3"},
			{"hide-header", flag, "print no names of columns"},
			{"print-metrics", flag, "print the consumer's totals and rates at the end"},
		}, runConsumerPerf}}
}

const defaultDateFormat = "yyyy-MM-dd HH:mm:ss:SSS"

// consumerPerf is one run of the consumer's test.
type consumerPerf struct {
	consumer consumer
	began    time.Time
	// joined is the time from the start to the first assignment, as a time.Duration.
	joined atomic.Int64
	// reported is the state at the last line of progress.
	total, reported readTotals
}

// readTotals is what has been read up to a point in time.
type readTotals struct {
	at             time.Time
	records, bytes int64
	joining        time.Duration
}

func runConsumerPerf(s *session) error {
	switch err := s.require("bootstrap-server"); {
	case err != nil:
		return err
	case len(s.among("topic", "include")) != 1:
		return usagef("Exactly one of the following arguments is required: [topic], [include]")
	case !s.has("num-records"):
		return usagef("Exactly one of the following arguments is required: [messages], [num-records]")
	case s.longOr("reporting-interval", 1) <= 0:
		return illegalf("Reporting interval must be greater than 0.")
	}
	s.warnOfDeprecated("Warning: %s is deprecated. Use %s instead.", "--messages", "--num-records", "--consumer.config",
		"--command-config")
	c := &consumerPerf{consumer: consumer{session: s, idle: millis(int(s.longOr("timeout", 10000))), limit: s.long("num-records")}}
	opts, err := c.prepare()
	if err != nil {
		return err
	}
	const columns = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, " +
		"fetch.MB.sec, fetch.nMsg.sec"
	switch {
	case s.has("hide-header"):
	case s.has("show-detailed-stats"):
		s.printf("time, threadId, " + columns)
	default:
		s.printf("start.time, end.time, " + columns)
	}
	if err := s.awaitCluster("metadata", c.consumer.idle); err != nil {
		return err
	}
	c.began = time.Now()
	c.total.at, c.reported.at = c.began, c.began
	cl, err := s.newClient(s.seeds, opts...)
	if err != nil {
		return err
	}
	defer c.consumer.progress.commit(cl)
	if err := c.read(cl); err != nil {
		return err
	}
	c.printTotals(cl.OptValue(kgo.ClientID).(string))
	return nil
}

func (c *consumerPerf) prepare() ([]kgo.Opt, error) {
	overrides := settings{
		"group.id": c.consumer.valueOr("group", fmt.Sprint("perf-consumer-", rand.IntN(100000))), "auto.offset.reset": "earliest",
		"max.partition.fetch.bytes": c.consumer.valueOr("fetch-size", "1048576"),
	}
	if c.consumer.has("from-latest") {
		overrides["auto.offset.reset"] = "latest"
	}
	if c.consumer.has("socket-buffer-size") {
		overrides["receive.buffer.bytes"] = c.consumer.value("socket-buffer-size")
	}
	if err := c.consumer.configure("perf-consumer-client", overrides); err != nil {
		return nil, err
	}
	opts, err := c.consumer.options()
	return append(opts, kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
		c.joined.CompareAndSwap(0, int64(time.Since(c.began)))
	})), err
}

func (c *consumerPerf) read(cl *kgo.Client) error {
	const maxPollRecords = 500 // as in Java's client, so the count may pass --num-records by less than this
	interval, detailed := millis(int(c.consumer.longOr("reporting-interval", 5000))), c.consumer.has("show-detailed-stats")
	for lastRecord := c.began; c.total.records < c.consumer.limit; {
		cl.AllowRebalance()
		ctx, cancel := context.WithTimeout(c.consumer.ctx, min(time.Until(lastRecord.Add(c.consumer.idle)), c.consumer.progress.commitIfDue(cl)))
		fetches := cl.PollRecords(ctx, maxPollRecords)
		cancel()
		if err := c.consumer.fatalError(fetches); err != nil {
			return err
		}
		c.total.at, c.total.joining = time.Now(), time.Duration(c.joined.Load())
		if fetches.NumRecords() > 0 {
			lastRecord = c.total.at
			c.add(fetches)
		} else if c.total.at.Sub(lastRecord) >= c.consumer.idle {
			c.consumer.printf("WARNING: Exiting before consuming the expected number of records: timeout (%d ms) exceeded. "+
				"You can use the --timeout option to increase the timeout.", c.consumer.idle.Milliseconds())
			break
		}
		if detailed && c.total.at.Sub(c.reported.at) >= interval {
			c.printRow(c.formatTime(c.total.at)+", 0", c.reported)
			c.reported = c.total
		}
	}
	return nil
}

func (c *consumerPerf) add(fetches kgo.Fetches) {
	positions := map[topicPartition]kgo.EpochOffset{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		for _, r := range p.Records {
			if !r.Attrs.IsControl() {
				c.total.records++
				c.total.bytes += int64(len(r.Key) + len(r.Value))
			}
		}
		if len(p.Records) > 0 {
			last := p.Records[len(p.Records)-1]
			positions[partitionOf(p.Topic, p.Partition)] = kgo.EpochOffset{Epoch: last.LeaderEpoch, Offset: last.Offset + 1}
		}
	})
	c.consumer.progress.advance(positions)
}

// printRow prints the totals, and the rates since an earlier state.
func (c *consumerPerf) printRow(times string, since readTotals) {
	records, size := float64(c.total.records-since.records), megabytes(c.total.bytes-since.bytes)
	elapsed, joining := c.total.at.Sub(since.at), c.total.joining-since.joining
	fetching := max(0, elapsed-joining)
	c.consumer.printf("%s, %.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f", times, megabytes(c.total.bytes), perSecond(size, elapsed),
		c.total.records,
		perSecond(records, elapsed), joining.Milliseconds(), fetching.Milliseconds(), perSecond(size,
			fetching), perSecond(records, fetching))
	_ = c.consumer.flush() // Run reports a failure
}

func (c *consumerPerf) printTotals(clientID string) {
	if !c.consumer.has("show-detailed-stats") {
		c.printRow(c.formatTime(c.began)+", "+c.formatTime(c.total.at), readTotals{at: c.began})
	}
	if c.consumer.has("print-metrics") {
		records, bytes, elapsed := float64(c.total.records), float64(c.total.bytes), c.total.at.Sub(c.began)
		c.consumer.printMetrics("consumer-fetch-manager-metrics", clientID, map[string]float64{
			"records-consumed-total": records, "records-consumed-rate": perSecond(records, elapsed),
			"bytes-consumed-total": bytes, "bytes-consumed-rate": perSecond(bytes, elapsed),
		})
	}
}

var (
	dateField = regexp.MustCompile(`'[^']*'|y+|M+|d+|H+|h+|m+|s+|S+|E+|a|z+|Z+|X+`)
	// dateLayouts holds Go's layout for each letter of SimpleDateFormat, by how often the letter is repeated.
	dateLayouts = map[byte][]string{
		'y': {"2006", "06", "2006"}, 'M': {"1", "01", "Jan", "January"}, 'd': {"2", "02"}, 'H': {"15"}, 'h': {"3", "03"},
		'm': {"4", "04"}, 's': {"5", "05"}, 'E': {"Mon", "Mon", "Mon", "Monday"}, 'a': {"PM"}, 'z': {"MST"}, 'Z': {"-0700"},
		'X': {"Z07", "Z0700", "Z07:00"},
	}
)

func (c *consumerPerf) formatTime(t time.Time) string {
	return dateField.ReplaceAllStringFunc(c.consumer.valueOr("date-format", defaultDateFormat), func(field string) string {
		switch field[0] {
		case '\'':
			return cmp.Or(strings.Trim(field, "'"), "'")
		case 'S':
			return fmt.Sprintf("%0*d", len(field), t.Nanosecond()/int(time.Millisecond))
		}
		layouts := dateLayouts[field[0]]
		return t.Format(layouts[min(len(field), len(layouts))-1])
	})
}
