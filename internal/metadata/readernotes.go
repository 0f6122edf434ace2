package metadata

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
)

const (
	kindReaderNote recordKind = 57
	// kindReaderNoteWithStop is kindReaderNote with Note.Stop.
	kindReaderNoteWithStop recordKind = 91
)

// The topic configs about readers that have missed tombstones. Brokers use the same names.
const (
	ResetClientsKey   = "compaction.coordination.reset.clients"
	IgnoredReadersKey = "compaction.coordination.ignored.readers"
)

// ReaderNoteRecord replaces the note about one reader of a partition. An empty note removes it.
type ReaderNoteRecord struct{ reading.Note }

func (r *ReaderNoteRecord) kind() recordKind {
	if r.Stop.AtMs != 0 {
		return kindReaderNoteWithStop
	}
	return kindReaderNote
}

func (r *ReaderNoteRecord) code(c *coder) {
	c.uuid(&r.Topic)
	c.i32(&r.Partition)
	c.str(&r.Name)
	c.str(&r.Host)
	c.i64(&r.Read.Floor)
	c.i64(&r.Read.BeganMs)
	c.u8((*uint8)(&r.Read.Stage))
	c.boolean(&r.Read.Finished)
	c.u8((*uint8)(&r.Miss.Grade))
	c.i64(&r.Miss.Offset)
	c.i64(&r.Miss.AtMs)
	c.i64(&r.AcknowledgedMs)
	if r.Stop.AtMs != 0 {
		c.i64(&r.Stop.From)
		c.i64(&r.Stop.To)
		c.i64(&r.Stop.End)
		if c.i64(&r.Stop.AtMs); r.Stop.AtMs == 0 {
			c.fail("the end of a read has no time")
		}
	}
}

// newRemovalRecord is newRecord for the records about tombstones and their readers. A time other than 0 makes code read the
// fields that a later kind has added.
func newRemovalRecord(k recordKind) Record {
	switch k {
	case kindRemoval:
		return &RemovalRecord{}
	case kindLaterRemoval:
		return &RemovalRecord{Removal: Removal{PreviousMs: -1}}
	case kindRequestedRemoval:
		return &RemovalRecord{Removal: Removal{RemoveBelow: -1}}
	case kindReaderNote:
		return &ReaderNoteRecord{}
	case kindReaderNoteWithStop:
		return &ReaderNoteRecord{reading.Note{Stop: reading.Stop{AtMs: -1}}}
	case kindEndedHolds:
		return &endedHoldsRecord{}
	default:
		return nil
	}
}

// ReaderNote returns the note about a reader, which is empty if there is none.
func (img *Image) ReaderNote(k reading.Key) reading.Note {
	if n, ok := mapGet(img.readerNotes, k); ok {
		return *n
	}
	return reading.Note{Key: k}
}

// ReaderNoteCount returns the number of notes in all partitions.
func (img *Image) ReaderNoteCount() int { return mapLen(img.readerNotes) }

// ClientNoteCount returns how many of the notes are about clients. The others are about groups.
func (img *Image) ClientNoteCount() int { return img.clientNotes }

// ReaderNotesFrom iterates over the notes in the order of their keys, beginning at one.
func (img *Image) ReaderNotesFrom(first reading.Key) func(yield func(reading.Note) bool) {
	return func(yield func(reading.Note) bool) {
		for _, n := range mapFrom(img.readerNotes, &first) {
			if !yield(*n) {
				return
			}
		}
	}
}

// ReaderNotes iterates over all notes in the order of their keys.
func (img *Image) ReaderNotes(yield func(reading.Note) bool) {
	img.ReaderNotesFrom(reading.Key{})(yield)
}

func (r *ReaderNoteRecord) applyTombstones(b *Builder) error {
	if t := b.next.TopicByID(r.Topic); t == nil || t.Partition(r.Partition) == nil {
		return mismatch("note about a reader of unknown partition %d of topic %s", r.Partition, r.Topic)
	}
	r.store(b)
	return nil
}

func (r *ReaderNoteRecord) store(b *Builder) {
	before := b.next.ReaderNoteCount()
	if r.IsEmpty() {
		b.next.readerNotes = mapRemove(b.next.readerNotes, b.token, r.Key)
	} else {
		b.next.readerNotes = mapPut(b.next.readerNotes, b.token, r.Key, &r.Note)
		b.readerNotes = append(b.readerNotes, r.Key)
	}
	if r.IsClient() {
		b.next.clientNotes += b.next.ReaderNoteCount() - before
	}
}

// dropReaderNotes forgets the readers of a deleted topic.
func (b *Builder) dropReaderNotes(topic model.UUID) {
	var keys []reading.Key
	for n := range b.next.ReaderNotesFrom(reading.Key{PartitionID: model.PartitionID{Topic: topic}}) {
		if n.Topic != topic {
			break
		}
		keys = append(keys, n.Key)
	}
	for _, k := range keys {
		(&ReaderNoteRecord{reading.Note{Key: k}}).store(b)
	}
}

func (img *Image) yieldReaderNotes(yield func(Record) bool) bool {
	for n := range img.ReaderNotes {
		if !yield(&ReaderNoteRecord{n}) {
			return false
		}
	}
	return true
}

// changedReaderNotes lists the notes that are new or different in the second image.
func changedReaderNotes(from, to *Image) (keys []reading.Key) {
	for n := range to.ReaderNotes {
		if from.ReaderNote(n.Key) != n {
			keys = append(keys, n.Key)
		}
	}
	return keys
}
