package partition

import "github.com/kbroker/kbroker/partition/epoch"

// A follower of a compacted log cannot read all epochs from the batches. Say that its log ends at 100 in epoch 3, and that the next batch
// is 200 in epoch 5. The leader knows that epoch 4 began at 120 and epoch 5 at 150, but compaction has removed those batches. Without these
// entries the follower would answer, as a later leader, that epoch 3 ends at 200. A replica with other records of epoch 3 at 120 to 199
// would then keep them.

// missedBefore returns the epochs of the source that begin in the gap before a run.
func (e *leaderEpochs) missedBefore(r *run, source []epoch.Entry) []epoch.Entry {
	return epochsInGap(&e.cache, source, offsetRange{e.log.end(), r.base}, r.epoch)
}

// epochsInGap returns the epochs of the source that begin in a gap, which a batch of some epoch follows.
func epochsInGap(known *epoch.Cache, source []epoch.Entry, gap offsetRange, batchEpoch int32) (found []epoch.Entry) {
	latest, ok := known.Latest()
	if gap.to <= gap.from || (ok && batchEpoch == latest.Epoch) {
		return nil
	}
	for _, e := range source {
		if (!ok || e.Epoch > latest.Epoch) && e.Epoch <= batchEpoch && e.Start < gap.to {
			found = append(found, epoch.Entry{Epoch: e.Epoch, Start: max(e.Start, gap.from)})
		}
	}
	return found
}

// saveAhead durably writes the epochs that the log will have after some batches, and returns the offset at which those end. Open drops
// the epochs that the log has not reached. The caller holds changing, which keeps a Flush from replacing the file.
func (e *leaderEpochs) saveAhead(batches []byte, source []epoch.Entry) (end int64, err error) {
	epochs, end := e.cache.Clone(), e.log.end()
	for h := range wholeBatches(batches) {
		latest, ok := epochs.Latest()
		if h.BaseOffset < end || (ok && h.LeaderEpoch < latest.Epoch) { // The log is going to refuse this batch.
			break
		}
		for _, missed := range epochsInGap(&epochs, source, offsetRange{end, h.BaseOffset}, h.LeaderEpoch) {
			epochs.Assign(missed.Epoch, missed.Start)
		}
		epochs.Assign(h.LeaderEpoch, h.BaseOffset)
		end = max(h.BaseOffset, h.LastOffset()) + 1
	}
	return end, e.writeFile(&epochs)
}
