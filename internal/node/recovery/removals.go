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

// untrackedRecords marks all topics, because any of them may have lost tombstones that the old image does not tell of.
// A cluster at a lower level marks them when it is upgraded.
func (s *seeder) untrackedRecords() (records []metadata.Record) {
	if !s.Old.TracksRemovals() && len(s.tierRecords()) == 0 {
		return nil
	}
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
