package records

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/discard"
	"github.com/kbroker/kbroker/internal/base/model"
)

// offsetRange is the part of a partition from one offset up to, but without, another.
type offsetRange struct{ from, to int64 }

// offsetRanges has a range for each of some partitions.
type offsetRanges map[model.TopicPartition]offsetRange

// compactedPast returns why the ranges that a read has covered may lack keys, or nil. Once compaction has gone beyond --until, a key
// that was overwritten after that point has lost its older value, and is missing from the range altogether.
//
// Every removed record leaves a gap in the offsets, so a range without gaps is complete, whatever a replica remembers. Gaps are
// harmless only if compaction is known to have stayed before --until.
func (r *transfer) compactedPast(ctx context.Context, spec *readSpec, read offsetRanges) error {
	const consequence = "so the keys that were overwritten or deleted after it can be missing; min.compaction.lag.ms keeps old values"
	if len(read) == 0 || spec.until == (logBound{kind: boundLatest}) {
		return nil
	}
	cl, err := r.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	byTopic := map[string]offsetRanges{}
	for tp, covered := range read {
		if byTopic[tp.Topic] == nil {
			byTopic[tp.Topic] = offsetRanges{}
		}
		byTopic[tp.Topic][tp] = covered
	}
	suspects, suspicions := offsetRanges{}, map[model.TopicPartition]suspicion{}
	for topic, ranges := range byTopic {
		r.keepSuspects(ctx, admin.New(cl), topic, spec.until.kind == boundTime, ranges, suspicions)
		maps.Copy(suspects, ranges)
	}
	withGaps, err := r.findGaps(ctx, suspects)
	if err != nil {
		return fmt.Errorf("compaction may have passed --until, %s; the check has failed: %w", consequence, err)
	}
	if len(withGaps) == 0 {
		return nil
	}
	verb, advice := "may have", ""
	var names []string
	for _, tp := range withGaps {
		names = append(names, tp.String())
		switch suspicions[tp] {
		case passed:
			verb = "has"
		case unlessLagHeld:
			advice = ", if it was as long as now ever since --until; only kbroker's brokers can confirm that, to a user with DESCRIBE on the cluster"
		}
	}
	return fmt.Errorf("compaction %s passed --until in %s, %s%s", verb, admin.AbridgePartitions(names), consequence, advice)
}

// suspicion says what a gap in a range means. Without one, compaction may have passed the range.
type suspicion int

const (
	// passed means that a replica reports that it has compacted beyond the range.
	passed suspicion = iota + 1
	// unlessLagHeld means that no replica has reported, and the present lag covers the end of the range. It may have been raised too late.
	unlessLagHeld
)

// keepSuspects shrinks the ranges of a topic to the parts in which a gap can mean a missing key, and notes what it knows about them.
func (r *transfer) keepSuspects(
	ctx context.Context, a *admin.Client, topic string, byTime bool, ranges offsetRanges, suspicions map[model.TopicPartition]suspicion,
) {
	ctx, cancel := context.WithTimeout(ctx, min(r.Timeout, lookupPatience))
	defer cancel()
	if facts := readTableFacts(ctx, a, topic); !facts.compacted && facts.policyErr == nil && facts.partitions() > 0 {
		clear(ranges)
		return
	}
	// Each of these may be unknown, which only leaves more to look at. Apache Kafka does not tell how far it has compacted.
	ends, _ := a.Kadm.ListCommittedOffsets(ctx, topic)
	entries, _ := a.Config(ctx, kmsg.ConfigResourceTypeTopic, topic, discard.CompactionLagKey)
	since := time.Now()
	if lag := discard.LimitOf(admin.ConfigValues(entries)[discard.CompactionLagKey]); lag < discard.NoLimit {
		since = time.UnixMilli(since.UnixMilli() - lag)
	}
	young, _ := admin.OffsetsAfter(ctx, a.Kadm, since, []string{topic})
	states, _ := compaction.Describe(ctx, a, topic)
	compactedBelow := map[int32]int64{}
	for _, s := range states {
		for _, replica := range s.Replicas { // A new replica reports 0, although it has copied a compacted log.
			compactedBelow[s.Partition] = max(compactedBelow[s.Partition], replica.CleanUpTo)
		}
	}
	for tp, covered := range ranges {
		firstYoung := admin.OffsetOf(young, topic, tp.Partition)
		below, isReported := compactedBelow[tp.Partition]
		isYoung := firstYoung >= 0 && firstYoung <= covered.to
		switch {
		case covered.to == admin.OffsetOf(ends, topic, tp.Partition):
			delete(ranges, tp)
		case below > covered.to:
			suspicions[tp] = passed
		case below == covered.to && byTime: // A time resolves to the next record that is left, which may lie behind removed tombstones.
			ranges[tp] = offsetRange{covered.to - 1, covered.to}
		case below == covered.to, isYoung && isReported:
			delete(ranges, tp)
		case isYoung:
			suspicions[tp] = unlessLagHeld
		default:
			ranges[tp] = offsetRange{max(covered.from, below), covered.to}
		}
	}
}

// findGaps returns the partitions that lack an offset of their range. It reads aborted records and markers too, which have offsets.
func (r *transfer) findGaps(ctx context.Context, ranges offsetRanges) (withGaps []model.TopicPartition, err error) {
	if len(ranges) == 0 {
		return nil, nil
	}
	spec := &readSpec{ranges: ranges, until: logBound{kind: boundOffset}, markers: true, patience: r.Timeout}
	undecided := maps.Clone(ranges)
	for tp := range ranges {
		if !slices.Contains(spec.topics, tp.Topic) {
			spec.topics = append(spec.topics, tp.Topic)
		}
	}
	_, err = r.readRecords(ctx, spec, func(records []*kgo.Record) error {
		for _, rec := range records {
			tp := model.TopicPartition{Topic: rec.Topic, Partition: rec.Partition}
			switch rest, open := undecided[tp]; {
			case !open:
			case rec.Offset != rest.from:
				withGaps = append(withGaps, tp)
				delete(undecided, tp)
			case rec.Offset+1 == rest.to:
				delete(undecided, tp)
			default:
				undecided[tp] = offsetRange{rest.from + 1, rest.to}
			}
		}
		if len(undecided) == 0 {
			return errReadComplete
		}
		return nil
	})
	return slices.AppendSeq(withGaps, maps.Keys(undecided)), err
}
