package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
)

func consumerTool() tool {
	return tool{report: reportConsumer, reportSyntax: reportUsage,
		command: command{"kafka-console-consumer", "Print the records of topics.", []option{
			bootstrapServer, commandConfig.alias("consumer.config"), commandProperty.alias("consumer-property"),
			{"topic", text, "the topic to read"},
			{"include|whitelist", text, "a regular expression (RE2) for the topics to read"},
			{"group", text, "join this group and commit offsets"},
			{"from-beginning", flag, "start at the oldest record where no offset is committed"},
			{"partition", integer, "read only this partition"},
			{"offset", text, "with --partition: a number, earliest or latest (default)"},
			{"max-messages", integer, "stop after this many records"},
			{"timeout-ms", long, "stop when no record has come for this long"},
			{"isolation-level", text, "read_uncommitted (default) or read_committed"},
			{"formatter", text, "one of Kafka's formatters: Default, NoOp, Offsets, GroupMetadata, ConsumerGroup, ShareGroup, StreamsGroup, " +
				"ShareGroupState or TransactionLog, followed by MessageFormatter"},
			{"formatter-property|property", repeated, "KEY=VALUE for print.{timestamp,partition,offset,epoch,headers,key,value}, " +
				"{key,line,headers}.separator, null.literal, {key,value,headers}.deserializer"},
			{"formatter-config", text, "a file of such properties"},
			{"key-deserializer", text, "one of Kafka's deserializers for strings, bytes and numbers"},
			{"value-deserializer", text, "the same for values"},
			{"skip-message-on-error", flag, "go on after a record that cannot be formatted"},
			{"enable-systest-events", flag, "print shutdown_complete at the end"},
		}, runConsumer}}
}

func reportConsumer(s *session, e *exception) int {
	s.logf("ERROR", "Unknown error when running consumer: %s", e.trace())
	return 1
}

// consumer prints records until a limit is reached.
type consumer struct {
	*session
	format formatter
	// start is the timestamp at which a partition without an offset begins, unless mustHaveOffset forbids that.
	start                         int64
	mustHaveOffset, committedOnly bool
	// idle is how long to wait for a record, and limit is the most records to print or negative.
	idle         time.Duration
	limit, count int64
	// progress is nil unless offsets are committed.
	progress *progress
}

func checkConsumerOptions(s *session) error {
	switch {
	case len(s.among("topic", "include")) != 1:
		return usagef("Exactly one of the following arguments is required: [topic], [include]")
	case s.has("partition") && !s.has("topic"):
		return usagef("The topic is required when partition is specified.")
	case s.has("partition") && s.integer("partition") < 0:
		return usagef("The partition must not be negative.")
	case s.has("offset") && !s.has("partition"):
		return usagef("The partition is required when offset is specified.")
	case s.has("offset") && s.has("from-beginning"):
		return usagef("Options from-beginning and offset cannot be specified together.")
	}
	return nil
}

func runConsumer(s *session) (err error) {
	if err := cmp.Or(checkConsumerOptions(s), s.configure("console-consumer", nil)); err != nil {
		return err
	}
	const forever = 100 * 365 * 24 * time.Hour
	c := &consumer{session: s, idle: forever, limit: s.long("max-messages")}
	if timeout := s.long("timeout-ms"); timeout >= 0 && timeout < forever.Milliseconds() {
		c.idle = time.Duration(timeout) * time.Millisecond
	}
	if c.format, err = newFormatter(s); err != nil {
		return err
	}
	opts, err := c.options()
	if err != nil {
		return err
	}
	err = c.consume(opts)
	s.errorf("Processed a total of %d messages", c.count)
	if s.has("enable-systest-events") {
		s.printf("shutdown_complete")
	}
	return err
}

// terminate logs why no more records come. As with Kafka's tool, the exit code stays 0 unless the client could not be made.
func (c *consumer) terminate(err error) error {
	if asException(err).origin == fromSetup {
		return err
	}
	if c.ctx.Err() == nil {
		c.logf("ERROR", "Error processing message, terminating consumer process: %v", asException(err))
	}
	return nil
}

func (c *consumer) consume(opts []kgo.Opt) error {
	idleAt := time.Now().Add(c.idle)
	if err := c.awaitCluster("metadata", c.idle); err != nil {
		return c.terminate(err)
	}
	cl, err := c.newClient(c.seeds, opts...)
	if err != nil {
		return err
	}
	defer c.progress.commit(cl)
	for (c.limit < 0 || c.count < c.limit) && c.flush() == nil { // Run reports a failure of the output
		cl.AllowRebalance()
		ctx, cancel := context.WithTimeout(c.ctx, min(time.Until(idleAt), c.progress.commitIfDue(cl)))
		fetches := cl.PollFetches(ctx)
		cancel()
		before := c.count
		if err := c.printFetches(fetches); err != nil {
			return err
		}
		if err := c.fatalError(fetches); err != nil {
			return c.terminate(err)
		}
		if c.count > before {
			idleAt = time.Now().Add(c.idle)
		} else if !time.Now().Before(idleAt) {
			return c.terminate(throw(timeoutException, ""))
		}
	}
	return nil
}

