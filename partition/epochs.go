package partition

import (
	"bytes"
	"math"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
)

const epochFile = "leader-epoch-checkpoint"

// leaderEpochs owns the offsets at which the leader epochs begin, and their file. A follower compares them with the leader's to find where
// the two logs diverge. So with a wrong one it keeps records that the leader lacks, or truncates committed ones. All methods need mu.
//
// The file has to cover only the records below the recovery point (partition.P7). Say that epoch 5 begins at offset 150, and that the log
// is synced below 100. After a crash, the scan from 100 finds epoch 5 in the header of batch 150. So an election writes no file, and an
// epoch without records may be lost. The file is saved when the records can no longer stand in for it:
//
//   - before the recovery point passes them, because the next scan would skip them;
//   - before compaction or a drop to the tier may remove the first batch of an epoch;
//   - before a follower writes a gap in which an epoch begins (epochs_copy.go);
//   - after a truncation, which the file must not outlive;
//   - before a follower writes a batch that an epoch without records in the file would claim (saveWithoutUnreached).
type leaderEpochs struct {
	log   *localLog
	holes *holeTracker
	cache epoch.Cache
	// unsaved is set while the file is out of date.
	unsaved bool
	// doubtEnd is the offset below which the epochs have not been compared with the batches yet. A batch with another epoch is no
	// damage there, because the file may be the one that is wrong.
	doubtEnd int64
	// unreached is the highest epoch that the file may have although the log has no records of it, or model.NoEpoch.
	unreached int32
}

func (e *leaderEpochs) init(log *localLog, holes *holeTracker) {
	e.log, e.holes, e.doubtEnd, e.unreached = log, holes, math.MaxInt64, model.NoEpoch
}

func (e *leaderEpochs) latest() (epoch.Entry, bool) { return e.cache.Latest() }
func (e *leaderEpochs) at(offset int64) int32       { return e.cache.At(offset) }
func (e *leaderEpochs) endOf(asked int32) (found int32, end int64) {
	return e.cache.EndOf(asked, e.log.end())
}

// below returns the epochs that begin below an offset.
func (e *leaderEpochs) below(end int64) (list []epoch.Entry) {
	for _, entry := range e.cache.Entries() {
		if entry.Start < end {
			list = append(list, entry)
		}
	}
	return list
}

// begin records the start of an epoch in memory only. Thousands of partitions can change leaders at once, most of them idle, and two
// syncs for each would dominate the failover.
func (e *leaderEpochs) begin(leaderEpoch int32, start int64) {
	if e.cache.Assign(leaderEpoch, start) {
		e.unsaved = true
	}
}

// beginIfNewer is begin for a batch, which usually belongs to an epoch that is known.
func (e *leaderEpochs) beginIfNewer(leaderEpoch int32, base int64) {
	if latest, ok := e.cache.Latest(); !ok || leaderEpoch > latest.Epoch {
		e.begin(leaderEpoch, base)
	}
}

// toStamp returns the epoch for a leader's batch. A batch of epoch 4 after the start of epoch 5 would look like damage, so it gets 5.
func (e *leaderEpochs) toStamp(leaderEpoch int32) int32 {
	if latest, ok := e.cache.Latest(); ok {
		return max(leaderEpoch, latest.Epoch)
	}
	return leaderEpoch
}

// cutFrom forgets the epochs that begin at or after an offset, and reports whether there were any.
func (e *leaderEpochs) cutFrom(end int64) bool {
	cut := e.cache.TruncateFromEnd(end)
	e.unsaved = e.unsaved || cut
	return cut
}

// cutDurablyFrom is cutFrom for a truncation. Say that the log is cut at 120, and that epoch 5 began at 150. New records of epoch 4 may
// pass 150 and be synced, and after a crash the old file would count them to epoch 5.
func (e *leaderEpochs) cutDurablyFrom(end int64) error {
	if !e.cutFrom(end) {
		return nil
	}
	return e.save()
}

// fileMayClaim reports whether the file may count the batches of a run, or the gap before them, to an epoch without records.
func (e *leaderEpochs) fileMayClaim(r *run) bool {
	return e.unreached != model.NoEpoch && (r.epoch <= e.unreached || r.base > e.log.end())
}

// distrustFile is for a file that may have any epochs beyond the log end.
func (e *leaderEpochs) distrustFile() { e.unreached = math.MaxInt32 }

// saveWithoutUnreached is for a batch that the file may claim. Say that this replica led in epoch 5 from offset 150, wrote nothing and
// stopped. It then copies batch 150 of epoch 4 from the next leader. After a crash, the old file would count that batch to epoch 5, and the
// replica would truncate it as diverged. Open does not save the file itself, because every idle partition has such an epoch.
func (e *leaderEpochs) saveWithoutUnreached() error {
	err := e.save()
	if err == nil {
		e.unreached = model.NoEpoch
	}
	return err
}

// cutBelow forgets the epochs of deleted records. The file can wait, because Open does the same again.
func (e *leaderEpochs) cutBelow(start int64) {
	if e.cache.TruncateFromStart(start) {
		e.unsaved = true
	}
}

// splice takes the epochs of batches that a repair or a download has brought. Those batches end at an offset.
func (e *leaderEpochs) splice(part epoch.Cache, end int64) {
	e.cache.Splice(part, end)
	e.unsaved = true
}

// resetDurably is for a log that starts over at end, and whose records from logStart up to there are in the tier.
func (e *leaderEpochs) resetDurably(entries []epoch.Entry, logStart, end int64) error {
	e.cache.Clear()
	for _, entry := range entries {
		e.cache.Assign(entry.Epoch, entry.Start)
	}
	e.cache.TruncateFromEnd(end)
	e.cache.TruncateFromStart(logStart)
	return e.save()
}

// save durably writes the file while appends wait. The caller holds changing, as every writer of that file does.
func (e *leaderEpochs) save() error {
	err := e.writeFile(&e.cache)
	e.unsaved = err != nil
	return err
}

func (e *leaderEpochs) writeFile(epochs *epoch.Cache) error {
	if err := vfs.ReplaceFile(e.log.fs(), e.log.path(epochFile), epochs.AppendText(nil)); err != nil {
		return err
	}
	return e.log.syncFolder()
}

// The remaining methods are for callers that write the file themselves: without mu, or with syncs that they share.

func (e *leaderEpochs) isUnsaved() bool { return e.unsaved }
func (e *leaderEpochs) markUnsaved()    { e.unsaved = true }

// unsavedText returns what the file should hold, or nil if it does.
func (e *leaderEpochs) unsavedText() []byte {
	if !e.unsaved {
		return nil
	}
	return e.cache.AppendText(nil)
}

// takeUnsaved counts the text as saved at once, so that an epoch which begins during the write is still unsaved afterwards. If the write
// fails, the caller must call markUnsaved.
func (e *leaderEpochs) takeUnsaved() []byte {
	text := e.unsavedText()
	e.unsaved = false
	return text
}

// isCurrent reports whether no epoch has begun or gone since unsavedText.
func (e *leaderEpochs) isCurrent(text []byte) bool {
	return text != nil && bytes.Equal(text, e.cache.AppendText(nil))
}

// noteSaved says that the file durably holds a result of unsavedText.
func (e *leaderEpochs) noteSaved(text []byte) {
	if e.isCurrent(text) {
		e.unsaved = false
	}
}
