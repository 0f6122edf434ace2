package kafkatools

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// producerShorthands are the options that set a client property. A later one overrides an earlier one.
var producerShorthands = []struct{ option, property string }{
	{"batch-size", "batch.size"}, {"max-partition-memory-bytes", "batch.size"}, {"max-block-ms", "max.block.ms"},
	{"max-memory-bytes", "buffer.memory"}, {"message-send-max-retries", "retries"}, {"metadata-expiry-ms", "metadata.max.age.ms"},
	{"request-required-acks", "acks"}, {"request-timeout-ms", "request.timeout.ms"}, {"retry-backoff-ms", "retry.backoff.ms"},
	{"socket-buffer-size", "send.buffer.bytes"}, {"timeout", "linger.ms"},
}

var commandProperty = option{"command-property", repeated, "a client's property as KEY=VALUE; overrides the file"}

func producerTool() tool {
	options := []option{
		bootstrapServer.alias("broker-list"), commandConfig.alias("producer.config"), commandProperty.alias("producer-property"),
		{"topic", text, "where the records go"},
		{"reader-property|property", repeated,
			"KEY=VALUE for parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, " +
				"headers.key.separator, null.marker, ignore.error"},
		{"reader-config", text, "a file of such properties"},
		{"line-reader", text, "only Kafka's LineMessageReader"},
		{"sync", flag, "wait for each record, and stop with exit code 1 if one fails"},
		{"compression-codec", optional, "none, gzip (if no value is given), snappy, lz4 or zstd"},
	}
	for _, o := range producerShorthands {
		options = append(options, option{o.option, text, "sets the property " + o.property})
	}
	return tool{
		command:      command{"kafka-console-producer", "Write each line of standard input to a topic.", options, runProducer},
		reportSyntax: reportUsage,
		report:       func(s *session, e *exception) int { s.errorf("%s", e.awaited().trace()); return 1 },
	}
}

// producer sends records to one topic in order.
type producer struct {
	*session
	topic string
	// batchBytes and maxBytes are batch.size and max.request.size, and maxBlock is in milliseconds.
	batchBytes, maxBytes, maxBlock int
	// Java gives a record above batch.size a batch of its own, but kgo refuses it. So such records take a second client.
	batching, single *kgo.Client
	topicReady       bool
}

func runProducer(s *session) error {
	if err := s.require("topic"); err != nil {
		return err
	}
	if !s.has("bootstrap-server") {
		return usagef("Error while validating the bootstrap address\n")
	}
	reader, err := newLineReader(s)
	if err != nil {
		return err
	}
	p, err := newProducer(s)
	if err != nil {
		return err
	}
	// After a signal, the records that were read get a few more seconds.
	sending, cancel := context.WithCancel(context.WithoutCancel(s.ctx))
	defer cancel()
	defer context.AfterFunc(s.ctx, func() { time.AfterFunc(closeTimeout, cancel) })()
	return cmp.Or(p.sendLines(sending, reader), p.batching.Flush(sending))
}

// closeTimeout bounds the last requests of a console tool.
const closeTimeout = 5 * time.Second

func newProducer(s *session) (*producer, error) {
	overrides := settings{}
	for _, o := range producerShorthands {
		if s.has(o.option) {
			overrides[o.property] = s.value(o.option)
		}
	}
	if s.has("compression-codec") {
		overrides["compression.type"] = cmp.Or(s.value("compression-codec"), "gzip")
	}
	if err := s.configure("console-producer", overrides); err != nil {
		return nil, err
	}
	if id := s.properties.take("transactional.id", ""); id != "" {
		return nil, invalidSetting("transactional.id", id, "the console producer makes no transactions")
	}
	p := &producer{session: s, topic: s.value("topic")}
	opts, err := p.options(3, kgo.AllowIdempotentProduceCancellation())
	if err != nil {
		return nil, err
	}
	if p.batching, err = s.newClient(s.seeds, append(opts, kgo.ProducerBatchMaxBytes(int32(p.batchBytes)))...); err != nil {
		return nil, err
	}
	p.single, err = s.newClient(s.seeds, append(opts, kgo.ProducerBatchMaxBytes(int32(p.maxBytes)))...)
	return p, cmp.Or(err, s.checkLeftovers(s.properties))
}

// options takes the properties of a producer. retries is the tool's default, and idempotent applies unless idempotence is off.
func (p *producer) options(retries int, idempotent ...kgo.Opt) ([]kgo.Opt, error) {
	p.batchBytes, p.maxBytes, p.maxBlock = 16<<10, 1<<20, 60000
	linger, delivery, memory := 5, 120000, 32<<20
	badNumber := p.properties.takeNumbers(map[string]*int{
		"batch.size": &p.batchBytes, "max.request.size": &p.maxBytes, "max.block.ms": &p.maxBlock,
		"linger.ms": &linger, "retries": &retries, "delivery.timeout.ms": &delivery, "buffer.memory": &memory,
	})
	opts, err := producerChoices(p.properties, idempotent)
	const smallestBatch = 512 // kgo's lower bound
	p.maxBytes = min(max(p.maxBytes, smallestBatch), maxLineBytes)
	p.batchBytes = min(max(p.batchBytes, smallestBatch), p.maxBytes)
	return append(opts, kgo.DefaultProduceTopic(p.topic), kgo.ProducerLinger(min(millis(linger), time.Minute)),
		kgo.RecordRetries(retries), kgo.RecordDeliveryTimeout(max(millis(delivery), time.Second)), kgo.MaxBufferedBytes(memory),
		kgo.BrokerMaxWriteBytes(int32(p.maxBytes)+1<<20)), cmp.Or(badNumber, err)
}

