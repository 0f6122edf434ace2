package pipelines

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	// shortRetention and shortSegments stand for the defaults of a day and a week.
	shortRetention = 2 * time.Second
	shortSegments  = 5 * time.Second
	// longPause outlasts both, with room for the passes of a busy machine.
	longPause = 3 * shortSegments
)

// Both brokers get the same writes, pauses and configs. Their readers must end the same.
func TestReadersOfQuietTopics(t *testing.T) {
	requireEnabled(t)
	jars, err := kafka.InstallStreams(t.Context(), kafka.DefaultVersion)
	require.NoError(t, err)
	tables := compileJava(t, "GlobalTables", jars)
	settings := []string{
		"log.cleanup.policy=compact", "log.cleaner.backoff.ms=200", "log.initial.task.delay.ms=0",
		fmt.Sprint("log.cleaner.delete.retention.ms=", shortRetention.Milliseconds()),
	}
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		s := startKafka(t, settings...)
		s.pauseSink()
		assert.Equal(t, map[string]int{"quiet": 0, "compacted": 0, "covered": 0}, s.crashStreams(t, tables))
	})
	t.Run("kbroker", func(t *testing.T) {
		t.Parallel()
		s := startKBroker(t, 1, settings...)
		s.pauseSink()
		assert.Equal(t, map[string]int{"quiet": 0, "compacted": 0, "covered": 0}, s.crashStreams(t, tables))
	})
}

// pauseSink stops a sink of change events, and resumes it after the topics have been quiet for long. It must get every event.
func (s *site) pauseSink() {
	s.create("rows", 1)
	s.create("history", 1)
	s.produce(tableRecords("rows", "1=created")...)
	s.produce(tableRecords("history", "1=v0")...)
	require.ElementsMatch(s.T, []string{"1=created", "1=v0"}, s.runSink(2))

	s.produce(tableRecords("rows", "1=deleted", "1", "2=created")...)
	producer := s.Client(kgo.TransactionalID("source"), kgo.TransactionTimeout(patience))
	require.NoError(s.T, producer.BeginTransaction())
	require.NoError(s.T, producer.ProduceSync(s.T.Context(), tableRecords("history", "1=v1", "1=v2", "1=v3")...).FirstErr())
	require.NoError(s.T, producer.EndTransaction(s.T.Context(), kgo.TryCommit))
	time.Sleep(longPause)
	assert.ElementsMatch(s.T, []string{"1=deleted", "1=", "2=created", "1=v1", "1=v2", "1=v3"}, s.runSink(2))
}

// runSink reads from the offsets of its group until it has the last record of that many topics, and commits.
func (s *site) runSink(topics int) (events []string) {
	sink := s.Client(kgo.ConsumerGroup("sink"), kgo.ConsumeTopics("rows", "history"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	defer sink.Close()
	ctx, cancel := context.WithTimeout(s.T.Context(), patience)
	defer cancel()
	for topics > 0 {
		fetches := sink.PollFetches(ctx)
		require.NoError(s.T, fetches.Err())
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			for _, r := range p.Records {
				if !r.Attrs.IsControl() {
					events = append(events, fmt.Sprintf("%s=%s", r.Key, r.Value))
				}
				if r.Offset == p.HighWatermark-1 {
					topics--
				}
			}
		})
	}
	require.NoError(s.T, sink.CommitUncommittedOffsets(ctx))
	return events
}

// crashStreams has an application apply five deletes in each topic, run on for long, and start again after a kill. It returns how many
// of those keys are back.
//
// The tombstones of "quiet" stay in the active segment. The other two topics get a later record, so both brokers compact past theirs.
// In "covered", delete.retention.ms is longer than the time since the application's last clean stop.
func (s *site) crashStreams(t *testing.T, tables javaProgram) (back map[string]int) {
	topics, segments := []string{"quiet", "compacted", "covered"}, fmt.Sprint("segment.ms=", shortSegments.Milliseconds())
	s.create("quiet", 1, segments)
	s.create("compacted", 1, segments, "min.cleanable.dirty.ratio=0.01")
	s.create("covered", 1, segments, "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=3600000")
	args := slices.Concat([]string{s.Bootstrap(), t.TempDir()}, topics)
	write := func(app *jvm, topics []string, lines ...string) {
		lastKey, _, _ := strings.Cut(lines[len(lines)-1], "=")
		for _, topic := range topics {
			s.produce(tableRecords(topic, lines...)...)
			s.awaitKey(app, topic, lastKey)
		}
	}

	app := tables.start(t, args...)
	write(app, topics, "gone1=v", "gone2=v", "gone3=v", "gone4=v", "gone5=v")
	app.run(t, "close")
	app.kill()

	app = tables.start(t, args...)
	s.awaitKey(app, "quiet", "gone5")
	time.Sleep(shortSegments)
	write(app, topics, "gone1", "gone2", "gone3", "gone4", "gone5", "kept=v")
	time.Sleep(shortSegments + time.Second)
	write(app, topics[1:], "later=v")
	time.Sleep(longPause)
	for _, topic := range topics {
		require.NotContains(t, app.run(t, "keys topic=%s", topic), "gone")
	}
	app.kill()

	app, back = tables.start(t, args...), map[string]int{}
	for _, topic := range topics {
		back[topic] = strings.Count(s.awaitKey(app, topic, "kept"), "gone")
	}
	return back
}

// awaitKey returns the keys of a table once it has a certain one.
func (s *site) awaitKey(app *jvm, topic, key string) (keys string) {
	s.Await(key+" in "+topic, func(context.Context) (err error) {
		keys, err = app.try("keys topic=%s", topic)
		if err == nil && !slices.Contains(strings.Fields(keys), key) {
			return fmt.Errorf("the table has %q", keys)
		}
		return err
	})
	return keys
}

// tableRecords is recordsOfLines for a topic with one partition.
func tableRecords(topic string, lines ...string) []*kgo.Record {
	records := recordsOfLines(topic, lines)
	for _, r := range records {
		r.Partition = 0
	}
	return records
}
