package coordinator

import (
	"sync"
	"sync/atomic"
)

// Memory adds up the estimated memory of a coordinator's state, for its limit. It is safe for concurrent use.
//
// A partition counts against the limit of its preferred leader, whichever broker leads it now. For example, three brokers each use 70%
// of the limit, and one stops. Another may then hold 140%, but that is 70% of its own limit and 70% of the stopped broker's, so it
// refuses nothing that the cluster would have accepted before.
type Memory struct {
	// PreferredLeader returns the first replica of a partition. If it is nil, all partitions count together.
	PreferredLeader func(partition int32) int32

	total atomic.Int64
	// partitions maps the number of a partition to its *PartitionMemory.
	partitions sync.Map
}

// PartitionMemory is one partition's part of a Memory. A nil one counts nothing.
type PartitionMemory struct {
	all       *Memory
	partition int32
	bytes     atomic.Int64
}

// Partition returns the part of a partition. It returns nil for the shard that only validates records.
func (m *Memory) Partition(partition int32) *PartitionMemory {
	if partition < 0 {
		return nil
	}
	p, _ := m.partitions.LoadOrStore(partition, &PartitionMemory{all: m, partition: partition})
	return p.(*PartitionMemory)
}

// Total returns the bytes of all partitions.
func (m *Memory) Total() int64 { return m.total.Load() }

// Fullest returns the most bytes that count against the limit of one broker.
func (m *Memory) Fullest() (most int64) {
	sums := map[int32]int64{}
	for _, value := range m.partitions.Range {
		p := value.(*PartitionMemory)
		broker := p.broker()
		sums[broker] += p.bytes.Load()
		most = max(most, sums[broker])
	}
	return most
}

// Of returns the bytes of the partitions whose preferred leader is a broker.
func (m *Memory) Of(broker int32) (bytes int64) {
	for _, value := range m.partitions.Range {
		if p := value.(*PartitionMemory); p.broker() == broker {
			bytes += p.bytes.Load()
		}
	}
	return bytes
}

func (p *PartitionMemory) broker() int32 {
	if p.all.PreferredLeader == nil {
		return 0
	}
	return p.all.PreferredLeader(p.partition)
}

// Add counts more bytes, or fewer if the number is negative.
func (p *PartitionMemory) Add(bytes int64) {
	if p != nil {
		p.bytes.Add(bytes)
		p.all.total.Add(bytes)
	}
}

// Reached reports whether the partitions that have the same preferred leader as this one take at least limit bytes.
func (p *PartitionMemory) Reached(limit int64) bool {
	return p != nil && p.all.Total() >= limit && p.all.Of(p.broker()) >= limit
}
