package recovery

import (
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
)

// carryRemoval keeps the record of a removal of tombstones, which tells what groups have missed. The lost metadata may
// have released more, and the surviving logs may be shorter, so it releases nothing until a leader has written it anew.
func (s *seeder) carryRemoval(r *metadata.RemovalRecord) metadata.Record {
	if s.isReplaced(s.Old.TopicByID(r.ID.Topic).Name) {
		return nil
	}
	r.LeaderEpoch = model.NoEpoch
	return r
}

// recordCompaction raises a partition's recorded progress of compaction to that of its logs, which may be newer than the metadata
// (recovery.R7). Suppose that one broker was copied with a value at offset 0, and another later, when it had compacted up to offset 4 and
// removed that value's tombstone at offset 2. The first log would keep the value for ever if it only fetched what it lacks. Ending below
// the recorded progress, it is copied again instead.
func (s *seeder) recordCompaction(p *metadata.Partition, logs []heldLog) {
	var below int64
	for _, l := range logs {
		// A tiered log has its fetch floor for this, and the offsets of an abandoned log have been used again.
		if l.TierID.IsZero() && !p.Abandoned(l.broker) {
			below = max(below, l.CompactedBelow)
		}
	}
	integrity := p.Integrity.Value()
	// The surviving logs may be shorter or less compacted. So the readers' time begins anew, and a replaced log may matter again.
	if len(integrity.Rises)+len(integrity.Rebuilt) > 0 {
		integrity.Rises, integrity.Rebuilt = nil, nil
		p.Integrity = &integrity
		if integrity.Equal(nil) {
			p.Integrity = nil
		}
	}
	if len(p.Replicas) == 1 || below <= integrity.CompactedBelow {
		return
	}
	integrity.CompactedBelow, integrity.CompactedBy = below, nil
	for _, id := range p.Replicas {
		integrity.CompactedBy = append(integrity.CompactedBy, p.Replica(id))
	}
	p.Integrity = &integrity
}

// untrackedRecords marks all topics, because any of them may have lost tombstones that the old image does not tell of.
func (s *seeder) untrackedRecords() (records []metadata.Record) {
	for t := range s.Old.AllTopics() {
		if !s.isReplaced(t.Name) {
			records = append(records, &metadata.UntrackedRecord{TopicID: t.ID})
		}
	}
	for _, name := range lists.SortedKeys(s.adopted) {
		records = append(records, &metadata.UntrackedRecord{TopicID: s.adopted[name].TopicID})
	}
	return records
}

// carryReaderNote keeps a reader's miss. It forgets where a client began, because the surviving logs may be shorter.
func (s *seeder) carryReaderNote(r *metadata.ReaderNoteRecord) metadata.Record {
	if r.Read = (reading.Read{}); r.IsEmpty() || s.isReplaced(s.Old.TopicByID(r.Topic).Name) {
		return nil
	}
	return r
}
