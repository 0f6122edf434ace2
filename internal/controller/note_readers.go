package controller

import (
	"cmp"
	"math"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// noteReaders answers NoteReaders (private). It skips the notes about partitions that are gone.
func (v *view) noteReaders(req *private.NoteReadersRequest) decision {
	resp := &private.NoteReadersResponse{}
	groups, clients := newNoteTable(v, false), newNoteTable(v, true)
	for i, n := range req.Notes {
		if n.Stop.AtMs == 0 { // No record could store it.
			n.Stop = reading.Stop{}
		}
		table := groups
		if n.IsClient() {
			table = clients
		}
		if t := v.img.TopicByID(n.Topic); t != nil && t.Partition(n.Partition) != nil && !table.merge(n) {
			resp.Dropped = append(resp.Dropped, int32(i))
		}
	}
	groups.trim()
	clients.trim()
	return decision{response: resp, records: append(groups.records, clients.records...)}
}

// noteTable is the image's notes about either groups or clients, with the changes of one request.
type noteTable struct {
	ofClients bool
	img       *metadata.Image
	nowMs     int64
	total     int
	written   map[reading.Key]reading.Note
	records   []metadata.Record
	// partitions and cluster are filled when they are first needed.
	partitions map[model.PartitionID]*noteRoom
	cluster    *noteRoom
}

func newNoteTable(v *view, ofClients bool) *noteTable {
	total := v.img.ClientNoteCount()
	if !ofClients {
		total = v.img.ReaderNoteCount() - total
	}
	return &noteTable{ofClients: ofClients, img: v.img, nowMs: v.now.UnixMilli(), total: total,
		written: map[reading.Key]reading.Note{}, partitions: map[model.PartitionID]*noteRoom{}}
}

// trim makes room for many requests after a survey of all notes, because that is slow.
func (t *noteTable) trim() {
	for more := t.cluster != nil; more && t.total > reading.MaxNotes-reading.MaxNotes/50; {
		more = t.evict(t.cluster, reading.Note{})
	}
}

// noteRoom counts the notes under one limit, and lists those that may make room, the least valuable first.
type noteRoom struct {
	count int
	spare []reading.Note
}

// merge reports false if there is no room for the note.
func (t *noteTable) merge(n reading.Note) bool {
	old, ok := t.written[n.Key]
	if !ok {
		old = t.img.ReaderNote(n.Key)
	}
	if n = old.Merge(n); n == old {
		return true
	}
	if old.IsEmpty() {
		room := t.roomOf(n.PartitionID)
		if room.count >= reading.MaxNotesOfPartition && !t.evict(room, n) {
			return false
		}
		if t.total >= reading.MaxNotes && !t.evict(t.roomOfCluster(), n) {
			return false
		}
		room.count, t.total = room.count+1, t.total+1
	}
	t.write(n)
	return true
}

func (t *noteTable) write(n reading.Note) {
	t.written[n.Key], t.records = n, append(t.records, &metadata.ReaderNoteRecord{Note: n})
}

// evict removes a note that is worth no more than a new one. A note that must stay is worth more than any spare one.
func (t *noteTable) evict(room *noteRoom, next reading.Note) bool {
	for len(room.spare) > 0 && (next.MustStay(t.nowMs) || t.worth(room.spare[0]) <= t.worth(next)) {
		k := room.spare[0].Key
		room.spare = room.spare[1:]
		if _, changed := t.written[k]; !changed {
			t.roomOf(k.PartitionID).count--
			t.total--
			t.write(reading.Note{Key: k})
			return true
		}
	}
	return false
}

// worth puts a group's acknowledgement above the miss of a group whose offset has expired. Without the acknowledgement, a group that
// still exists could be reported again.
func (t *noteTable) worth(n reading.Note) int {
	if n.IsClient() || n.Miss.Grade == reading.Dormant || n.IsObsolete(t.nowMs) {
		return 0
	}
	return 1
}

func (t *noteTable) roomOf(id model.PartitionID) *noteRoom {
	if t.partitions[id] == nil {
		t.partitions[id] = t.survey(reading.Key{PartitionID: id}, func(n reading.Note) bool { return n.PartitionID == id })
	}
	return t.partitions[id]
}

func (t *noteTable) roomOfCluster() *noteRoom {
	if t.cluster == nil {
		t.cluster = t.survey(reading.Key{}, func(reading.Note) bool { return true })
	}
	return t.cluster
}

func (t *noteTable) survey(first reading.Key, inside func(reading.Note) bool) *noteRoom {
	room := &noteRoom{}
	for n := range t.img.ReaderNotesFrom(first) {
		if !inside(n) {
			break
		}
		if n.IsClient() != t.ofClients {
			continue
		}
		room.count++
		if !n.MustStay(t.nowMs) {
			room.spare = append(room.spare, n)
		}
	}
	lists.SortFunc(room.spare, func(a, b reading.Note) int {
		return cmp.Or(cmp.Compare(t.worth(a), t.worth(b)), cmp.Compare(evictionOrder(a), evictionOrder(b)))
	})
	return room
}

// evictionOrder puts older notes first, and mere notices before all others. A web UI causes a notice for each page that it shows, and
// those must not push out what is known about the clients that keep a copy.
func evictionOrder(n reading.Note) int64 {
	if n.IsBrowsing() {
		return math.MinInt64 + n.ChangedMs()
	}
	return n.SeenMs()
}
