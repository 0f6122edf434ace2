package keys

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/admin/placement"
	"github.com/kbroker/kbroker/protocol/record"
)

// Sample reads this many offsets from each of this many partitions.
const (
	sampledOffsets    = 16
	sampledPartitions = 32
)

// Allows reports whether the user may do something with a topic. It assumes so if the metadata do not list the permissions.
func Allows(topic *kadm.TopicDetail, op kadm.ACLOperation) bool {
	return len(topic.AuthorizedOperations) == 0 || slices.Contains(topic.AuthorizedOperations, op)
}

// ErrMayNotLookUp is the doubt of a user who may only write.
var ErrMayNotLookUp = errors.New("looking it up needs the permission READ on the topic")

// Evidence looks keys up, and adds what a sample predicts. It returns an entry for each key even with an error, which says why the
// lookup is incomplete. The caller sets Origin and Unsearched.
func (t *Topic) Evidence(ctx context.Context, sample *placement.Sample, keys [][]byte) ([]placement.Evidence, error) {
	evidence := make([]placement.Evidence, len(keys))
	for i, key := range keys {
		evidence[i] = placement.Evidence{Origin: placement.Unknown, Predicted: sample.Predict(key)}
	}
	places, gaps, err := t.Locate(ctx, keys)
	for i, ofKey := range places {
		for _, at := range ofKey {
			evidence[i].Found = append(evidence[i].Found, at.Partition)
			evidence[i].HasValue = evidence[i].HasValue || !at.Tombstone
		}
	}
	return evidence, cmp.Or(err, gaps.Err(t.Name))
}

// Sample compares the topic's newest keys with the known partitioners. With an error, the sample is empty.
//
// Tombstones count only if the values do not show the client, because an erasure writes them to partitions that never had the key.
func (t *Topic) Sample(ctx context.Context, detail *kadm.TopicDetail) (*placement.Sample, error) {
	all := &placement.Sample{Partitions: len(detail.Partitions)}
	values := &placement.Sample{Partitions: all.Partitions}
	decoder := t.newDecoder()
	defer decoder.Release()
	whole, err := visitLastRecords(ctx, t.Client, detail, decoder, func(partition int32, r *record.Record) {
		all.Add(partition, r.Key)
		if r.Value != nil {
			values.Add(partition, r.Key)
		}
	})
	if err != nil {
		return &placement.Sample{Partitions: all.Partitions}, err
	}
	all.Whole, values.Whole = whole, whole
	if client, _ := values.Client(); client != "" {
		return values, nil
	}
	return all, nil
}

// visitLastRecords visits the last few records of some partitions. A record is valid only during the call. whole tells that
// the topic has never had others.
func visitLastRecords(
	ctx context.Context, c *admin.Client, t *kadm.TopicDetail, decoder *record.Decoder, visit func(int32, *record.Record),
) (whole bool, _ error) {
	starts, ends, err := admin.OffsetRanges(ctx, c.Kadm, []string{t.Topic})
	if err != nil {
		return false, err
	}
	sampled, whole := 0, true
	for _, p := range t.Partitions.Sorted() {
		start, end := admin.OffsetOf(starts, t.Topic, p.Partition), admin.OffsetOf(ends, t.Topic, p.Partition)
		fits := end > 0 && end <= sampledOffsets && sampled < sampledPartitions
		whole = whole && start == 0 && (end == 0 || fits)
		if start < 0 || end <= start || sampled == sampledPartitions {
			continue
		}
		sampled++
		leader := audit.Replica{Client: c.Kgo, Topic: t.Topic, TopicID: t.ID, Partition: p.Partition, Broker: p.Leader, Uncommitted: true,
			MaxBytes: fetchBytes}
		from := max(start, end-sampledOffsets)
		chunk, err := leader.Fetch(ctx, from)
		if err != nil {
			return false, err
		}
		for _, batch := range chunk.Batches {
			if batch.IsControl() || batch.BaseOffset() >= end {
				continue
			}
			for r, err := range batch.Records(decoder) {
				if err != nil {
					return false, err
				}
				if r.Offset >= from {
					visit(p.Partition, &r)
				}
			}
		}
	}
	return whole, nil
}
