package compaction

// Repairing must be called before the records from an offset on are replaced by another replica's, with the log reserved. The new
// progress must be durable before that too.
//
// The leader keeps counting on the progress that this replica has reported. So the log is compacted up to there again as soon as the
// reservation ends, whatever its dirty ratio is.
func (r *Replica) Repairing(from int64) { r.RepairingFromCompacted(from, from) }

// RepairingFromCompacted is Repairing for a source that is known to be compacted up to an offset. That much progress stays, which a
// log with further holes could not make again.
func (r *Replica) RepairingFromCompacted(from, cleanUpTo int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.mu.machine.Progress().CleanUpTo
	if before <= from {
		return
	}
	r.mu.machine.Repairing(max(from, cleanUpTo))
	d := r.disk()
	d.surveyed, d.idle.searchedTo, d.idle.cleanTo = false, min(d.idle.searchedTo, from), max(d.idle.cleanTo, before)
	r.saveProgressLocked()
}
