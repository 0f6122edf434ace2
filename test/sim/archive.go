package sim

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/protocol/record"
)

// archive follows what the store holds of one partition. It is checked after every write to the store.
type archive struct {
	w         *world
	tp        model.TopicPartition
	id        model.PartitionID
	compacted bool
	// manifest is the newest, and encoded is how the store has it.
	manifest *manifest.Manifest
	encoded  []byte
	// objects holds the committed records of each object that was ever live.
	objects map[manifest.ID]span
	// batches holds all that the tier of a plain topic ever had, by base offset, and records its committed records by offset.
	batches map[int64]record.Batch
	records map[int64]consumed
	// deletedBelow is the highest offset that a client has asked to delete up to. erased is set once the topic may go.
	deletedBelow int64
	erased       bool
}

// archiveOf returns nil for a partition that is not tiered.
func (w *world) archiveOf(tp model.TopicPartition) *archive {
	t := w.image.Topic(tp.Topic)
	if t == nil || !t.Tiered() {
		return nil
	}
	if i := slices.IndexFunc(w.store.archives, func(a *archive) bool { return a.tp == tp }); i >= 0 {
		return w.store.archives[i]
	}
	id := model.PartitionID{Topic: t.TierID, Partition: tp.Partition}
	a := &archive{
		w: w, tp: tp, id: id, compacted: isCompacted(w.image, tp.Topic), manifest: manifest.Absent(id),
		objects: map[manifest.ID]span{}, batches: map[int64]record.Batch{}, records: map[int64]consumed{},
	}
	w.store.archives = append(w.store.archives, a)
	return a
}

func (s *store) inspect() {
	for tp := range s.w.partitions() {
		if a := s.w.archiveOf(tp); a != nil && !a.erased {
			if err := a.inspect(); err != nil {
				s.w.fail("the tier of %s: %v", tp, err)
			}
		}
	}
}

func (a *archive) inspect() error {
	store := a.w.store.bucket
	if encoded := store.Content(manifest.Key(a.id)); !bytes.Equal(encoded, a.encoded) {
		a.encoded = encoded
		stored, err := bucket.Load(context.Background(), store, a.id, nil)
		if err == nil {
			err = a.follow(stored.Manifest)
		}
		if err != nil {
			return err
		}
	}
	for i := range a.manifest.Objects {
		if err := bucket.Exists(context.Background(), store, a.id, &a.manifest.Objects[i]); err != nil {
			return fmt.Errorf("a live object is gone: %w", err)
		}
	}
	return nil
}

// follow checks the next manifest.
func (a *archive) follow(m *manifest.Manifest) error {
	a.w.note(nil, "the tier of %s has offsets %d to %d in %d objects, generation %d, claim %+v", a.tp, m.LogStart, m.End,
		len(m.Objects), m.Generation, m.Claim)
	switch was := a.manifest; {
	case m.End < was.End || m.LogStart < was.LogStart:
		return fmt.Errorf("it goes back from offsets %d to %d to offsets %d to %d", was.LogStart, was.End, m.LogStart, m.End)
	case m.LogStart > a.deletedBelow:
		return fmt.Errorf("it begins at offset %d, but only the records below %d were deleted", m.LogStart, a.deletedBelow)
	case m.Claim.LeaderEpoch < was.Claim.LeaderEpoch:
		return fmt.Errorf("the leader of epoch %d writes after that of epoch %d", m.Claim.LeaderEpoch, was.Claim.LeaderEpoch)
	}
	a.manifest = m
	for i := range m.Objects {
		if _, known := a.objects[m.Objects[i].ID]; !known {
			if err := a.read(&m.Objects[i]); err != nil {
				return err
			}
		}
	}
	for _, l := range a.w.ledgers {
		if l.tp == a.tp {
			l.observeBackup(a.content())
		}
	}
	return nil
}

