package compaction

import (
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// maxTailBatches bounds the search for a committed record. A longer tail counts as having one.
const maxTailBatches = 1000

// cleanEnd describes the end of the compacted part of a log or its tier.
type cleanEnd struct {
	// dataEnd is the offset after its last record that is no marker. It is 0 if that is unknown, or if no tombstone is left.
	cleanUpTo, dataEnd int64
}

func (r *Replica) cleanEndLocked() cleanEnd {
	if t := r.tier.Load(); t != nil {
		if c := compactionOf(t.Current()); c.DataEnd > 0 && len(c.Tombstones) > 0 {
			return cleanEnd{c.CleanUpTo, c.DataEnd}
		}
	}
	if d := r.local.Load(); d != nil && d.retained.Tombstones > 0 {
		return cleanEnd{r.mu.machine.Progress().CleanUpTo, d.retained.DataEnd()}
	}
	return cleanEnd{}
}

// dataEndLocked returns coord.Facts.DataEnd. The last clean record counts as the last one until another has been found.
func (r *Replica) dataEndLocked(stable int64) int64 {
	if e := r.cleanEndLocked(); e.dataEnd > 0 && e != r.disk().followed {
		return min(stable, e.dataEnd)
	}
	return stable
}

// findNextRecord looks for a committed record after the clean part. It may read headers, so Replica.mu must not be held.
func (r *Replica) findNextRecord() {
	r.mu.Lock()
	e, d := r.cleanEndLocked(), r.disk()
	known := e.dataEnd == 0 || e == d.followed
	r.mu.Unlock()
	if !known && mayHaveCommittedData(r.log.Partition(), e.cleanUpTo) {
		d.locked(func() { d.followed = e })
	}
}

// mayHaveCommittedData is false if only markers and aborted records lie between an offset and the last stable one.
func mayHaveCommittedData(log *partition.Partition, from int64) bool {
	stable, segs, batches, open := log.LastStableOffset(), log.Segments(), 0, map[int64]bool{}
	found := from < min(log.LocalStart(), stable)
	for i := 0; i < len(segs) && !found && max(from, segs[i].Base()) < stable; i++ {
		if i+1 < len(segs) && segs[i+1].Base() <= from {
			continue
		}
		first, ok, err := segs[i].Find(from)
		if ok && err == nil {
			err = segs[i].Headers(first.Pos, func(f segment.Found) bool {
				switch h := &f.Header; {
				case h.BaseOffset >= stable:
					return false
				case h.Count == 0:
				case h.IsControl():
					found, open[h.ProducerID] = open[h.ProducerID] && mayCommit(segs[i], f), false
				default:
					found, open[h.ProducerID] = !h.IsTransactional(), true
				}
				batches++
				found = found || batches > maxTailBatches
				return !found
			})
		}
		found = found || err != nil
	}
	return found
}

func mayCommit(s *segment.Segment, marker segment.Found) bool {
	b, err := s.ReadBatch(marker, nil)
	if err != nil {
		return true
	}
	commit, _, _, err := record.ParseEndTxnMarker(b)
	return commit || err != nil
}
