package pipelines

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The jobs and their tests write a record as a line, key=value. A line without a value is a tombstone.

// numberedLines returns the lines with the values [from, to), which share ten keys.
func numberedLines(from, to int) (lines []string) {
	for n := from; n < to; n++ {
		lines = append(lines, fmt.Sprintf("%d=%d", n%10, n))
	}
	return lines
}

// linePartitions is the number of partitions of every topic that has lines.
const linePartitions = 2

// recordsOfLines puts each line into the partition that the last character of its key chooses. Even digits choose the first one.
func recordsOfLines(topic string, lines []string) (records []*kgo.Record) {
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		r := &kgo.Record{Topic: topic, Key: []byte(key), Partition: int32(key[len(key)-1] % linePartitions)}
		if value != "" {
			r.Value = []byte(value)
		}
		records = append(records, r)
	}
	return records
}

func (s *site) writeLines(topic string, lines ...string) {
	s.T.Helper()
	s.produce(recordsOfLines(topic, lines)...)
}

// transactLines writes lines in one transaction, and waits for its markers.
func (s *site) transactLines(outcome kgo.TransactionEndTry, topic string, lines ...string) {
	s.T.Helper()
	producer := s.Client(kgo.TransactionalID("lines"), kgo.TransactionTimeout(patience))
	require.NoError(s.T, producer.BeginTransaction())
	require.NoError(s.T, producer.ProduceSync(s.T.Context(), recordsOfLines(topic, lines)...).FirstErr())
	require.NoError(s.T, producer.EndTransaction(s.T.Context(), outcome))
	s.AwaitOutput("Complete", "transaction describe lines")
}

// awaitStored waits until compaction has left exactly some committed lines in a topic.
func (s *site) awaitStored(topic string, want ...string) {
	s.T.Helper()
	s.Await("the compaction of "+topic, func(context.Context) error {
		out, err := s.Try("consume %s --until end --isolation read_committed --format %s", topic, `%k=%v\n`)
		got := strings.Fields(out)
		if err == nil && !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("it has %v, want %v", got, want)
		}
		return err
	})
}

// lineFeed writes numbered lines in the background, so that faults meet records on their way.
type lineFeed struct {
	written atomic.Int64
	stopped atomic.Bool
	writer  sync.WaitGroup
}

func (s *site) feedLines(topic string) *lineFeed {
	const linesPerWrite = 5
	f := &lineFeed{}
	f.writer.Go(func() {
		for !f.stopped.Load() {
			lines := numberedLines(f.count(), f.count()+linesPerWrite)
			if !assert.NoError(s.T, s.client.ProduceSync(s.T.Context(), recordsOfLines(topic, lines)...).FirstErr()) {
				return
			}
			f.written.Add(linesPerWrite)
			time.Sleep(200 * time.Millisecond)
		}
	})
	s.T.Cleanup(func() {
		s.client.Close() // This ends a write to a cluster that is down.
		f.stop()
	})
	return f
}

func (f *lineFeed) count() int { return int(f.written.Load()) }

// stop returns all lines that have been written.
func (f *lineFeed) stop() []string {
	f.stopped.Store(true)
	f.writer.Wait()
	return numberedLines(0, f.count())
}

// awaitProgress waits until the jobs have put out more lines than have been written so far.
func (f *lineFeed) awaitProgress(spark *sparkJob, flink ...*flinkJob) {
	count := f.count() + 1
	spark.awaitCount(count)
	for _, job := range flink {
		job.awaitCommitted(count)
	}
}
