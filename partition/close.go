package partition

import (
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// closing holds the result of BeginClose.
type closing struct {
	err   error
	point *point // staged, or nil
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
	if p.mu.closing != nil {
		return
	}
	c := &closing{}
	p.mu.closing = c
	if c.err = p.Err(); c.err != nil {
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
	p.Fail(errClosed)
}

// writeLastLocked writes the indexes, the producers and the epochs.
func (p *Partition) writeLastLocked() error {
	if err := p.log.Active().Seal(); err != nil {
		return err
	}
	if err := p.producers.takeSnapshot(); err != nil {
		return err
	}
	text := p.epochs.unsavedText()
	if text == nil {
		return nil
	}
	return vfs.BeginReplace(p.log.fs(), p.log.path(epochFile), text)
}

// Close flushes the log and saves the producers, so that the next Open need not scan. No call may follow.
func (p *Partition) Close() error {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return nil
	}
	p.beginCloseLocked()
	p.mu.closed = true
	defer p.log.Retire()
	if err := p.mu.closing.err; err != nil {
		return err
	}
	if p.log.isDirtyLocked() {
		if err := p.syncLastLocked(); err != nil {
			return fmt.Errorf("close %s: %w", p.log.name(), err)
		}
	}
	p.points.publishForClose(p.mu.closing.point)
	p.synced.removeIDAtClose()
	p.manifest.updateAtCloseLocked()
	return nil
}

// syncLastLocked syncs everything that Open trusts without a scan after a clean stop.
func (p *Partition) syncLastLocked() error {
	if err := p.log.SyncProvisional(); err != nil {
		return err
	}
	for _, s := range p.log.From(p.synced.recoveryPoint()) {
		if err := s.SyncFiles(); err != nil {
			return err
		}
	}
	if p.epochs.isUnsaved() {
		if err := vfs.FinishReplace(p.log.fs(), p.log.path(epochFile)); err != nil {
			return err
		}
	}
	if err := p.log.fs().SyncDir(p.log.dir()); err != nil { // only once: syncs dominate the shutdown of thousands of logs
		return err
	}
	p.synced.raiseLocked(p.LogEndOffset())
	return nil
}
