package partition

import (
	"bytes"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// sharedFlush is a Flush whose syncs are those of the whole volume, so that thousands of logs can share them:
//
//	BeginSharedFlush, sync, Rename, sync, Finish
//
// It holds no lock between the steps. If one reports false, the log needs an ordinary Flush.
type sharedFlush struct {
	p          *Partition
	generation uint64
	point      *durablePoint
	end        *bounds
	// epochs is the new epoch file, or nil if the present one covers the records (partition.P7).
	epochs []byte
}

// BeginSharedFlush writes what the first sync of the volume must cover. It is for a log that has only grown within its active segment.
func (d durability) BeginSharedFlush(v vfs.Volume) (f sharedFlush, ok bool) {
	p := d.p
	p.mu.Lock()
	f = sharedFlush{p: p, generation: p.log.Generation(), point: p.journal.point.Load(), end: p.bounds.Load()}
	unsynced := p.log.Unsynced(p.RecoveryPoint())
	if p.mu.epochsUnsaved {
		f.epochs = p.mu.epochs.AppendText(nil)
	}
	p.mu.Unlock()
	if len(unsynced) != 1 || unsynced[0].Provisional() || p.Err() != nil {
		return f, false
	}
	ok, _ = unsynced[0].WriteOut(v) // the Flush gets the same error
	return f, ok && (f.epochs == nil || vfs.WriteFile(p.in.FS, f.epochPath(), f.epochs) == nil)
}

// epochPath differs from the temporary name that a concurrent Flush uses.
func (f sharedFlush) epochPath() string { return vfs.TempName(f.p.epochPath() + ".next") }

func (f sharedFlush) appliesLocked() bool {
	p := f.p
	return p.Err() == nil && p.log.Generation() == f.generation && (f.epochs == nil || bytes.Equal(f.epochs, p.mu.epochs.AppendText(nil)))
}

// Rename puts the new epoch file in place.
func (f sharedFlush) Rename() bool {
	p := f.p
	if f.epochs == nil {
		return true
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	applies := f.appliesLocked()
	p.mu.Unlock()
	return applies && p.in.FS.Rename(f.epochPath(), p.epochPath()) == nil
}

// Finish moves the recovery point.
func (f sharedFlush) Finish() bool {
	p := f.p
	p.changing.Lock() // a Flush may still be writing the epoch file that BeginSharedFlush took for saved
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !f.appliesLocked() || f.epochs == nil && p.mu.epochsUnsaved {
		return false
	}
	p.mu.epochsUnsaved = false
	p.flushedLocked(f.point, f.end)
	return true
}
