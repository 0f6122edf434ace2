package records

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// stallClock measures for how long records have waited without any acknowledgement.
type stallClock struct {
	acknowledged int64
	since        time.Time
}

func (c *stallClock) observe(pending, acknowledged int64, now time.Time) time.Duration {
	if pending <= 0 || acknowledged != c.acknowledged || c.since.IsZero() {
		c.acknowledged, c.since = acknowledged, now
	}
	return now.Sub(c.since)
}

// produceBacklog counts records per partition, to notice one dead partition among healthy ones. It is safe for concurrent use.
type produceBacklog struct {
	mu struct {
		sync.Mutex
		partitions []partitionBacklog // by number
	}
}

type partitionBacklog struct {
	sent, acknowledged int64
	clock              stallClock
}

var _ kgo.HookProduceRecordPartitioned = (*produceBacklog)(nil)

// OnProduceRecordPartitioned is called once a record has its partition.
func (b *produceBacklog) OnProduceRecordPartitioned(rec *kgo.Record, _ int32) {
	b.add(rec.Partition, 1, 0)
}

func (b *produceBacklog) add(partition int32, sent, acknowledged int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.mu.partitions) <= int(partition) {
		b.mu.partitions = append(b.mu.partitions, partitionBacklog{})
	}
	b.mu.partitions[partition].sent += sent
	b.mu.partitions[partition].acknowledged += acknowledged
}

// longestStall must be called periodically.
func (b *produceBacklog) longestStall(now time.Time) (longest time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.mu.partitions {
		p := &b.mu.partitions[i]
		longest = max(longest, p.clock.observe(p.sent-p.acknowledged, p.acknowledged, now))
	}
	return longest
}
