package records

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
)

// groupOptions makes the cursors follow the group's assignment.
func (t *topicReader) groupOptions() []kgo.Opt {
	start := kgo.NewOffset().AtEnd()
	if t.from.kind == boundEarliest {
		start = start.AtStart()
	}
	opts := []kgo.Opt{
		kgo.ConsumerGroup(t.group), kgo.AutoCommitMarks(), kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(start),
		kgo.OnPartitionsAssigned(t.onAssigned), kgo.AdjustFetchOffsetsFn(t.onOffsetsFetched), kgo.OnPartitionsLost(t.onLost),
		kgo.OnPartitionsRevoked(func(ctx context.Context, cl *kgo.Client, revoked map[string][]int32) {
			if err := cl.CommitMarkedOffsets(ctx); err != nil && ctx.Err() == nil {
				t.r.Warnf("group %s may get some records again: commit: %v", t.group, err)
			}
			t.onLost(ctx, cl, revoked)
		}),
	}
	if t.pattern != nil {
		return append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics(t.pattern.String()), kgo.MetadataMaxAge(surveyPeriod))
	}
	return append(opts, kgo.ConsumeTopics(t.topics...))
}

func (t *topicReader) onAssigned(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.mu.joined, t.mu.lastRecord, t.mu.lastProgress = true, now, now
	for topic, partitions := range assigned {
		for _, p := range partitions { // without a bound, the survey skips the cursor until the committed offset is known
			t.mu.cursors[model.TopicPartition{Topic: topic, Partition: p}] = newReadCursor(logBound{}, now)
		}
	}
}

// onLost suspends the verdict until the next assignment: having no partitions does not mean that all was read.
func (t *topicReader) onLost(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, partitions := range lost {
		for _, p := range partitions {
			delete(t.mu.cursors, model.TopicPartition{Topic: topic, Partition: p})
			t.mu.joined, t.mu.lastProgress = false, time.Now()
		}
	}
}

type startOffsets = map[string]map[int32]kgo.Offset

// onOffsetsFetched starts the cursors at the committed offsets. It replaces "latest" with a number, because the consumer
// and the survey would resolve it at different times.
func (t *topicReader) onOffsetsFetched(ctx context.Context, offsets startOffsets) (startOffsets, error) {
	ctx, cancel := context.WithTimeout(ctx, t.r.Timeout)
	defer cancel()
	list := kadm.NewClient(t.surveyor).ListEndOffsets
	if t.committed {
		list = kadm.NewClient(t.surveyor).ListCommittedOffsets
	}
	var ends kadm.ListedOffsets
	listed := false
	for topic, partitions := range offsets {
		for p, offset := range partitions {
			at := offset.EpochOffset().Offset
			if at == admin.LatestTimestamp {
				if !listed {
					ends, _ = list(ctx, lists.SortedKeys(offsets)...) // the survey reports leaders that do not answer
					listed = true
				}
				at = t.firstLatest(model.TopicPartition{Topic: topic, Partition: p}, admin.OffsetOf(ends, topic, p))
				partitions[p] = offset.At(at)
			}
			t.update(func(s *readState) {
				if c := s.cursors[model.TopicPartition{Topic: topic, Partition: p}]; c != nil {
					c.from, c.first, c.next = t.from, max(at, unresolved), max(at, unresolved)
				}
			})
		}
	}
	return offsets, nil
}

// firstLatest keeps a member that joins again before its first commit from skipping what was written in between.
func (t *topicReader) firstLatest(tp model.TopicPartition, end int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if first, ok := t.mu.latest[tp]; !ok || first < 0 {
		t.mu.latest[tp] = end
	}
	return t.mu.latest[tp]
}

// commit commits what was delivered, also after the user has ended the command.
func (t *topicReader) commit(ctx context.Context) error {
	if t.group == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.r.Timeout)
	defer cancel()
	if err := t.consumer.CommitMarkedOffsets(ctx); err != nil {
		return fmt.Errorf("commit of group %s: %w", printable.Escape(t.group), err)
	}
	return nil
}