// read takes in an object that has become live.
func (a *archive) read(o *manifest.Object) error {
	footer, _, err := bucket.ReadTail(context.Background(), a.w.store.bucket, a.id, o)
	if err != nil {
		return err
	}
	var aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
	for _, t := range footer.Aborted {
		aborted = append(aborted, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
	}
	got, data := span{from: o.Base, to: o.Base}, a.w.store.bucket.Content(o.Key(a.id))[:o.DataBytes]
	err = got.add(data, aborted)
	if a.objects[o.ID] = got; err != nil || a.compacted {
		return err
	}
	for b := range record.Split(data) {
		if was := a.batches[b.BaseOffset()]; was != nil && !bytes.Equal(was, b) {
			return fmt.Errorf("object %s has %s where %s was before", o.ID, describe(b), describe(was))
		}
		a.batches[b.BaseOffset()] = b
	}
	for _, r := range got.records {
		a.records[r.offset] = r
		if s := a.w.streams[a.tp]; s != nil && !a.w.scenario.lossy {
			s.promise(r, "uploaded")
		}
	}
	return nil
}

// content returns the committed records that a restore would bring back.
func (a *archive) content() span {
	s := span{from: a.start(), to: a.manifest.End}
	for i := range a.manifest.Objects {
		s.records = append(s.records, a.objects[a.manifest.Objects[i].ID].records...)
	}
	s.records = slices.DeleteFunc(s.records, func(r consumed) bool { return r.offset < s.from })
	return s
}

// start returns the offset from which the partition must keep its records. a may be nil.
func (a *archive) start() int64 {
	if a == nil {
		return 0
	}
	return a.deletedBelow
}

// has reports whether the tier was ever given a record. a may be nil.
func (a *archive) has(r consumed) bool { return a != nil && a.records[r.offset] == r }

// complete returns the log of a replica whose disk begins at localStart: what the tier has below that, and then the disk. It
// leaves out the batches that were deleted.
func (a *archive) complete(localStart int64, disk []byte) (log []byte) {
	for offset := range localStart {
		log = append(log, a.batches[offset]...)
	}
	log = append(log, disk...)
	for b, err := range record.Split(log) {
		if err != nil || b.NextOffset() > a.deletedBelow {
			break
		}
		log = log[len(b):]
	}
	return log
}

// leftover names an object that is not live, or returns "".
func (a *archive) leftover() string {
	for _, key := range a.w.store.bucket.Keys(manifest.Prefix(a.id)) {
		id, _ := manifest.ParseID(path.Base(key))
		_, live := a.manifest.Find(id)
		if needed := live || key == manifest.StartKey(a.id) || a.mayBeOnlyCopy(id); key != manifest.Key(a.id) && (!needed || a.erased) {
			return fmt.Sprintf("the store still has %s of %s, which is not live", path.Base(key), a.tp)
		}
	}
	return ""
}

// mayBeOnlyCopy reports whether an object has records that the partition has lost, or of which no leader can tell that any more.
// This store damages nothing, so an unreadable footer is no reason.
func (a *archive) mayBeOnlyCopy(id manifest.ID) bool {
	content, m := a.w.store.bucket.Content(id.Key(a.id)), a.manifest
	o, f, err := object.Identify(a.id, id, int64(len(content)), content)
	if err != nil {
		return false
	}
	var lastData record.Batch
	for b, err := range record.Split(content[:o.DataBytes]) {
		if err != nil || b.NextOffset() <= m.LogStart {
			continue
		}
		if a.w.scenario.lossy && b.LeaderEpoch() != m.EpochAt(b.LastOffset()) && !bytes.Equal(b, a.batches[b.BaseOffset()]) {
			return true
		}
		if !b.IsControl() && b.Count() > 0 {
			lastData = b
		}
	}
	// Once compaction has removed its last records, an earlier leader's upload looks like one from before a restore.
	upload := id.Claim < m.Claim.Number && (f.Lineage == nil || f.Lineage.End < o.End) &&
		!slices.ContainsFunc(m.From(o.End-1), func(live manifest.Object) bool { return live.Claim == id.Claim })
	return a.compacted && upload && lastData != nil && lastData.BaseOffset() < m.Compaction.CleanUpTo &&
		!slices.ContainsFunc(a.content().records, func(r consumed) bool { return r.offset >= lastData.BaseOffset() && r.offset < o.End })
}
