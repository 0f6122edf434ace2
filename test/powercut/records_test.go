package powercut

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/kit"
)

// smallSegments makes a log roll every few rounds.
const smallSegments = "internal.segment.bytes=8000"

// manyPartitions is enough for a checkpoint of the journal to sync the whole volume instead of each log.
const manyPartitions = 64

func (c *cluster) recordWorkloads() []workload {
	return []workload{
		writer(c.newTopic("many-partitions", manyPartitions), func(t *topic) []*kgo.Record { return t.spread(1) }),
		writer(c.newTopic("rolling", 2, smallSegments), func(t *topic) []*kgo.Record { return t.spread(1 + rand.N(5)) }),
		writer(c.newTopic("large-and-small", 1, "segment.bytes=4000000"), largeOrSmall),
		writer(c.newTopic("compacted", 1, "cleanup.policy=compact", smallSegments), updatesAndTombstones),
		c.rollingTogether(), c.largeLast(), c.trimmed(), c.recreated(), c.deleted(), c.readAfterAcksOne(),
	}
}

func writer(t *topic, next func(*topic) []*kgo.Record) workload {
	return workload{topic: t, check: t.check, round: func(ctx context.Context, cl *kgo.Client) error { return t.write(ctx, cl, next(t)...) }}
}

// readAfterAcksOne writes with acks=1, which promises nothing. What a consumer has got of those records must stay all the same.
func (c *cluster) readAfterAcksOne() workload {
	t := c.newTopic("read", 1)
	l := &t.ledgers[0]
	round := func(ctx context.Context, cl *kgo.Client) error {
		r := t.newRecord(0, smallValue)
		l.unanswered[entryOf(r.Key, r.Value)] = true
		if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		for l.end <= r.Offset {
			fetches := cl.PollFetches(ctx)
			unread := slices.DeleteFunc(fetches.Records(), func(r *kgo.Record) bool { return r.Offset < l.end })
			if err := cmp.Or(fetches.Err(), t.promise(unread...)); err != nil {
				return err
			}
		}
		return nil
	}
	check := func(ctx context.Context, _ *kgo.Client) error { return t.check(ctx, c.connect(ctx)) }
	return workload{topic: t, round: round, check: check,
		options: []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ConsumeTopics(t.name)}}
}

// largeOrSmall mixes sizes from 200 bytes to 400 KB in one log, because they take different ways to the disk.
func largeOrSmall(t *topic) []*kgo.Record {
	size := smallValue << rand.N(12)
	time.Sleep(time.Duration(size) * time.Microsecond) // 1 MB a second keeps the images small
	return []*kgo.Record{t.newRecord(0, size)}
}

func updatesAndTombstones(t *topic) []*kgo.Record {
	records := t.spread(4)
	for _, r := range records {
		r.Key = fmt.Append(nil, "key", rand.N(300))
	}
	records[0].Value = nil
	return records
}

// sharingPartitions is enough for logs that roll together to share their syncs.
const sharingPartitions = 32

// fillEach returns a record for each partition that takes more than half of a small segment, so the next such record rolls the log.
func fillEach(t *topic) (records []*kgo.Record) {
	for p := range t.ledgers {
		records = append(records, t.newRecord(p, 4400))
	}
	return records
}

// rollingTogether rolls all its partitions in every second round. The rounds between go through the journal.
func (c *cluster) rollingTogether() workload {
	rounds := 0
	w := writer(c.newTopic("rolling-together", sharingPartitions, smallSegments), func(t *topic) []*kgo.Record {
		if rounds++; rounds%2 == 0 {
			return t.spread(1)
		}
		time.Sleep(100 * time.Millisecond) // This keeps the number of files small.
		return fillEach(t)
	})
	w.syncsVolume = true
	return w
}

// largeLast ends one partition with a large batch after a small one, and another the other way round.
func (c *cluster) largeLast() workload {
	const largeValue = 300_000
	t := c.newTopic("large-last", 2)
	return workload{topic: t, check: t.check, last: func(ctx context.Context, cl *kgo.Client) error {
		return cmp.Or(
			t.write(ctx, cl, t.newRecord(0, smallValue), t.newRecord(1, largeValue)),
			t.write(ctx, cl, t.newRecord(0, largeValue), t.newRecord(1, smallValue)))
	}}
}

// trimmed keeps deleting all but its last records.
func (c *cluster) trimmed() workload {
	t := c.newTopic("trimmed", 1, smallSegments)
	l, deletedBelow := &t.ledgers[0], int64(0)
	round := func(ctx context.Context, cl *kgo.Client) error {
		if err := t.write(ctx, cl, t.spread(10)...); err != nil {
			return err
		}
		l.start = l.end - 5
		return retry(ctx, func() error {
			results, err := kadm.NewClient(cl).DeleteRecords(ctx, t.at(l.start))
			if err = cmp.Or(err, results.Error()); err == nil {
				deletedBelow = l.start
			}
			return err
		})
	}
	return workload{topic: t, round: round, check: func(ctx context.Context, cl *kgo.Client) error {
		return cmp.Or(retry(ctx, func() error {
			starts, err := kadm.NewClient(cl).ListStartOffsets(ctx, t.name)
			if err = cmp.Or(err, starts.Error()); err == nil && starts[t.name][0].Offset < deletedBelow {
				return kit.Wrongf("the log starts at %d, and the records below %d were deleted", starts[t.name][0].Offset, deletedBelow)
			}
			return err
		}), t.check(ctx, cl))
	}}
}

// at names an offset of the first partition.
func (t *topic) at(offset int64) kadm.Offsets {
	return kadm.OffsetsList{{Topic: t.name, At: offset, LeaderEpoch: -1}}.Offsets()
}

func (t *topic) writeAndDelete(ctx context.Context, cl *kgo.Client) error {
	for range 3 {
		if err := t.write(ctx, cl, t.spread(1)...); err != nil {
			return err
		}
	}
	_, err := kadm.NewClient(cl).DeleteTopic(ctx, t.name)
	return err
}

// recreated leaves one partition of the new topic empty and one short, so the old batches would fit behind their ends.
func (c *cluster) recreated() workload {
	t := c.newTopic("recreated", 2)
	return workload{topic: t, check: t.check, last: func(ctx context.Context, cl *kgo.Client) error {
		return cmp.Or(t.writeAndDelete(ctx, cl), t.create(ctx, cl), t.write(ctx, c.connect(ctx), t.newRecord(0, smallValue)))
	}}
}

// deleted creates its topic again only after the cut, which fails if the old one is back.
func (c *cluster) deleted() workload {
	t := c.newTopic("deleted", 1)
	return workload{topic: t, last: t.writeAndDelete, check: t.create}
}

// control counts what a topic without syncs loses.
type control struct {
	topic     *topic
	end, lost int64
}

func (u *control) workload() workload { return workload{topic: u.topic, last: u.write, check: u.write} }

func (u *control) write(ctx context.Context, cl *kgo.Client) error {
	records := u.topic.spread(50)
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	u.lost += u.end - records[0].Offset
	u.end = records[len(records)-1].Offset + 1
	return nil
}
