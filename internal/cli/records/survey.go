package records

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
)

const (
	verdictPeriod = 20 * time.Millisecond
	// surveyPeriod is the pause between surveys, and surveyBackoff the pause while the end of the read depends on one.
	surveyPeriod  = 3 * time.Second
	surveyBackoff = 200 * time.Millisecond
)

// monitor surveys the partitions until there is a verdict or ctx ends.
func (t *topicReader) monitor(ctx context.Context) (verdict error) {
	var probed, ended time.Time
	warned := false
	for {
		pause, quiet := surveyPeriod, time.Duration(0)
		var unread error
		var held []string
		t.update(func(s *readState) {
			verdict = s.verdict(t.readSpec, probed, time.Now())
			// A read that goes on waits for the transaction, so it mentions only one that a second probe has found too.
			since := probed.Add(-surveyPeriod / 2)
			if verdict != nil {
				since = time.Now()
			}
			held = s.newlyHeld(since)
			t.r.meter.setExtent(s.extent())
			if !s.delivering {
				quiet = time.Since(s.lastRecord)
			}
		})
		if t.r.warnOfHeld(held); verdict != nil {
			return verdict
		}
		if t.bounded() && quiet >= surveyBackoff || t.idle > 0 && quiet >= t.idle || warned {
			pause = surveyBackoff
		}
		if time.Since(ended) >= pause {
			probe := quiet >= min(cmp.Or(t.idle, surveyBackoff), surveyBackoff) // arriving records need no confirmation
			if probe {
				probed = time.Now()
			}
			t.survey(ctx, probe)
			ended = time.Now()
			t.update(func(s *readState) { unread = s.unread(errRecordsAhead) })
			if unread != nil && !warned {
				t.r.Warnf("%s; trying again", printable.Lines(unread.Error()))
			}
			warned = unread != nil
		}
		if err := admin.Sleep(ctx, verdictPeriod); err != nil {
			return err
		}
	}
}

func (t *topicReader) listTopics(ctx context.Context) (kadm.TopicDetails, error) {
	ctx, cancel := context.WithTimeout(ctx, t.r.Timeout)
	defer cancel()
	if t.pattern == nil {
		return kadm.NewClient(t.surveyor).ListTopicsWithInternal(ctx, t.topics...)
	}
	topics, err := kadm.NewClient(t.surveyor).ListTopics(ctx)
	maps.DeleteFunc(topics, func(name string, _ kadm.TopicDetail) bool { return !t.pattern.MatchString(name) })
	return topics, err
}

// addCursors adds the selected partitions that have no cursor. A group gets its cursors from the assignment instead.
func (t *topicReader) addCursors(topics kadm.TopicDetails, from logBound) {
	t.mu.Lock()
	defer t.mu.Unlock()
	topics.EachPartition(func(p kadm.PartitionDetail) {
		tp := model.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		switch given, ok := t.ranges[tp]; {
		case ok:
			t.mu.cursors[tp] = newReadCursor(logBound{boundOffset, given.from}, time.Now())
			t.mu.cursors[tp].stop = given.to
		case t.ranges != nil || t.group != "" || t.mu.cursors[tp] != nil:
		case len(t.partitions) == 0 || slices.Contains(t.partitions, p.Partition):
			t.mu.cursors[tp] = newReadCursor(from, time.Now())
		}
	})
}

// followTopics reads new partitions from their beginning, and drops the deleted topics of a pattern.
func (t *topicReader) followTopics(topics kadm.TopicDetails) {
	t.addCursors(topics, logBound{kind: boundEarliest})
	if t.pattern == nil {
		return
	}
	deleted := map[string]bool{}
	t.update(func(s *readState) {
		for tp := range s.cursors {
			if !topics.Has(tp.Topic) {
				deleted[tp.Topic] = true
				delete(s.cursors, tp)
			}
		}
	})
	t.consumer.PurgeTopicsFromClient(lists.SortedKeys(deleted)...)
}

// survey resolves the offsets that cursors lack. With probe it also finds out whether records lie ahead of them.
func (t *topicReader) survey(ctx context.Context, probe bool) {
	topics, err := t.listTopics(ctx)
	if ctx.Err() != nil {
		return
	}
	if err == nil && !t.bounded() && t.group == "" {
		t.followTopics(topics)
	}
	byLeader := map[int32]partitionQueries{}
	t.update(func(s *readState) {
		for tp, c := range s.cursors {
			topic := topics[tp.Topic]
			switch p, exists := topic.Partitions[tp.Partition]; {
			case c.done() || c.from.kind == boundNone:
			case err != nil:
				c.setProblem(surveyError(err), time.Now())
			case !exists:
				c.setProblem(surveyError(cmp.Or[error](topic.Err, kerr.UnknownTopicOrPartition)), time.Now())
			case p.Leader < 0:
				c.setProblem(errors.New("there is no leader"), time.Now())
			default:
				if byLeader[p.Leader] == nil {
					byLeader[p.Leader] = partitionQueries{}
				}
				byLeader[p.Leader][tp] = &partitionQuery{cursor: c, topicID: topic.ID, from: c.from, seen: c.next, next: c.next,
					stop: c.stop}
			}
		}
	})
	var leaders sync.WaitGroup // a silent leader must not delay the records of the others
	for id, queries := range byLeader {
		leaders.Go(func() {
			limited, cancel := context.WithTimeout(ctx, t.r.Timeout)
			defer cancel()
			t.resolveBounds(limited, t.surveyor.Broker(int(id)), queries)
			if probe {
				t.probe(limited, t.surveyor.Broker(int(id)), queries)
			}
			if ctx.Err() == nil {
				t.applySurvey(queries, probe)
			}
		})
	}
	leaders.Wait()
}

// applySurvey updates the cursors, and starts consuming the partitions whose offsets have become known.
func (t *topicReader) applySurvey(queries partitionQueries, probed bool) {
	start, now := startOffsets{}, time.Now()
	t.mu.Lock()
	for tp, q := range queries {
		c := q.cursor
		if c.next != q.seen { // records have arrived meanwhile
			continue
		}
		switch {
		case q.err != nil:
		case t.bounded() && c.stop == unresolved:
			c.noteTransaction(q.held, q.stop, now)
		case !t.bounded() && probed:
			c.noteTransaction(q.held, q.next, now)
		}
		if c.next, c.stop = q.next, q.stop; q.next > q.seen {
			c.problem, t.mu.lastProgress = nil, now
		}
		switch {
		case t.group != "" && errors.Is(q.err, kerr.OffsetOutOfRange): // the consumer resets its position likewise
			c.next = unresolved
			c.setProblem(errRecordsAhead, now)
		case q.err != nil:
			c.setProblem(surveyError(q.err), now)
		case q.caughtUp && !t.bounded(), !probed: // a verdict always waits for a probe
			c.problem = nil
		default:
			c.setProblem(errRecordsAhead, now)
		}
		if q.seen == unresolved && c.next != unresolved {
			c.first = q.first
		}
		if q.seen == unresolved && c.next != unresolved && !c.done() {
			if start[tp.Topic] == nil {
				start[tp.Topic] = map[int32]kgo.Offset{}
			}
			start[tp.Topic][tp.Partition] = kgo.NewOffset().At(c.next)
		}
	}
	t.mu.Unlock()
	if t.group == "" && len(start) > 0 {
		t.consumer.AddConsumePartitions(start)
	}
}
