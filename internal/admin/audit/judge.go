package audit

// span is the range of offsets that was read from a replica; end is exclusive.
type span struct{ start, end int64 }

func (s span) covers(offset int64) bool { return offset >= s.start && offset < s.end }

// agree reports whether healthy replicas can have these states of a key. Every replica whose span covers the newest record
// must have that record. The exception is a tombstone, which may be gone once no older value is left.
func agree(states []newest, read []span) bool {
	var top newest
	for _, s := range states {
		if s.next > top.next {
			top = s
		}
	}
	for i, s := range states {
		switch {
		case !read[i].covers(top.offset()): // older, or removed by retention
		case s.next == top.next && s.value != top.value:
			return false
		case s.next != top.next && (top.alive() || s.alive()):
			return false
		}
	}
	return true
}

// liveOffsets returns the offset of the value that each replica has of a key, -1 for a deleted one. Two readings in which this is
// the same have shown the same difference: whether a tombstone is still there does not matter.
func liveOffsets(states []newest) []int64 {
	offsets := make([]int64, len(states))
	for i, s := range states {
		if offsets[i] = -1; s.alive() {
			offsets[i] = s.offset()
		}
	}
	return offsets
}

// Kind classifies a difference.
type Kind string

// The kinds of differences between the replicas of a partition.
const (
	// DeletedIsAlive: a replica has missed a tombstone.
	DeletedIsAlive Kind = "deleted key is alive"
	// DroppedIsCommitted: a replica serves data of a transaction that the others no longer have. It has missed an ABORT
	// marker or a tombstone; the logs no longer show which.
	DroppedIsCommitted Kind = "aborted or deleted data is committed"
	// AbortedIsCommitted: a replica has missed an ABORT marker and taken that of a later transaction for it.
	AbortedIsCommitted Kind = "aborted data is committed"
	// CommittedIsAborted: a replica has missed a COMMIT marker and taken the ABORT of a later transaction for it.
	CommittedIsAborted Kind = "committed data is aborted"
	// ValueIsMissing: some replicas lack the newest value of a key.
	ValueIsMissing Kind = "newest value is missing"
	// RecordsDiffer: replicas have different records at the same offset.
	RecordsDiffer Kind = "different records at one offset"
	// StableOffsetIsStuck: a replica waits for a transaction that has already ended, which blocks read_committed
	// consumers.
	StableOffsetIsStuck Kind = "last stable offset is stuck"
	// LogStartsDiffer: a replica lacks the first records of the others. It is a note if a deletion may explain that.
	LogStartsDiffer Kind = "log starts differ"
	// AbortBeginsEarlier is only ever a note: a replica may have missed the COMMIT marker of data that is superseded.
	AbortBeginsEarlier Kind = "aborted transaction begins earlier"
)

// sighting is what a second reading finds out about a key on one replica.
type sighting struct {
	key []byte
	// committed is the newest record that counts, void the newest one that an aborted transaction has taken back.
	committed, void version
}

// version is a record and the transaction that it was written in.
type version struct {
	newest
	transactional bool
	producer      int64
	epoch         int16
	// end is the offset of the marker that ended the transaction on this replica, -1 when there is none any more.
	end      int64
	endEpoch int16
	// certain is set if this replica cannot be mistaken about the record's outcome: it belongs to no transaction, or no offset
	// is missing between it and its marker.
	certain bool
}

// endsAfter reports whether another replica has the same record, and ends its transaction at an earlier marker. A marker that
// is gone was the earlier one, because its replica has cleaned past it.
func (v *version) endsAfter(other *version) bool {
	return v.next > 0 && v.next == other.next && v.end > other.end
}

// endedByOwnMarker reports whether the marker belongs to the record's own transaction. With transaction version 2 a marker
// has its transaction's epoch plus one. In older versions a later marker can look the same, so this is no proof.
func (v *version) endedByOwnMarker() bool { return v.endEpoch == v.epoch+1 }

// mayBeAborted reports whether the replica may have taken a later COMMIT for the record's own marker.
func (v *version) mayBeAborted() bool { return v.transactional && !v.certain && !v.endedByOwnMarker() }

// newestValue returns the newest value that any replica serves.
func newestValue(seen []sighting) *version {
	top := &version{}
	for i := range seen {
		if v := &seen[i].committed; v.alive() && v.next > top.next {
			top = v
		}
	}
	return top
}

// kindOf classifies a difference, as far as the logs still show its cause.
func kindOf(seen []sighting) Kind {
	top := newestValue(seen)
	alive, tombstone, older := 0, false, false
	for i := range seen {
		s := &seen[i]
		switch {
		case s.committed.next == top.next && s.committed.value != top.value:
			return RecordsDiffer
		// Of two markers for one transaction the earlier is the true one. A replica that used the later has missed it.
		case s.void.next == top.next && s.void.end < top.end:
			return AbortedIsCommitted
		case s.void.next == top.next:
			return CommittedIsAborted
		case s.committed.next == top.next:
			alive++
		case s.committed.alive():
			older = true
		}
		tombstone = tombstone || s.committed.next > top.next
	}
	switch {
	case tombstone:
		return DeletedIsAlive
	case older && !top.mayBeAborted() || 2*alive > len(seen):
		return ValueIsMissing
	case top.mayBeAborted():
		return DroppedIsCommitted
	}
	return DeletedIsAlive
}
