package coordinator

import "time"

// Stats is a snapshot of a runtime for telemetry.
type Stats struct {
	// Loading, Active and Failed count the partitions that this broker leads by what they are doing. Operations on a
	// failed one are refused until another attempt to load it succeeds. It counts as failed during those attempts.
	Loading, Active, Failed int
	// Failures describes the failed partitions, in order.
	Failures []LoadFailure
	// Queued are operations that wait for their turn, in the fullest partition and in all; QueueLimit bounds a partition.
	Queued, FullestQueue, QueueLimit int
	// Uncommitted are operations that wait for the high watermark; UncommittedLimit bounds a partition.
	Uncommitted, UncommittedLimit int
	// LongestLoad is the longest of the last loads of each partition; LoadedRecords and LoadedBytes are their sums.
	LongestLoad                time.Duration
	LoadedRecords, LoadedBytes int64
}

// Complete reports whether all partitions are loaded, so that counts of their state miss nothing.
func (s Stats) Complete() bool { return s.Loading+s.Failed == 0 }

// Stats returns a snapshot. It does not wait for any operation.
func (rt *engine) Stats() Stats {
	s := Stats{QueueLimit: maxQueued, UncommittedLimit: maxUncommitted}
	for _, partition := range rt.expected() {
		switch p := rt.part(partition); {
		case p == nil:
			s.Loading++
		case p.status() == statusActive:
			s.Active++
		default:
			if failure := p.failure.Load(); failure != nil {
				s.Failed, s.Failures = s.Failed+1, append(s.Failures, *failure)
			} else {
				s.Loading++
			}
		}
	}
	for _, p := range rt.all() {
		p.mu.Lock()
		n := len(p.mu.ops)
		p.mu.Unlock()
		s.Queued += n
		s.FullestQueue = max(s.FullestQueue, n)
		s.Uncommitted += int(p.uncommitted.Load())
		if l := p.lastLoad.Load(); l != nil {
			s.LongestLoad = max(s.LongestLoad, l.Took)
			s.LoadedRecords += l.Records
			s.LoadedBytes += l.Bytes
		}
	}
	return s
}