// producerChoices takes the properties whose values are words.
func producerChoices(p settings, idempotent []kgo.Opt) ([]kgo.Opt, error) {
	acks, badAcks := takeChoice(p, "acks", "all",
		map[string]kgo.Acks{"all": kgo.AllISRAcks(), "-1": kgo.AllISRAcks(), "1": kgo.LeaderAck(), "0": kgo.NoAck()})
	codec, badCodec := takeChoice(p, "compression.type", "none", map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	})
	partitioner := kgo.UniformBytesPartitioner(16<<10, true, !p.takeBool("partitioner.ignore.keys", false), nil)
	switch class := kafkaClass(p.take("partitioner.class", "")); class {
	case "", "DefaultPartitioner":
	case "RoundRobinPartitioner":
		partitioner = kgo.RoundRobinPartitioner()
	default:
		return nil, invalidSetting("partitioner.class", class, noJavaClasses)
	}
	opts := []kgo.Opt{kgo.RequiredAcks(acks), kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(partitioner)}
	if p.takeBool("enable.idempotence", acks == kgo.AllISRAcks()) {
		return append(opts, idempotent...), cmp.Or(badAcks, badCodec)
	}
	inFlight := 1 // more could reorder records
	badNumber := p.takeNumbers(map[string]*int{"max.in.flight.requests.per.connection": &inFlight})
	opts = append(opts, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(max(1, inFlight)))
	return opts, cmp.Or(badAcks, badCodec, badNumber)
}

func (p *producer) sendLines(ctx context.Context, reader *lineReader) error {
	lines, prompt, synchronous := p.inputLines(), output.IsTerminal(p.env.In) && output.IsTerminal(p.env.Out), p.has("sync")
	report := p.report
	for {
		if prompt {
			p.write([]byte(">"))
			_ = p.flush() // Run reports a failure
		}
		if !lines.Scan() || lines.Err() != nil { // a failed read may have cut the line short
			return lines.Err()
		}
		record, err := reader.parse(bytes.Clone(lines.Bytes()))
		if err != nil {
			return err
		}
		switch err = p.awaitTopic(); {
		case err != nil:
		case !synchronous && batchSizeBound(record) <= p.batchBytes:
			p.batching.Produce(ctx, record, report)
		default:
			err = cmp.Or(p.batching.Flush(ctx), p.single.ProduceSync(ctx, record).FirstErr())
		}
		if err != nil && (synchronous || asException(err).origin == fromSetup || p.ctx.Err() != nil) {
			return err
		}
		report(record, err)
	}
}

// batchSizeBound is at least the size of a batch that holds only this record.
func batchSizeBound(r *kgo.Record) int {
	const batchOverhead, headerOverhead = 128, 10
	size := batchOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// report logs a record that failed. As with Kafka's tool, that does not change the exit code.
func (p *producer) report(r *kgo.Record, err error) {
	if err != nil {
		size := func(b []byte) string {
			if b == nil {
				return "null"
			}
			return fmt.Sprint(len(b), " bytes")
		}
		p.logf("ERROR", "Error when sending message to topic %s with key: %s, value: %s with error: %v", p.topic, size(r.Key),
			size(r.Value), topicFailure(err, p.topic))
	}
}

// topicFailure names the topic in a refusal for lack of permissions, as Java's clients do.
func topicFailure(err error, topic string) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return explained(err, "Not authorized to access topics: ["+topic+"]")
	}
	return explained(err, "")
}

// awaitTopic waits up to max.block.ms for the topic, which the broker may create.
func (p *producer) awaitTopic() error {
	if p.topicReady {
		return nil
	}
	ctx, cancel := context.WithTimeout(p.ctx, millis(p.maxBlock))
	defer cancel()
	if err := p.awaitCluster("metadata", millis(p.maxBlock)); err != nil && asException(err).class != timeoutException {
		return err
	}
	req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &p.topic}}}
	for ctx.Err() == nil {
		if resp, err := req.RequestWith(ctx, p.admin.Target()); err == nil && len(resp.Topics) == 1 {
			if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); !kerr.IsRetriable(err) {
				p.topicReady = err == nil
				return topicFailure(err, p.topic)
			}
		}
		_ = admin.Sleep(ctx, pollInterval) // the loop's condition sees the end
	}
	return throw(timeoutException, "Topic %s not present in metadata after %d ms.", p.topic, p.maxBlock).from(fromCluster)
}
