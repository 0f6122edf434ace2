package coord

import "math"

// A replica that is put back to a snapshot of its disk forgets that it has reported progress, and may never see the tombstones and
// markers that were removed on the strength of it. So the progress is stored elsewhere before the limits rely on it (R13).

// NoRecordNeeded is the argument of Machine.SetRecorded in a cluster that cannot store the progress.
const NoRecordNeeded int64 = math.MaxInt64

// SetRecorded keeps a leader from raising its limits above the offset that the cluster has stored as the progress of all replicas.
// BecomeLeader must follow. Until the first call, no record is needed.
func (m *Machine) SetRecorded(offset int64) { m.recorded, m.needsRecord = offset, true }

// PendingRecord returns the progress that a leader's limits wait to have stored, and the followers that have reported it.
func (m *Machine) PendingRecord() (offset int64, followers []Replica, due bool) {
	to, ok := m.lowestProgress()
	if !m.leading || !ok || m.withinRecord(to) == to {
		return 0, nil, false
	}
	for i := range m.followers {
		if f := &m.followers[i]; f.heard {
			followers = append(followers, f.Replica)
		}
	}
	return max(to.TombstonesBelow, to.MarkersBelow), followers, true
}

func (m *Machine) withinRecord(l Limits) Limits {
	if m.needsRecord {
		return l.cut(m.recorded)
	}
	return l
}
