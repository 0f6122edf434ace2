package kafkatools

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
)

func producerPerfTool() tool {
	return tool{parser: argparse4j, report: reportUncaught,
		command: command{"kafka-producer-perf-test", "Measure the throughput and latency of a producer.", []option{
			bootstrapServer, commandConfig.alias("producer.config"),
			{"command-property|producer-props", several, "properties of the producer as KEY=VALUE; they override the file"},
			{"topic", text, "where the records go; required"},
			{"num-records", long, "how many records to send; required"},
			{"throughput", text, "the most records per second, or -1 for no limit; required"},
			{"record-size", integer, "send random values of this many bytes"},
			{"payload-file", text, "send values that are chosen at random from this UTF-8 file"},
			{"payload-delimiter", text, "a regular expression for the text between the values of that file (default a line feed)"},
			{"payload-monotonic", flag, "send the numbers from 0 upwards as values"},
			{"key-distribution", text, "none (default), range for keys in turn, or random"},
			{"record-key-range", integer, "how many different keys there are"},
			{"random-seed", long, "the seed for values and keys (default 0)"},
			{"transactional-id", text, "send in transactions with this id"},
			{"transaction-duration-ms", long, "send in transactions, and commit each after this time (default 3000)"},
			{"warmup-records", long, "also print the results without this many first records"},
			{"reporting-interval", long, "milliseconds between two lines of progress (default 5000)"},
			{"print-metrics", flag, "print the producer's totals and rates at the end"},
		}, runProducerPerf}}
}

func checkProducerPerfOptions(s *session) error {
	if err := s.require("topic", "num-records", "throughput"); err != nil {
		return err
	}
	for _, name := range s.among("num-records", "record-size", "transaction-duration-ms", "reporting-interval", "record-key-range") {
		if s.long(name) <= 0 {
			return usagef("--%s should be greater than zero.", name)
		}
	}
	keys := s.valueOr("key-distribution", "none")
	switch payloads := s.among("record-size", "payload-file", "payload-monotonic"); {
	case len(payloads) == 0:
		return usagef("one of the arguments --record-size --payload-file --payload-monotonic is required")
	case len(payloads) > 1:
		return usagef("argument --%s: not allowed with argument --%s", payloads[1], payloads[0])
	case s.long("warmup-records") >= s.long("num-records"):
		return usagef("The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records.")
	case !slices.Contains([]string{"none", "range", "random"}, keys):
		return usagef("argument --key-distribution: invalid choice: '%s' (choose from {none,range,random})", keys)
	case keys != "none" && !s.has("record-key-range"):
		return usagef("--record-key-range is required when --key-distribution is 'range' or 'random'.")
	case keys == "none" && s.has("record-key-range"):
		return usagef("--key-distribution must be 'range' or 'random' when --record-key-range is specified.")
	case len(s.among("bootstrap-server", "command-property", "command-config")) == 0:
		return usagef("At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or " +
			"--command-config must be specified.")
	}
	return nil
}

// warnOfDeprecated prints a notice for each of the old spellings that the command line has. Scripts skip these lines by number.
func (s *session) warnOfDeprecated(format string, oldAndNew ...string) {
	for pair := range slices.Chunk(oldAndNew, 2) {
		if slices.ContainsFunc(s.words, func(word string) bool { return word == pair[0] || strings.HasPrefix(word, pair[0]+"=") }) {
			s.printf(format, pair[0], pair[1])
		}
	}
}

// producerPerf is one run of the producer's test.
type producerPerf struct {
	producer producer
	client   *kgo.Client
	source   *recordSource
	// rate is in records per second, and not positive without a limit.
	rate float64
	// transaction is how long each transaction lasts, or 0 without transactions.
	transaction time.Duration
}

func runProducerPerf(s *session) (err error) {
	if len(s.words) == 0 {
		s.printf("%s", s.usage())
		return nil
	}
	if err := checkProducerPerfOptions(s); err != nil {
		return err
	}
	p := &producerPerf{producer: producer{session: s, topic: s.value("topic")}}
	if p.rate, err = strconv.ParseFloat(s.value("throughput"), 64); err != nil || p.rate == 0 || math.IsNaN(p.rate) {
		return usagef("argument --throughput: want a number of records per second above 0, or -1")
	}
	if p.source, err = newRecordSource(s); err != nil {
		return err
	}
	s.warnOfDeprecated("Option %s has been deprecated and will be removed in a future version. Use %s instead.",
		"--producer-props", "--command-property", "--producer.config", "--command-config")
	if err := p.open(); err != nil {
		return err
	}
	warmup := max(0, s.long("warmup-records"))
	if warmup > 0 {
		s.printf("Warmup first %d records. Steady state results will print after the complete test summary.", warmup)
	}
	stats := newSendStats(s, warmup)
	if err := p.send(stats); err != nil {
		return err
	}
	return stats.printTotals(p.client.OptValue(kgo.ClientID).(string))
}

func (p *producerPerf) open() error {
	given, err := p.producer.readSettings("command-config", "command-property")
	if err != nil {
		return err
	}
	if !p.producer.has("bootstrap-server") {
		p.producer.addArgument(argument{bootstrapServer, "bootstrap-server", given["bootstrap.servers"]})
	}
	if err := p.producer.configure("perf-producer-client", nil); err != nil {
		return err
	}
	opts, err := p.producer.options(math.MaxInt32)
	if err != nil {
		return err
	}
	timeout := 60000
	id := p.producer.valueOr("transactional-id", p.producer.properties.take("transactional.id", ""))
	if id != "" || p.producer.has("transaction-duration-ms") {
		p.transaction = millis(int(p.producer.longOr("transaction-duration-ms", 3000)))
		err = p.producer.properties.takeNumbers(map[string]*int{"transaction.timeout.ms": &timeout})
		opts = append(opts, kgo.TransactionalID(cmp.Or(id, "performance-producer-"+model.NewUUID().String())),
			kgo.TransactionTimeout(millis(timeout)))
	}
	if err := cmp.Or(err, p.producer.checkLeftovers(p.producer.properties)); err != nil {
		return err
	}
	batch := min(max(p.producer.batchBytes, p.source.largest), p.producer.maxBytes) // Java gives a record above batch.size a batch of its own
	opts = append(opts, kgo.ProducerBatchMaxBytes(int32(batch)), kgo.MaxBufferedRecords(1<<20))
	if p.client, err = p.producer.newClient(p.producer.seeds, opts...); err != nil {
		return err
	}
	return p.producer.awaitTopic()
}

