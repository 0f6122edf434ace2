package partition

import (
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// closing holds the result of BeginClose.
type closing struct {
	err error
	// point is the durable point that Close has to publish, or nil.
	point *point
}

var errClosed = errors.New("the log was closed")

// BeginClose writes what the next Open needs, without syncing. Only Close may follow. Call BeginClose on every log before
// the first Close: creating files between fsyncs is several times slower.
func (p *Partition) BeginClose() {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.beginCloseLocked()
}

func (p *Partition) beginCloseLocked() {
	if p.closing != nil {
		return
	}
	c := &closing{err: p.Err()}
	p.closing = c
	if c.err != nil { // An offline log writes nothing more, and Close returns the reason.
		return
	}
	p.upkeep.remove(p.upkeep.takeAllLocked())
	if p.log.isDirtyLocked() {
		p.points.takeLocked()
		if err := p.writeLastLocked(); err != nil {
			c.err = fmt.Errorf("close %s: %w", p.log.name(), err)
		} else {
			c.point = p.points.stageForCloseLocked(&p.epochs)
		}
	} else if p.log.Active().Size() == 0 {
		seglog.CreateLastIndex(p.log.fs(), p.log.dir())
	}
	p.Fail(errClosed) // A later append would be missing from what was just written.
}

// writeLastLocked writes the indexes, the producers and the epochs.
func (p *Partition) writeLastLocked() error {
	if err := p.log.Active().Seal(); err != nil {
		return err
	}
	if err := p.producers.takeSnapshot(); err != nil {
		return err
	}
	if text := p.epochs.unsavedText(); text != nil {
		return vfs.BeginReplace(p.log.fs(), p.log.path(epochFile), text)
	}
	return nil
}

// Close flushes the log and saves the producers, so that the next Open need not scan. No call may follow. A log that is offline, as after a
// failed sync, only returns that error. After any error, the next Open must not be given Options.CleanShutdown.
func (p *Partition) Close() error {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	p.beginCloseLocked()
	p.closed = true
	defer p.log.release()
	if err := p.closing.err; err != nil {
		return err
	}
	if p.log.isDirtyLocked() {
		if err := p.syncLastLocked(); err != nil {
			return fmt.Errorf("close %s: %w", p.log.name(), err)
		}
	}
	// These may come only after the syncs, and need none themselves. If a power failure undoes them, the older files are still right.
	p.points.publishForClose(p.closing.point)
	p.synced.removeIDAtClose()
	p.manifest.updateAtCloseLocked()
	return nil
}

// syncLastLocked syncs everything that Open trusts without a scan after a clean stop. The snapshot is not among that: it has a checksum, and
// a replay can replace it.
func (p *Partition) syncLastLocked() error {
	if err := p.log.SyncProvisional(); err != nil {
		return err
	}
	for _, s := range p.log.From(p.RecoveryPoint()) {
		if err := s.SyncFiles(); err != nil {
			return err
		}
	}
	if p.epochs.isUnsaved() {
		if err := vfs.FinishReplace(p.log.fs(), p.log.path(epochFile)); err != nil {
			return err
		}
	}
	// The folder is synced only once, because syncs dominate the shutdown of thousands of logs.
	if err := p.log.fs().SyncDir(p.log.dir()); err != nil {
		return err
	}
	p.synced.raiseLocked(p.LogEndOffset())
	return nil
}

// Abandon takes a log that is being deleted out of use. Reads in progress finish; later calls get ErrDeleted. Once it has returned,
// nothing that is still running touches the folder (partition.P13).
func (p *Partition) Abandon() {
	p.mu.Lock()
	p.closed = true
	p.Fail(ErrDeleted)
	p.log.release()
	p.mu.Unlock()
	p.log.fs().Revoke(ErrDeleted)
}
