package sharestate

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
)

// MaxOffset bounds the offsets in a state, so that arithmetic on them cannot overflow.
const MaxOffset = 1 << 62

// Key names a share partition.
type Key struct {
	Group string
	model.PartitionID
}

// String returns the key as FindCoordinator takes it. Its hash selects the share coordinator.
func (k Key) String() string {
	return k.Group + ":" + k.Topic.String() + ":" + strconv.Itoa(int(k.Partition))
}

// ParseKey is the inverse of String. A group id may contain colons. The error wraps INVALID_REQUEST.
func ParseKey(text string) (Key, error) {
	if last := strings.LastIndexByte(text, ':'); last > 0 {
		first := strings.LastIndexByte(text[:last], ':')
		topic, topicErr := model.ParseUUID(text[first+1 : last])
		if index, err := strconv.ParseInt(text[last+1:], 10, 32); first > 0 && err == nil && topicErr == nil {
			return Key{text[:first], model.PartitionID{Topic: topic, Partition: int32(index)}}, nil
		}
	}
	return Key{}, fmt.Errorf("the key of a share partition has the form group:topicId:partition: %w", kerr.InvalidRequest)
}

// DeliveryState is the state of a record, with Kafka's numbers.
type DeliveryState int8

// The states of a record.
const (
	Available DeliveryState = iota
	// Acquired exists only in the leader's memory.
	Acquired
	Acknowledged
	// Archiving means that the record is on its way to the dead letter topic.
	Archiving
	Archived
)

// IsFinal reports whether nothing more happens to the record.
func (s DeliveryState) IsFinal() bool { return s == Acknowledged || s == Archived }

// Batch is a range of offsets, both ends included, that have one state.
type Batch struct {
	FirstOffset, LastOffset int64
	DeliveryState           DeliveryState
	DeliveryCount           int16
}

// Len returns the number of offsets.
func (b Batch) Len() int64 { return b.LastOffset - b.FirstOffset + 1 }

// Precedes reports whether next continues b with the same state and count.
func (b Batch) Precedes(next Batch) bool {
	return b.LastOffset+1 == next.FirstOffset && b.DeliveryState == next.DeliveryState && b.DeliveryCount == next.DeliveryCount
}

// progress orders the states through which a record can go.
func (b Batch) progress() int {
	return [...]int{Archiving: 1, Acknowledged: 2, Archived: 3}[b.DeliveryState]<<16 | int(b.DeliveryCount)
}

// State is the stored state of a share partition, or an update of it. Its list of batches is replaced, never modified.
type State struct {
	// StateEpoch is the group epoch in which the state was initialized.
	StateEpoch int32
	// LeaderEpoch is that of the newest leader that has read the state, or -1.
	LeaderEpoch int32
	// All records below StartOffset are finished. It is -1 until a leader has applied share.auto.offset.reset.
	StartOffset int64
	// An offset that StateBatches lacks has not been delivered.
	StateBatches []Batch
}

// Validate checks a state from a request or a log. The error wraps INVALID_REQUEST.
func (s *State) Validate() error {
	if s.StartOffset > MaxOffset {
		return fmt.Errorf("the start offset %d is too large: %w", s.StartOffset, kerr.InvalidRequest)
	}
	for _, b := range s.StateBatches {
		if b.FirstOffset < 0 || b.LastOffset < b.FirstOffset || b.LastOffset > MaxOffset || b.DeliveryCount < 0 || uint8(b.DeliveryState) > uint8(Archived) {
			return fmt.Errorf("the state batch %+v is invalid: %w", b, kerr.InvalidRequest)
		}
	}
	return nil
}

// Complete returns how many offsets above the start offset are finished, or -1 without a start offset.
func (s *State) Complete() (n int64) {
	if s.StartOffset < 0 {
		return -1
	}
	for _, b := range s.StateBatches {
		if b.DeliveryState.IsFinal() {
			n += b.Len()
		}
	}
	return n
}

// Merge applies a valid update (sharestate.H1, sharestate.H2).
func (s *State) Merge(update State) {
	s.LeaderEpoch, s.StartOffset = max(s.LeaderEpoch, update.LeaderEpoch), max(s.StartOffset, update.StartOffset)
	s.StateBatches = overlay(s.StateBatches, normalize(update.StateBatches), s.StartOffset)
}

// normalize makes batches ordered and disjoint, by merge sort.
func normalize(batches []Batch) []Batch {
	for i := 1; i < len(batches); i++ {
		if half := len(batches) / 2; batches[i].FirstOffset <= batches[i-1].LastOffset {
			return overlay(normalize(batches[:half]), normalize(batches[half:]), 0)
		}
	}
	return batches
}

// overlay joins two normalized lists from an offset on. Where they overlap, the greater progress wins.
func overlay(a, b []Batch, from int64) (out []Batch) {
	first := func(list *[]Batch) Batch {
		for ; len(*list) > 0; *list = (*list)[1:] {
			if head := (*list)[0]; head.LastOffset >= from {
				head.FirstOffset = max(head.FirstOffset, from)
				return head
			}
		}
		return Batch{FirstOffset: math.MaxInt64}
	}
	for x, y := first(&a), first(&b); len(a)+len(b) > 0; x, y = first(&a), first(&b) {
		if y.FirstOffset < x.FirstOffset || y.FirstOffset == x.FirstOffset && y.progress() > x.progress() {
			x, y = y, x
		}
		if y.FirstOffset > x.FirstOffset {
			y.LastOffset = y.FirstOffset - 1
		}
		x.LastOffset = min(x.LastOffset, y.LastOffset)
		out, from = Append(out, x), x.LastOffset+1
	}
	return out
}

// Append adds a batch to an ordered list. It extends the last one if it can.
func Append(list []Batch, b Batch) []Batch {
	if last := len(list) - 1; last >= 0 && list[last].Precedes(b) {
		list[last].LastOffset = b.LastOffset
		return list
	}
	return append(list, b)
}
