package partition

import (
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// The epoch file has no checksum. Say that a flipped bit moves the start of epoch 5 from offset 150 to 110. At its first fetch, a follower
// would find that it differs from the leader, and truncate committed records. That cannot wait for a scrub. So Open takes the epochs from
// the manifest as far as that has them, and compares the later ones with the batches. If the file is lost or garbled, it reads those from
// the batches, and all of them if there is no manifest either. That costs only time.

// load reads the epochs, and reports whether their file is unreadable or contradicts the manifest. m may be nil.
func (e *leaderEpochs) load(m *manifest, hasFile bool, recoveryPoint int64) (fileIsWrong bool, err error) {
	var file epoch.Cache
	if hasFile {
		text, err := vfs.ReadFile(e.log.fs(), e.log.path(epochFile))
		if err != nil {
			return false, err
		}
		file, err = epoch.Parse(text)
		fileIsWrong = err != nil
	}
	e.cache = file
	if m != nil {
		e.doubtEnd = m.EpochsFrom
		e.cache = mergeEpochs(m, &file) // mutant: trust-epoch-file
		fileIsWrong = fileIsWrong || !sameEpochs(e.cache, file, m.Start)
		// Only the file covers the records between the manifest's end and the recovery point.
		latest, _ := file.Latest()
		beginsThere := latest.Start >= m.End && latest.Start < recoveryPoint
		if recoveryPoint > m.End && (fileIsWrong || beginsThere) {
			e.doubtBelow(recoveryPoint)
		}
	}
	if fileIsWrong {
		e.markCorrected()
	}
	return fileIsWrong, nil
}

// mergeEpochs returns the manifest's epochs, followed by the later ones of the epoch file.
func mergeEpochs(m *manifest, file *epoch.Cache) (merged epoch.Cache) {
	for _, e := range m.Epochs {
		merged.Assign(e.Epoch, e.Start)
	}
	for _, e := range file.Entries() {
		if latest, ok := merged.Latest(); e.Start >= m.End && (!ok || e.Epoch > latest.Epoch) {
			merged.Assign(e.Epoch, e.Start)
		}
	}
	return merged
}

// sameEpochs reports whether two lists agree from an offset on.
func sameEpochs(a, b epoch.Cache, from int64) bool {
	a, b = a.Clone(), b.Clone()
	a.TruncateFromStart(from)
	b.TruncateFromStart(from)
	return slices.Equal(a.Entries(), b.Entries())
}

// markCorrected has the next flush or Close write the file, even if nothing is appended.
func (e *leaderEpochs) markCorrected() {
	e.unsaved = true
	e.log.markDirtyLocked()
}

// forgetIfOutdated drops all epochs if their files are older than the disk's records, and reports that. Say that an old manifest ends at
// 100 in epoch 2, and that the disk begins at 500. Later epochs may have begun in between. Epoch 2 would then pass for another history than
// that of the tier and the leader. m may be nil.
func (e *leaderEpochs) forgetIfOutdated(m *manifest, logStart, localStart int64) bool {
	latest, _ := e.cache.Latest()
	if m == nil || max(m.Start, m.End, logStart, latest.Start) >= localStart {
		return false
	}
	e.cache.Clear()
	e.markCorrected()
	return true
}

// checkBeforeRecovery takes the offsets that are synced and that the manifest lacks. It returns the offset from which the epochs rest on
// the file alone, for checkAfterRecovery. If that file is wrong, it reads them from the log now, because the recovery would take their
// batches for damaged.
func (e *leaderEpochs) checkBeforeRecovery(unlisted offsetRange, fileIsWrong bool) (uncheckedFrom int64, err error) {
	latest, ok := e.cache.Latest()
	if unlisted.to <= unlisted.from && (!ok || latest.Start < unlisted.from) { // The recovery reads all later epochs from the batches.
		return math.MaxInt64, nil
	}
	if fileIsWrong && unlisted.from < unlisted.to {
		err = e.readFromLog(unlisted, func(int64) (int32, bool) { return model.NoEpoch, false })
	}
	return unlisted.from, err
}

// fitToBounds follows the recovery. The file may be older than a deletion, or have the epochs of records that a crash has taken.
func (e *leaderEpochs) fitToBounds() {
	latest, _ := e.cache.Latest()
	if e.cutFrom(e.log.end()) {
		e.unreached = latest.Epoch
	}
	e.cutBelow(e.log.start())
	e.doubtEnd = min(e.doubtEnd, e.log.end())
}

// checkAfterRecovery reads the epochs from an offset on from the log, if those on record differ from the batches.
func (e *leaderEpochs) checkAfterRecovery(from int64) error {
	unchecked := offsetRange{from, e.log.end()}
	if unchecked.from >= unchecked.to {
		return nil
	}
	if agree, err := e.agreeWithLog(unchecked); agree || err != nil {
		return err
	}
	err := e.readFromLog(unchecked, func(offset int64) (int32, bool) { return e.cache.At(offset), false })
	e.cache.TruncateFromEnd(unchecked.to)
	return err
}

// agreeWithLog looks at the first and the last batch of each epoch in a range. Epochs only grow, so that is enough.
func (e *leaderEpochs) agreeWithLog(r offsetRange) (bool, error) {
	offsets := []int64{r.from, r.to - 1}
	for _, entry := range e.cache.Entries() {
		if entry.Start > r.from && entry.Start < r.to {
			offsets = append(offsets, entry.Start-1, entry.Start)
		}
	}
	for _, offset := range offsets {
		h, ok, err := e.log.firstBatchFrom(offset)
		if err != nil {
			return false, err
		}
		if ok && h.LeaderEpoch >= 0 && h.LeaderEpoch != e.cache.At(max(offset, h.BaseOffset)) {
			return false, nil
		}
	}
	return true, nil
}

// readFromLog adopts the epochs of the good batches in a range. onRecord is a segment.Expect.Epoch.
func (e *leaderEpochs) readFromLog(r offsetRange, onRecord func(int64) (int32, bool)) error {
	var seen epoch.Cache
	next, differ := r.from, false
	note := func(b record.Batch, _ int64) error {
		if b.NextOffset() > r.from && b.BaseOffset() < r.to {
			seen.Assign(b.LeaderEpoch(), max(r.from, b.BaseOffset()))
			next = b.NextOffset()
		}
		return nil
	}
	for _, s := range e.log.From(r.from) {
		if s.Base() >= r.to {
			break
		}
		checker := s.NewChecker()
		x, _ := e.holes.expect(s) // Nothing else changes the log yet.
		x.Epoch = onRecord
		if _, err := checker.Run(nil, x, segment.Visitor{Batch: note}); err != nil {
			return err
		}
		differ = differ || checker.EpochsDiffer
	}
	if differ { // Otherwise a single batch is wrong, and a scrub or a follower finds it.
		e.cache.Splice(seen, next)
		e.markCorrected()
	}
	return nil
}

// readOldest reads the epochs of the records from start up to the first known epoch. Say that the log start had moved to 100, and that a
// crash has brought 0 to 99 back. The file no longer has their epochs, so a divergence from the leader among them would go unnoticed.
func (e *leaderEpochs) readOldest(start int64) error {
	end := e.log.end()
	if first, ok := e.cache.First(); ok {
		end = first.Start
	}
	if start >= end {
		return nil
	}
	var before epoch.Cache
	for _, s := range e.log.From(start) {
		if s.Base() >= end {
			break
		}
		err := s.Headers(0, func(f segment.Found) bool {
			if f.Header.LastOffset() >= start && f.Header.BaseOffset < end {
				before.Assign(f.Header.LeaderEpoch, max(start, f.Header.BaseOffset))
			}
			return f.Header.BaseOffset < end && f.Header.LeaderEpoch >= 0 // Very old records have none.
		})
		if err != nil {
			return err
		}
	}
	e.cache.Precede(before)
	e.unsaved = true
	return nil
}

// doubtStartsAfterHoles looks at the epochs that begin after an offset. Say that 100 to 199 are lost, and that epoch 5 was read from batch
// 200. It may have begun at 150, so a repair must accept batches of epoch 5 there.
func (e *leaderEpochs) doubtStartsAfterHoles(from int64) error {
	for _, entry := range e.cache.Entries() {
		if entry.Start <= max(from, e.doubtEnd, e.holes.gapsBelow()) || entry.Start >= e.log.end() {
			continue
		}
		h, ok, err := e.log.firstBatchFrom(entry.Start - 1)
		if err != nil {
			return err
		}
		if ok && h.BaseOffset == entry.Start {
			e.doubtEnd = entry.Start
		}
	}
	return nil
}

func (e *leaderEpochs) doubtedBelow() int64     { return e.doubtEnd }
func (e *leaderEpochs) doubtBelow(offset int64) { e.doubtEnd = max(e.doubtEnd, offset) }
func (e *leaderEpochs) endDoubt()               { e.doubtEnd = 0 }

// onRecord returns a segment.Expect.Epoch for the records that the log has now. The result needs no lock.
func (e *leaderEpochs) onRecord() func(int64) (int32, bool) {
	epochs, doubtEnd, end := e.cache.Clone(), e.doubtEnd, e.log.end()
	return func(offset int64) (int32, bool) {
		if offset >= end { // It was appended since.
			return model.NoEpoch, false
		}
		known := epochs.At(offset)
		return known, known >= 0 && offset >= doubtEnd
	}
}

// adoptInHoles takes those epochs of the tier that begin in a hole and fit between their neighbors, and reports whether there were any.
func (e *leaderEpochs) adoptInHoles(tiered []epoch.Entry) (changed bool) {
	damage := e.holes.all()
	for _, entry := range tiered {
		end := entry.Start
		for _, d := range damage {
			if d.From <= end && end < d.To {
				end = d.To
			}
		}
		own := e.cache.At(entry.Start)
		inDoubt := entry.Start < end && end <= e.doubtEnd && own == e.cache.At(end-1)
		if inDoubt && own < entry.Epoch && entry.Epoch <= e.cache.At(end) {
			var adopted epoch.Cache
			adopted.Assign(entry.Epoch, entry.Start)
			e.cache.Splice(adopted, end)
			e.markCorrected()
			changed = true
		}
	}
	return changed
}

// adoptScrubbed takes the epochs that a scrub has seen from the local start up to next. Those of the tier and of later records stay.
func (e *leaderEpochs) adoptScrubbed(seen epoch.Cache, next int64) {
	for _, entry := range e.cache.Entries() {
		if latest, _ := seen.Latest(); entry.Start >= next && entry.Epoch > latest.Epoch {
			seen.Assign(entry.Epoch, entry.Start)
		}
	}
	seen.TruncateFromStart(e.log.localStart())
	remote := e.cache.Clone()
	remote.TruncateFromEnd(e.log.localStart())
	seen.Precede(remote)
	e.cache = seen
	e.markCorrected()
}

// scrubFile rewrites the file if it differs from the epochs in memory below the recovery point. The caller holds changing.
func (e *leaderEpochs) scrubFile(recoveryPoint int64) error {
	text, err := vfs.ReadFile(e.log.fs(), e.log.path(epochFile))
	if unlessMissing(err) != nil {
		return err
	}
	file, err := epoch.Parse(text)
	synced := e.cache.Clone()
	synced.TruncateFromEnd(recoveryPoint)
	file.TruncateFromEnd(recoveryPoint)
	if err == nil && sameEpochs(file, synced, e.log.start()) {
		return nil
	}
	e.markCorrected()
	return vfs.WriteFileAtomic(e.log.fs(), e.log.path(epochFile), e.cache.AppendText(nil))
}
