package coord

import "math"

// A disk that is restored from a snapshot looks sound and has the right incarnation, but it has forgotten what it has reported.
//
// Say that the snapshot of broker 3 ends at offset 120 and has k=old at 40. Since then all replicas have compacted up to 200, and have
// removed the tombstone at 150. After the restore, broker 3 fetches from 120 on and keeps k=old for ever.
//
// So the leader has the progress of all replicas recorded in the metadata, and only then raises the limits (R13). The metadata then show
// that a replica whose log ends at 120 has once reported 200. Its broker and its leader both check that before it serves or fetches
// (internal/broker/replica/outdated.go). It then gets a new incarnation, and copies the log again. If the restored log does reach 200, it has all
// those tombstones, and only has to compact again.

// NoRecordNeeded is the argument of Machine.SetRecorded in a cluster that cannot record the progress.
const NoRecordNeeded int64 = math.MaxInt64

// recordedProgress is the offset that the metadata have as the progress of all replicas. Its zero value does not bound the limits.
type recordedProgress struct {
	required bool
	offset   int64
}

func (r recordedProgress) bound(l Limits) Limits {
	if r.required {
		return l.cut(r.offset)
	}
	return l
}

// SetRecorded keeps a leader from raising its limits above the offset that the metadata have as the progress of all replicas. A call of
// BecomeLeader must follow, which raises them that far. Until the first call, no record is needed.
func (m *Machine) SetRecorded(offset int64) {
	m.recorded = recordedProgress{required: true, offset: offset}
}

// PendingRecord returns the progress that a leader's limits wait to have recorded, and the followers that have reported it.
func (m *Machine) PendingRecord() (offset int64, followers []Replica, due bool) {
	lowest, known := m.lowestProgress()
	if !m.leading || !known || m.recorded.bound(lowest) == lowest {
		return 0, nil, false
	}
	for i := range m.followers {
		if f := &m.followers[i]; f.heard {
			followers = append(followers, f.Replica)
		}
	}
	return max(lowest.TombstonesBelow, lowest.MarkersBelow), followers, true
}