func (p *producerPerf) send(stats *sendStats) error {
	var committing time.Time // zero while no transaction is open
	start, count := time.Now(), p.producer.long("num-records")
	for i := int64(0); i < count && p.producer.ctx.Err() == nil; i++ {
		if p.transaction > 0 && committing.IsZero() {
			if err := p.begin(); err != nil {
				return err
			}
			committing = time.Now().Add(p.transaction)
		}
		r, now := p.source.next(i), time.Now()
		p.client.Produce(p.producer.ctx, r, func(r *kgo.Record, err error) { stats.record(i, now, len(r.Value), err) })
		if p.transaction > 0 && (i == count-1 || !now.Before(committing)) {
			if err := p.commit(stats); err != nil {
				return err
			}
			committing = time.Time{}
		}
		if ahead := float64(i+1)/p.rate - now.Sub(start).Seconds(); ahead > 0.002 && i < count-1 { // shorter pauses are not exact
			_ = admin.Sleep(p.producer.ctx, time.Duration(min(ahead, 3600)*float64(time.Second))) // the loop's condition sees the end
		}
	}
	return p.client.Flush(p.producer.ctx)
}

// begin waits for the coordinator, whose topic a new cluster creates at the first request.
func (p *producerPerf) begin() error {
	ctx, cancel := context.WithTimeout(p.producer.ctx, millis(p.producer.maxBlock))
	defer cancel()
	return admin.BeginTransaction(ctx, p.client)
}

// commit aborts a transaction that has lost a record.
func (p *producerPerf) commit(stats *sendStats) error {
	if err := p.client.Flush(p.producer.ctx); err != nil {
		return err
	}
	if err := stats.firstFailure(); err != nil {
		return cmp.Or(err, p.client.EndTransaction(p.producer.ctx, kgo.TryAbort))
	}
	return p.client.EndTransaction(p.producer.ctx, kgo.TryCommit)
}

// recordSource makes the records of a test.
type recordSource struct {
	random     *rand.Rand
	value      func(i int64) []byte
	keys       int64 // 0 for null keys
	randomKeys bool
	// largest is the size of a batch that holds only the largest record.
	largest int
}

func newRecordSource(s *session) (*recordSource, error) {
	r := &recordSource{
		random: rand.New(rand.NewPCG(uint64(s.longOr("random-seed", 0)), 0)),
		keys:   s.longOr("record-key-range", 0), randomKeys: s.value("key-distribution") == "random",
	}
	size := len(strconv.Itoa(math.MaxInt))
	switch {
	case s.has("payload-monotonic"):
		r.value = func(i int64) []byte { return strconv.AppendInt(nil, i, 10) }
	case s.has("payload-file"):
		values, err := readPayloads(s)
		if err != nil {
			return nil, err
		}
		size = slices.Max(mapped(values, func(v []byte) int { return len(v) }))
		r.value = func(int64) []byte { return values[r.random.IntN(len(values))] }
	case s.long("record-size") > maxLineBytes:
		return nil, usagef("--record-size must be at most %d.", maxLineBytes)
	default:
		size = int(s.long("record-size"))
		r.value = r.randomLetters(size, s.long("num-records"))
	}
	r.largest = batchSizeBound(&kgo.Record{Key: []byte(strconv.FormatInt(r.keys, 10))}) + size
	return r, nil
}

// randomLetters makes the values in advance, so that the test measures the cluster and not the generator. They repeat at a
// distance that no batch spans, so compression gains nothing from that.
func (r *recordSource) randomLetters(size int, count int64) func(int64) []byte {
	distinct := int(min(count, int64(max(1, 16<<20/size))))
	letters := make([]byte, distinct*size)
	for i := range letters {
		letters[i] = 'A' + byte(r.random.UintN(26))
	}
	return func(i int64) []byte { return letters[int(i%int64(distinct))*size:][:size] }
}

func readPayloads(s *session) ([][]byte, error) {
	s.printf("Reading payloads from: %s", absolute(s.value("payload-file")))
	content, err := readText(s.value("payload-file"))
	if err != nil || content == "" {
		return nil, illegalf("File does not exist or empty file provided.")
	}
	delimiter, err := regexp.Compile(s.valueOr("payload-delimiter", `\n`))
	if err != nil {
		return nil, usagef("argument --payload-delimiter: %v", err)
	}
	values := delimiter.Split(content, -1)
	if len(values) > 1 && values[len(values)-1] == "" {
		values = values[:len(values)-1]
	}
	s.printf("Number of records read: %d", len(values))
	return mapped(values, func(v string) []byte { return []byte(v) }), nil
}

func (r *recordSource) next(i int64) *kgo.Record {
	record := &kgo.Record{Value: r.value(i)}
	switch {
	case r.randomKeys:
		record.Key = strconv.AppendInt(nil, r.random.Int64N(r.keys), 10)
	case r.keys > 0:
		record.Key = strconv.AppendInt(nil, i%r.keys, 10)
	}
	return record
}
