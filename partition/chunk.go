package partition

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/epoch"
)

// chunk is what one read of another log has returned, while it is appended to this one. The chunk of a compacted log may cover years
// and have thousands of gaps, so whatever costs files or syncs is done once for all its runs.
type chunk struct {
	// rest has the batches that are not appended yet.
	rest []byte
	// source has the leader epochs of the other log.
	source []epoch.Entry
	// begun is set once a run is appended.
	begun bool
	// holdsChanging is set once the append has taken Partition.changing, which it keeps to its end.
	holdsChanging bool
	// epochsSavedTo is the offset up to which the epoch file was written in advance, or 0.
	epochsSavedTo int64
}

// rollTime returns the timestamp by which the age of the active segment is judged before the next run. As in Kafka, only the first
// run can roll by time, and it does so for the newest record of the whole chunk.
//
// For example, with a segment.ms of one day and an active segment from January 1, a chunk from January 1 to June 30 gets one new
// segment. The source has those records in one segment too, so they expire no later here than there.
func (c *chunk) rollTime(r *run) int64 {
	if c.begun {
		return ignoreAge
	}
	newest := max(r.maxTime, model.NoTimestamp)
	for h := range wholeBatches(c.rest[len(r.batches):]) {
		newest = max(newest, h.MaxTimestamp)
	}
	return newest
}
