package metadata

import (
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	kindErase      recordKind = 110
	kindDropErased recordKind = 111
)

// ErasureForbiddenKey is the topic config that rules out erasing records. Once it is true, it cannot be changed or removed.
const ErasureForbiddenKey = "record.erasure.forbidden"

// EraseRecord adds a request to a partition's list of erased records. A Delta lists the partition,
// although its epochs stay as they are.
type EraseRecord struct {
	ID      model.PartitionID
	Request model.UUID
	// Ranges is the result of erased.Encode. Decoded ranges would make a snapshot eight times as large in memory.
	Ranges string
}

// NewEraseRecord returns the record of a request.
func NewEraseRecord(id model.PartitionID, request erased.Request) *EraseRecord {
	return &EraseRecord{ID: id, Request: request.ID, Ranges: string(erased.Encode(request.Ranges))}
}

// DropErasedRecord replaces the lowest entries of that list by a floor.
type DropErasedRecord struct {
	ID    model.PartitionID
	Floor erased.Floor
}

// Erased returns the erased records of a partition, or nil if it never had any. The topic may be nil.
func (t *Topic) Erased(index int32) *erased.List {
	if t == nil || index < 0 || int(index) >= len(t.erased) {
		return nil
	}
	return t.erased[index]
}

// HasErased reports whether any partition has a list of erased records. The topic may be nil.
func (t *Topic) HasErased() bool { return t != nil && t.erased != nil }

// ErasedBytes returns the size of all lists of erased records, which record.erasure.max.bytes limits.
func (img *Image) ErasedBytes() int64 { return img.erasedBytes }

// RequireRecordErasure returns an error with the remedy unless the controllers can store a list of erased records.
func (img *Image) RequireRecordErasure() error {
	return img.Policy().RequireOwnControllers("erasures of records")
}

// erasureRecord changes the list of one partition.
type erasureRecord interface{ applyErasure(*Builder) error }

func newErasureRecord(k recordKind) Record {
	switch k {
	case kindErase:
		return &EraseRecord{}
	case kindDropErased:
		return &DropErasedRecord{}
	default:
		return nil
	}
}

func (*EraseRecord) kind() recordKind      { return kindErase }
func (*DropErasedRecord) kind() recordKind { return kindDropErased }

func (r *EraseRecord) code(c *coder) {
	c.uuid(&r.ID.Topic)
	c.i32(&r.ID.Partition)
	c.uuid(&r.Request)
	c.str(&r.Ranges)
}

func (r *DropErasedRecord) code(c *coder) {
	c.uuid(&r.ID.Topic)
	c.i32(&r.ID.Partition)
	c.i64(&r.Floor.Below)
	c.i32(&r.Floor.Epoch)
}

func (r *EraseRecord) applyErasure(b *Builder) error {
	ranges, err := erased.Decode([]byte(r.Ranges))
	if err != nil {
		return mismatch("erasure %s in topic %s: %v", r.Request, r.ID.Topic, err)
	}
	return b.editErased(r.ID, func(l *erased.List) *erased.List { return l.With(erased.Request{ID: r.Request, Ranges: ranges}) })
}

func (r *DropErasedRecord) applyErasure(b *Builder) error {
	return b.editErased(r.ID, func(l *erased.List) *erased.List { return l.Drop(r.Floor) })
}

func (b *Builder) editErased(id model.PartitionID, change func(*erased.List) *erased.List) error {
	e, err := b.edit(id.Topic)
	if err != nil {
		return err
	}
	t := e.topic
	if t.Partition(id.Partition) == nil {
		return mismatch("partition %s-%d does not exist", t.Name, id.Partition)
	}
	if !e.ownsErased || len(t.erased) < len(t.Partitions) {
		own := make([]*erased.List, len(t.Partitions))
		copy(own, t.erased)
		t.erased, e.ownsErased = own, true
	}
	old := t.erased[id.Partition]
	t.erased[id.Partition] = change(old)
	b.next.erasedBytes += t.erased[id.Partition].Bytes() - old.Bytes()
	e.changed = append(e.changed, id.Partition)
	return nil
}

// yieldErased puts the floor first. After an unclean election, a later request may have offsets below it.
func (t *Topic) yieldErased(yield func(Record) bool) bool {
	for i, l := range t.erased {
		id := model.PartitionID{Topic: t.ID, Partition: int32(i)}
		if l.Floor().Below > 0 && !yield(&DropErasedRecord{ID: id, Floor: l.Floor()}) {
			return false
		}
		for request := range l.Requests() {
			if !yield(NewEraseRecord(id, request)) {
				return false
			}
		}
	}
	return true
}

// sameErased relies on erased.E3.
func sameErased(a, b *erased.List) bool {
	return a.LastRequest() == b.LastRequest() && a.Floor() == b.Floor()
}
