package records

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/cli/command"
)

const (
	// pollBatch bounds how many records are taken from the client at once.
	pollBatch = 1000
	// metadataMinAge and fetchMaxWait bound how long the client takes to find a new leader and to fetch an added partition.
	metadataMinAge = 250 * time.Millisecond
	fetchMaxWait   = 500 * time.Millisecond
)

// topicReader reads the records of a readSpec. The consumer retries silently and hides its position, so silence may mean
// the end, an empty batch or a dead leader. A second goroutine therefore surveys the leaders (survey.go).
type topicReader struct {
	*readSpec
	r        *transfer
	consumer *kgo.Client
	surveyor *kgo.Client // has its own connections, so that it does not queue behind long polls
	mu       struct {
		sync.Mutex
		readState
		// latest has the offsets at which a group without commits has begun.
		latest map[model.TopicPartition]int64
	}
}

// readRecords passes records to deliver, in order within a partition. A group commits only what deliver has accepted.
// The result has the partitions that were read up to --until.
func (r *transfer) readRecords(ctx context.Context, spec *readSpec, deliver func([]*kgo.Record) error) (_ offsetRanges, err error) {
	t := &topicReader{readSpec: spec, r: r}
	if t.surveyor, err = r.Connect(ctx, kgo.MetadataMinAge(metadataMinAge)); err != nil {
		return nil, err
	}
	defer t.surveyor.Close()
	topics, err := t.checkTopics(ctx)
	if err != nil {
		return nil, command.Explain(err)
	}
	if spec.onlyNew {
		r.Warnf("waiting for new records; --from-beginning also prints the existing ones, and --until end only those")
	}
	now := time.Now()
	t.mu.readState = readState{cursors: map[model.TopicPartition]*readCursor{}, joined: t.group == "", lastRecord: now,
		lastProgress: now}
	t.mu.latest = map[model.TopicPartition]int64{}
	t.addCursors(topics, t.from)
	notes := &connectionNotes{w: r.Err}
	if t.consumer, err = r.Connect(ctx, append(t.consumerOptions(), kgo.WithHooks(notes))...); err != nil {
		return nil, err
	}
	notes.begin()
	defer t.consumer.CloseAllowingRebalance()

	reading, finish := context.WithCancelCause(ctx)
	var monitor sync.WaitGroup
	monitor.Go(func() { finish(t.monitor(reading)) })
	err = t.poll(reading, deliver)
	finish(err)
	monitor.Wait()
	switch {
	case errors.Is(err, errReadComplete):
		err = nil
	case ctx.Err() != nil && errors.Is(err, context.Cause(ctx)):
		t.update(func(s *readState) { err = s.interrupted(spec) })
	}
	var read offsetRanges
	t.update(func(s *readState) { read = s.finished() })
	return read, errors.Join(err, t.commit(ctx))
}

func (t *topicReader) update(fn func(*readState)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fn(&t.mu.readState)
}

// checkTopics refuses missing topics and partitions, for which the consumer would wait for ever.
func (t *topicReader) checkTopics(ctx context.Context) (kadm.TopicDetails, error) {
	topics, err := t.listTopics(ctx)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, topic := range topics.Sorted() {
		if topic.Err != nil {
			errs = append(errs, admin.Refused("topic "+topic.Topic, topic.Err, ""))
		}
	}
	switch {
	case len(errs) > 0:
		return nil, errors.Join(errs...)
	case len(topics) == 0 && (t.bounded() || t.idle > 0):
		return nil, fmt.Errorf("no topic's whole name matches %q; kbroker topic list shows what there is", t.topics)
	case len(topics) == 0:
		t.r.Warnf("no topic's whole name matches %q; waiting for one", t.topics)
	}
	return topics, havePartitions(topics.Sorted(), t.partitions)
}

func (t *topicReader) isolationLevel() (kgo.IsolationLevel, int8) {
	if t.committed {
		return kgo.ReadCommitted(), 1
	}
	return kgo.ReadUncommitted(), 0
}

