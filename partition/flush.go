package partition

import (
	"errors"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Flush makes everything durable that was appended before the call, and moves the recovery point there.
func (p *Partition) Flush() error {
	for done := false; !done; {
		var err error
		if done, err = p.flushOnce(); err != nil {
			return err
		}
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	p.manifest.update() // Only now may it claim the new records.
	return nil
}

// flushOnce syncs all that a recovery from the new recovery point relies on. Appends go on meanwhile. It is not done if the log was
// truncated: say that it has synced up to 200, and that 120 to 199 have been replaced since. The new records there are not synced.
func (p *Partition) flushOnce() (done bool, err error) {
	if err := p.Err(); err != nil {
		return false, err
	}
	// These are read before the syncs, which need not cover later appends.
	generation, journaled, b := p.log.Generation(), p.synced.journalPosition(), p.log.bounds()
	from := p.synced.recoveryPoint()
	if b.LogEnd <= from {
		p.synced.advanceJournaled(journaled, b)
		return true, nil
	}
	// The draft and prepareSync only save commits of the file system, so the draft waits for no other change.
	if p.log.Active().Provisional() && p.changing.TryLock() {
		p.manifest.draftAfterRoll(b.LogEnd)
		p.changing.Unlock()
	}
	err = p.snapshots.prepareSync(from)
	if err == nil { // This goes from the oldest segment to the newest, and gives each provisional one its plain name.
		err = p.log.Sync(from)
	}
	if errors.Is(err, seglog.ErrChanged) {
		return false, nil
	}
	// The next recovery skips these records. So it needs the producers at the base of its first segment, and the epochs, from files.
	if err == nil {
		err = p.snapshots.sync(from)
	}
	if err == nil {
		p.changing.Lock()
		if err = p.Err(); err == nil {
			err = p.saveEpochs()
		}
		p.changing.Unlock()
	}
	if err != nil { // The recovery point stays. After a failed sync the log is offline, so no second attempt can move it.
		return false, p.log.ioFailed(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log.Generation() != generation {
		return false, nil
	}
	p.synced.flushedLocked(journaled, b)
	return true, nil
}

// saveEpochs makes the epochs durable if their file lacks some. The caller holds changing, and appends go on.
func (p *Partition) saveEpochs() error {
	p.mu.Lock()
	text := p.epochs.takeUnsaved()
	p.mu.Unlock()
	if text == nil {
		return nil
	}
	if err := vfs.ReplaceFile(p.log.fs(), p.log.path(epochFile), text); err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.epochs.markUnsaved()
		return err
	}
	return p.log.syncFolder()
}

// WriteBack does most of the work of the next Flush at the caller's pace; see segment.Segment.WriteBack. That Flush reports any failure.
func (p *Partition) WriteBack(more func(n int) bool) {
	segs := p.log.Unsynced(p.synced.recoveryPoint())
	for _, s := range segs[:max(0, len(segs)-1)] {
		if err := s.WriteBack(more); errors.Is(err, segment.ErrSync) {
			_ = p.log.fail(err)
		}
	}
}
