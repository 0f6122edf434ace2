package partition

import (
	"errors"
	"slices"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition/segment"
)

// volumeFlush is a Flush whose syncs are those of the whole volume, so that thousands of logs can share them:
//
//	BeginVolumeFlush, sync, Rename, sync, Finish
//
// It holds no lock between the steps, so appends, changes and other flushes go on. If a step reports false, the recovery point has
// not moved. docs/internals/syncs.md says what each sync covers.
type volumeFlush struct {
	p          *Partition
	generation uint64
	journaled  *journaledEnd
	end        *bounds
	// last is the segment that was active at the beginning. It is provisional after a roll.
	last *segment.Segment
	// newID is the journal ID that this flush has given the log, or 0.
	newID journal.ID
	// epochs is the new epoch file, or nil if the present one covers the records. It is first written to epochPath.
	epochs        []byte
	epochPath     string
	epochsRenamed bool
	// manifest is the one that follows a roll, or nil.
	manifest *manifest
	// snapshots and snapshotRemovals are the result of snapshotFiles.unsynced at the beginning.
	snapshots        []int64
	snapshotRemovals int64
}

// BeginVolumeFlush writes what the first sync of the volume must cover. With attach, the flush also does the work of Attach. One
// flush with attach and one without may run at the same time.
func (d durability) BeginVolumeFlush(v interface{ Holds(vfs.File) bool }, attach bool) (f *volumeFlush, ok bool) {
	p := d.p
	// Each flush that may be running has a temporary name of its own.
	f = &volumeFlush{p: p, epochPath: vfs.TempName(p.log.path(epochFile) + ".next")}
	if attach {
		f.epochPath = vfs.TempName(p.log.path(epochFile) + ".attach")
		if !f.beginAttach() {
			return f, false
		}
	}
	p.mu.Lock()
	f.generation, f.journaled, f.end, f.last = p.log.Generation(), p.synced.journalPosition(), p.log.bounds(), p.log.Active()
	from := p.RecoveryPoint()
	unsynced := p.log.Unsynced(from)
	f.epochs = p.epochs.unsavedText()
	p.mu.Unlock()
	// Two provisional segments must get their plain names in order, with a sync between them. A power failure could otherwise keep only the
	// second name, which vouches for all earlier segments (seglog.L6).
	if p.Err() != nil || slices.ContainsFunc(unsynced[:len(unsynced)-1], (*segment.Segment).Provisional) {
		return f, false
	}
	for _, s := range unsynced {
		if onVolume, err := s.WriteOutOn(v); !f.succeeded(err) || !onVolume {
			return f, false
		}
	}
	f.snapshots, f.snapshotRemovals = p.snapshots.unsynced(from)
	if err := p.snapshots.prepareSync(from); !f.succeeded(err) {
		return f, false
	}
	return f, f.writeEpochs() == nil
}

// succeeded takes the log offline after a failed write, because the system reports that only once. The ordinary Flush that follows
// meets any other error again.
func (f *volumeFlush) succeeded(err error) bool {
	if errors.Is(err, segment.ErrSync) {
		_ = f.p.log.fail(err) // That Flush returns it.
	}
	return err == nil
}

func (f *volumeFlush) beginAttach() bool {
	d := f.p.Durability()
	if d.Attached() {
		return true
	}
	f.p.changing.Lock()
	defer f.p.changing.Unlock()
	if f.p.Err() != nil || d.hasID() { // Another Attach has come first, or has failed halfway.
		return d.Attached()
	}
	f.p.manifest.ensure()
	var err error
	f.newID, err = d.createID()
	return err == nil
}

func (f *volumeFlush) writeEpochs() error {
	if f.epochs == nil {
		return nil
	}
	if err := vfs.WriteFile(f.p.log.fs(), f.epochPath, f.epochs); err != nil {
		return err
	}
	return f.p.log.prepareSync(f.epochPath)
}

// appliesLocked reports whether the log still has the records that the first sync has covered. After a truncation to 120, other
// records may have the offsets 120 to 199.
func (f *volumeFlush) appliesLocked() bool {
	return f.p.Err() == nil && f.p.log.Generation() == f.generation && !f.last.Retired()
}

// Rename gives a provisional segment and the new epoch file their names, and drafts the manifest.
func (f *volumeFlush) Rename() bool {
	p := f.p
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	ok, currentEpochs := f.appliesLocked(), p.epochs.isCurrent(f.epochs)
	if ok { // The first sync has covered the earlier segments, so this one may get its plain name.
		err := f.last.Promote()
		ok = err == nil
	}
	if ok && p.manifest.lacksSegment(f.last) {
		f.manifest = p.manifest.describeLocked(f.end.LogEnd)
	}
	p.mu.Unlock()
	if f.manifest != nil {
		p.manifest.draft(f.manifest)
	}
	if ok && currentEpochs { // Otherwise it might replace a newer file.
		err := p.log.fs().Rename(f.epochPath, p.log.path(epochFile))
		f.epochsRenamed = err == nil
	}
	return ok
}

// Finish moves the recovery point. If a leader epoch has begun meanwhile it reports false, but the records count as durable and the
// journal takes the next ones, because recovery reads epochs above the recovery point from the records.
func (f *volumeFlush) Finish() bool {
	p := f.p
	p.changing.Lock() // A Flush may still be writing the epoch file that BeginVolumeFlush took for saved.
	defer p.changing.Unlock()
	if !f.recordSyncs() {
		return false
	}
	if f.manifest != nil {
		p.manifest.publishDraft(f.manifest)
	}
	return true
}

func (f *volumeFlush) recordSyncs() bool {
	p := f.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if !f.appliesLocked() {
		return false
	}
	f.last.MarkDurable()
	p.snapshots.markSynced(f.snapshots, f.snapshotRemovals)
	if attached := p.synced.attachAs(f.newID); attached != nil {
		f.journaled = attached
	}
	if f.epochsRenamed {
		p.epochs.noteSaved(f.epochs)
	}
	if p.epochs.isUnsaved() {
		p.synced.advanceJournaled(f.journaled, f.end)
		return false
	}
	p.synced.flushedLocked(f.journaled, f.end)
	return true
}

// sharedFlush is a volumeFlush whose steps can be called on a value.
type sharedFlush struct{ *volumeFlush }

// BeginSharedFlush is BeginVolumeFlush without attach, for a volume of the operating system.
func (d durability) BeginSharedFlush(v vfs.Volume) (sharedFlush, bool) {
	f, ok := d.BeginVolumeFlush(v, false)
	return sharedFlush{f}, ok
}