func (t *topicReader) consumerOptions() []kgo.Opt {
	level, _ := t.isolationLevel()
	opts := []kgo.Opt{kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(), kgo.MetadataMinAge(metadataMinAge),
		kgo.FetchMaxWait(fetchMaxWait)}
	if t.group != "" {
		return append(opts, t.groupOptions()...)
	}
	return append(opts, kgo.ConsumeResetOffset(kgo.NoResetOffset())) // the survey adds the partitions
}

// poll delivers records and returns why it has stopped, which is never nil.
func (t *topicReader) poll(ctx context.Context, deliver func([]*kgo.Record) error) error {
	var records, last []*kgo.Record
	for delivered := 0; t.count == 0 || delivered < t.count; delivered += len(records) {
		most := pollBatch
		if t.count > 0 {
			most = min(most, t.count-delivered)
		}
		fetches := t.consumer.PollRecords(ctx, most)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		records, last = t.advance(fetches, records[:0], last[:0])
		if err := deliver(records); err != nil {
			return err
		}
		t.consumer.MarkCommitRecords(last...)
		if err := t.fetchError(fetches); err != nil {
			return command.Explain(err)
		}
		t.update(func(s *readState) {
			s.delivering = false
			if len(last) > 0 {
				s.lastProgress = time.Now()
			}
			if len(records) > 0 {
				s.lastRecord = s.lastProgress
			}
		})
	}
	return errReadComplete
}

// advance moves the cursors over a poll. It appends the data records within the range to records, and each partition's
// last record within the range, which may be a marker, to last.
func (t *topicReader) advance(fetches kgo.Fetches, records, last []*kgo.Record) (_, _ []*kgo.Record) {
	finished := map[string][]int32{}
	t.mu.Lock()
	t.mu.delivering = true
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		c := t.mu.cursors[model.TopicPartition{Topic: p.Topic, Partition: p.Partition}]
		if c == nil || len(p.Records) == 0 {
			return
		}
		if t.bounded() && c.stop == unresolved { // a group's records can arrive before the survey
			c.stop = t.visibleEnd(&p.FetchPartition)
			c.noteTransaction(c.stop < p.HighWatermark, c.stop, time.Now())
		}
		c.next, c.problem = max(c.next, p.Records[len(p.Records)-1].Offset+1), nil
		if c.next < t.visibleEnd(&p.FetchPartition) {
			c.setProblem(errRecordsAhead, time.Now())
		}
		var newest *kgo.Record
		for _, rec := range p.Records {
			if t.bounded() && rec.Offset >= c.stop {
				finished[p.Topic] = append(finished[p.Topic], p.Partition)
				break
			}
			if newest = rec; t.markers || !rec.Attrs.IsControl() {
				records = append(records, rec)
			}
		}
		if newest != nil {
			last = append(last, newest)
		}
	})
	t.mu.Unlock()
	if len(finished) > 0 && t.group == "" { // a pause would outlast a group's next assignment
		t.consumer.PauseFetchPartitions(finished)
	}
	return records, last
}

func (t *topicReader) visibleEnd(p *kgo.FetchPartition) int64 {
	if t.committed {
		return p.LastStableOffset
	}
	return p.HighWatermark
}

// fetchError returns the first error of a poll that the client does not recover from.
func (t *topicReader) fetchError(fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		switch {
		case errors.Is(e.Err, context.Canceled), errors.Is(e.Err, context.DeadlineExceeded), errors.Is(e.Err, kgo.ErrClientClosed):
		case errors.As(e.Err, new(*kgo.ErrGroupSession)) && admin.ConsumerRecovers(e.Err): // the verdict limits the wait
		case t.pattern != nil && (errors.Is(e.Err, kerr.UnknownTopicID) || errors.Is(e.Err, kerr.UnknownTopicOrPartition)): // left to the survey
		case errors.Is(e.Err, kerr.OffsetOutOfRange):
			return fmt.Errorf("topic %s partition %d has no record at this --offset (%w); kbroker topic describe %s shows START and END",
				e.Topic, e.Partition, admin.Code(kerr.OffsetOutOfRange), e.Topic)
		case e.Topic == "":
			return e.Err
		default:
			return fmt.Errorf("topic %s partition %d: %w", e.Topic, e.Partition, e.Err)
		}
	}
	return nil
}
