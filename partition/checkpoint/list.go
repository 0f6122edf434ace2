package checkpoint

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Offsets maps partitions to the numbers of a checkpoint file. A broker keeps all its checkpoints in memory, so an entry
// takes only 16 bytes. As with a map, nil reads as empty but cannot be written, and a writer needs exclusive access.
type Offsets map[string][]entry

// entry is an element of a topic's list, which is sorted by partition.
type entry struct {
	offset    int64
	partition int32
}

func find(list []entry, partition int32) (int, bool) {
	if n := len(list); n == 0 || list[n-1].partition < partition { // most are added in order
		return n, false
	}
	return slices.BinarySearchFunc(list, partition, func(e entry, p int32) int { return cmp.Compare(e.partition, p) })
}

// Builder fills Offsets from one block of memory. A broker builds them anew for every checkpoint.
type Builder struct {
	offsets Offsets
	topic   string
	run     []entry // of topic, not in offsets yet
}

// NewBuilder returns a Builder with room for so many topics and partitions. More only take longer.
func NewBuilder(topics, partitions int) *Builder {
	return &Builder{offsets: make(Offsets, topics), run: make([]entry, 0, partitions)}
}

// Set is Offsets.Set. It is fastest if the partitions of a topic come together and in order.
func (b *Builder) Set(tp model.TopicPartition, offset int64) {
	if n := len(b.run); n > 0 && (tp.Topic != b.topic || tp.Partition <= b.run[n-1].partition) {
		b.endRun()
	}
	b.topic, b.run = tp.Topic, append(b.run, entry{offset, tp.Partition})
}

func (b *Builder) endRun() {
	if b.offsets[b.topic] == nil {
		b.offsets[b.topic] = slices.Clip(b.run) // a later Set must not write into the next topic's list
	} else {
		for _, e := range b.run {
			b.offsets.Set(model.TopicPartition{Topic: b.topic, Partition: e.partition}, e.offset)
		}
	}
	b.run = b.run[len(b.run):]
}

// Offsets returns what was set.
func (b *Builder) Offsets() Offsets {
	if len(b.run) > 0 {
		b.endRun()
	}
	return b.offsets
}

// Get returns the offset of a partition; ok is false when there is none.
func (o Offsets) Get(tp model.TopicPartition) (offset int64, ok bool) {
	list := o[tp.Topic]
	i, ok := find(list, tp.Partition)
	if !ok {
		return 0, false
	}
	return list[i].offset, true
}

// Set adds a partition or changes its offset.
func (o Offsets) Set(tp model.TopicPartition, offset int64) {
	list := o[tp.Topic]
	i, ok := find(list, tp.Partition)
	if ok {
		list[i].offset = offset
		return
	}
	o[tp.Topic] = slices.Insert(list, i, entry{offset, tp.Partition})
}

// Delete removes a partition, if it is listed.
func (o Offsets) Delete(tp model.TopicPartition) {
	switch i, ok := find(o[tp.Topic], tp.Partition); {
	case ok && len(o[tp.Topic]) == 1:
		delete(o, tp.Topic)
	case ok:
		o[tp.Topic] = slices.Delete(o[tp.Topic], i, i+1)
	}
}

// Len returns the number of partitions.
func (o Offsets) Len() (n int) {
	for _, list := range o {
		n += len(list)
	}
	return n
}

// All iterates over the partitions in their order.
func (o Offsets) All() iter.Seq2[model.TopicPartition, int64] {
	topics := slices.AppendSeq(make([]string, 0, len(o)), maps.Keys(o))
	slices.Sort(topics)
	return o.of(slices.Values(topics))
}

func (o Offsets) of(topics iter.Seq[string]) iter.Seq2[model.TopicPartition, int64] {
	return func(yield func(model.TopicPartition, int64) bool) {
		for topic := range topics {
			for _, e := range o[topic] {
				if !yield(model.TopicPartition{Topic: topic, Partition: e.partition}, e.offset) {
					return
				}
			}
		}
	}
}

// Equal reports whether both hold the same entries.
func (o Offsets) Equal(p Offsets) bool { return maps.EqualFunc(o, p, slices.Equal[[]entry]) }

// Clone returns a copy that can be changed, also of nil.
func (o Offsets) Clone() Offsets {
	c := make(Offsets, len(o))
	for topic, list := range o {
		c[topic] = slices.Clone(list)
	}
	return c
}
