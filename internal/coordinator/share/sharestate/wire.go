package sharestate

import (
	"context"
	"fmt"
	"math"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
)

// The operations of a Persister are named by their API keys.
const (
	// Initialize replaces the state by StateEpoch and StartOffset.
	Initialize = kmsg.InitializeShareGroupState
	// Read returns the state, and fences leaders whose epoch is below LeaderEpoch.
	Read = kmsg.ReadShareGroupState
	// Write merges an update. Both epochs must be those of the last Read.
	Write = kmsg.WriteShareGroupState
	// Delete removes the state, if there is one.
	Delete = kmsg.DeleteShareGroupState
	// Summarize returns the state with DeliveryCompleteCount in place of the batches. It changes nothing.
	Summarize = kmsg.ReadShareGroupStateSummary
)

// Entry is one partition of a request or of its answer.
type Entry struct {
	model.PartitionID
	State
	DeliveryCompleteCount int32
	// Err wraps a *kerr.Error.
	Err error
}

// Persister keeps the state of share partitions. It is safe for concurrent use.
type Persister interface {
	// Do returns one answer for each entry, in order and within a bounded time. A change is committed if its error is nil.
	// After a retriable error it may still take effect.
	Do(ctx context.Context, op kmsg.Key, group string, entries []Entry) []Entry
}

// CompleteCount returns Complete as messages and records carry it.
func (s *State) CompleteCount() int32 { return int32(min(s.Complete(), math.MaxInt32)) }

// Pack puts entries into an empty request or response of one of the operations. These ten messages have one shape but
// forty types, so fields are matched by name. A message ignores what it has no field for.
func Pack(message any, group string, entries []Entry) {
	m := reflect.ValueOf(message).Elem()
	if id := m.FieldByName("GroupID"); id.IsValid() {
		id.SetString(group)
	}
	var topic reflect.Value
	for i, e := range entries {
		if i == 0 || e.Topic != entries[i-1].Topic {
			topic = appendZero(m.FieldByName("Topics"))
			topic.FieldByName("TopicID").Set(reflect.ValueOf([16]byte(e.Topic)))
		}
		copyFields(appendZero(topic.FieldByName("Partitions")), reflect.ValueOf(wireEntry{
			e.Partition, e.StateEpoch, e.LeaderEpoch, e.DeliveryCompleteCount, e.StartOffset, e.StateBatches, protocol.CodeOf(e.Err), protocol.MessageOf(e.Err),
		}))
	}
}

// Unpack is the inverse of Pack.
func Unpack(message any) (group string, entries []Entry) {
	m := reflect.ValueOf(message).Elem()
	if id := m.FieldByName("GroupID"); id.IsValid() {
		group = id.String()
	}
	for _, topic := range m.FieldByName("Topics").Seq2() {
		id := topic.FieldByName("TopicID").Interface().([16]byte)
		for _, p := range topic.FieldByName("Partitions").Seq2() {
			var w wireEntry
			copyFields(reflect.ValueOf(&w).Elem(), p)
			err := kerr.ErrorForCode(w.ErrorCode)
			if err != nil && w.ErrorMessage != nil {
				err = fmt.Errorf("%s: %w", *w.ErrorMessage, err)
			}
			entries = append(entries, Entry{model.PartitionID{Topic: id, Partition: w.Partition}, State{w.StateEpoch, w.LeaderEpoch, w.StartOffset, w.StateBatches}, w.DeliveryCompleteCount, err})
		}
	}
	return group, entries
}

// Refuse answers all entries with one error.
func Refuse(entries []Entry, err error) []Entry {
	out := make([]Entry, len(entries))
	for i := range entries {
		out[i] = Entry{PartitionID: entries[i].PartitionID, DeliveryCompleteCount: -1, Err: err}
	}
	return out
}

// wireEntry has the fields that a partition has in any of the messages.
type wireEntry struct {
	Partition, StateEpoch, LeaderEpoch, DeliveryCompleteCount int32
	StartOffset                                               int64
	StateBatches                                              []Batch
	ErrorCode                                                 int16
	ErrorMessage                                              *string
}

func appendZero(list reflect.Value) reflect.Value {
	list.Grow(1)
	list.SetLen(list.Len() + 1)
	return list.Index(list.Len() - 1)
}

func copyFields(to, from reflect.Value) {
	for i := range from.NumField() {
		switch src, dst := from.Field(i), to.FieldByName(from.Type().Field(i).Name); {
		case !dst.IsValid():
		case src.CanInt():
			dst.SetInt(src.Int())
		case src.Kind() == reflect.Slice:
			for k := range src.Len() {
				copyFields(appendZero(dst), src.Index(k))
			}
		default:
			dst.Set(src)
		}
	}
}