// fatalError returns the first error that the client does not recover from, and logs the others.
func (c *consumer) fatalError(fetches kgo.Fetches) error {
	for _, f := range fetches.Errors() {
		switch {
		case errors.Is(f.Err, context.DeadlineExceeded):
		case admin.ConsumerRecovers(f.Err), errors.As(f.Err, new(*kgo.ErrDataLoss)):
			c.logf("WARN", "%v", f.Err)
		default:
			return topicFailure(f.Err, cmp.Or(f.Topic, c.value("topic")))
		}
	}
	return c.ctx.Err()
}

// printFetches advances the group's position only over what has left the output buffer.
func (c *consumer) printFetches(fetches kgo.Fetches) (err error) {
	var line []byte
	printed := map[topicPartition]kgo.EpochOffset{}
	for r := range fetches.RecordsAll() {
		if !r.Attrs.IsControl() {
			if c.count == c.limit {
				break
			}
			c.count++
			var malformed error
			if line, malformed = c.format(line[:0], r); malformed == nil {
				c.writeRecord(line)
			} else if c.has("skip-message-on-error") {
				c.logf("ERROR", "Error processing message, skipping this message: %v", malformed)
			} else {
				err = malformed
				break
			}
		}
		printed[partitionOf(r.Topic, r.Partition)] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
	}
	if c.flush() == nil {
		c.progress.advance(printed)
	}
	return err
}

// options turns the command line and the properties into options of the consuming client.
func (c *consumer) options() ([]kgo.Opt, error) {
	p := c.properties
	if c.has("isolation-level") {
		p["isolation.level"] = c.value("isolation-level")
	}
	var badLevel error
	c.committedOnly, badLevel = takeChoice(p, "isolation.level", "read_uncommitted",
		map[string]bool{"read_uncommitted": false, "read_committed": true})
	wait, least, most, perPartition := 500, 1, 50<<20, 1<<20
	badNumber := p.takeNumbers(map[string]*int{
		"fetch.max.wait.ms": &wait, "fetch.min.bytes": &least, "fetch.max.bytes": &most, "max.partition.fetch.bytes": &perPartition,
	})
	reset, badReset := c.resetPolicy()
	source, badSource := c.source()
	group, badGroup := c.groupOptions()
	if err := cmp.Or(badLevel, badNumber, badReset, badSource, badGroup); err != nil {
		return nil, err
	}
	opts := slices.Concat(source, group, []kgo.Opt{
		kgo.ConsumeStartOffset(reset), kgo.ConsumeResetOffset(reset), kgo.Rack(p.take("client.rack", "")),
		kgo.FetchMaxWait(millis(max(wait, 10))), kgo.FetchMinBytes(int32(least)), kgo.FetchMaxPartitionBytes(int32(perPartition)),
		kgo.FetchMaxBytes(int32(min(most, maxLineBytes))), kgo.BrokerMaxReadBytes(2 * maxLineBytes),
		kgo.KeepControlRecords(), // the position must pass a transaction's marker, or the lag never reaches 0
	})
	if c.committedOnly {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if p.takeBool("allow.auto.create.topics", true) && c.has("topic") {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	return opts, c.checkLeftovers(p)
}

func (c *consumer) resetPolicy() (reset kgo.Offset, err error) {
	policy := "latest"
	if c.has("from-beginning") {
		policy = "earliest"
	}
	policy = c.properties.takeWord("auto.offset.reset", policy)
	switch duration, byDuration := strings.CutPrefix(policy, "by_duration:"); {
	case policy == "earliest":
		c.start, reset = admin.EarliestTimestamp, kgo.NewOffset().AtStart()
	case c.has("from-beginning"):
		err = usagef("Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', please remove one option", policy)
	case policy == "latest":
		c.start, reset = admin.LatestTimestamp, kgo.NewOffset().AtEnd()
	case policy == "none":
		c.mustHaveOffset, reset = true, kgo.NoResetOffset()
	case byDuration:
		c.start, err = millisAgo(duration)
		reset = kgo.NewOffset().AfterMilli(c.start)
	default:
		err = invalidSetting("auto.offset.reset", policy, "want earliest, latest, none or by_duration:PnDTnHnMnS")
	}
	return reset, err
}

// source returns the options that select what is read.
func (c *consumer) source() ([]kgo.Opt, error) {
	if c.has("include") {
		if _, err := regexp.Compile(c.value("include")); err != nil {
			return nil, usagef("--include wants a regular expression in RE2 syntax: %v", err)
		}
		return []kgo.Opt{kgo.ConsumeRegex(), kgo.ConsumeTopics("^(?:" + c.value("include") + ")$")}, nil
	}
	if !c.has("partition") {
		return []kgo.Opt{kgo.ConsumeTopics(c.value("topic"))}, nil
	}
	offset := kgo.NewOffset().AtEnd()
	switch word := strings.ToLower(c.value("offset")); {
	case word == "earliest", c.has("from-beginning"):
		offset = offset.AtStart()
	case c.long("offset") >= 0:
		offset = offset.At(c.long("offset"))
	case c.has("offset") && word != "latest":
		return nil, usagef("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.", c.value("offset"))
	}
	return []kgo.Opt{kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.value("topic"): {c.integer("partition"): offset}})}, nil
}
