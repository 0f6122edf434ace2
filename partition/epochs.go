package partition

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/segment"
)

const epochFile = "leader-epoch-checkpoint"

func (p *Partition) epochPath() string { return p.log.path(epochFile) }

// LatestEpoch is the leader epoch of the newest batch, or the one that BecomeLeader began; -1 for none.
func (p *Partition) LatestEpoch() int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e, ok := p.mu.epochs.Latest(); ok {
		return e.Epoch
	}
	return -1
}

// EpochAt is the leader epoch of the record at an offset, -1 when unknown.
func (p *Partition) EpochAt(offset int64) int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.epochs.At(offset)
}

// EpochEnd returns the largest known leader epoch that is at most the asked one and the offset where it ends; -1 and -1
// when there is none.
func (p *Partition) EpochEnd(e int32) (found int32, end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.epochs.EndOf(e, p.LogEndOffset())
}

// BecomeLeader begins a leader epoch at the end of the log. It is durable when its first records are (partition.P7).
func (p *Partition) BecomeLeader(e int32) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Err(); err != nil {
		return err
	}
	p.assignEpochLocked(e, p.LogEndOffset())
	return nil
}

// assignEpochLocked records the start of an epoch in memory only. Thousands of partitions can change leaders at once, most
// of them idle, and two syncs for each would dominate the failover.
func (p *Partition) assignEpochLocked(e int32, start int64) {
	if p.mu.epochs.Assign(e, start) {
		p.mu.epochsUnsaved = true
	}
}

// saveEpochs makes the epochs durable when their file does not hold them all. The caller holds changing, and appends go on.
func (p *Partition) saveEpochs() error {
	var text []byte
	p.mu.Lock()
	if p.mu.epochsUnsaved {
		text, p.mu.epochsUnsaved = p.mu.epochs.AppendText(nil), false
	}
	p.mu.Unlock()
	if text == nil {
		return nil
	}
	if err := vfs.ReplaceFile(p.log.fs(), p.epochPath(), text); err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.epochsUnsaved = true
		return err
	}
	return p.log.syncFolder()
}

// mustSaveEpochsLocked saves the epochs after a truncation, or takes the partition offline. With a stale file, recovery
// would assign new records to the truncated epochs.
func (p *Partition) mustSaveEpochsLocked() error {
	if err := p.saveEpochsLocked(); err != nil {
		return p.log.fail(err)
	}
	return nil
}

func (p *Partition) saveEpochsLocked() error {
	err := p.writeEpochFile(&p.mu.epochs)
	p.mu.epochsUnsaved = err != nil
	return err
}

func (p *Partition) writeEpochFile(epochs *epoch.Cache) error {
	if err := vfs.ReplaceFile(p.log.fs(), p.epochPath(), epochs.AppendText(nil)); err != nil {
		return err
	}
	return p.log.syncFolder()
}

// adoptEpochsLocked takes over the epochs that begin in the gap before a run. They must be durable before the run is written, because
// a recovery cannot read them from it. So the first such gap saves the epochs of the whole chunk, and Open drops those that the log has
// not reached. If there are any, the caller holds changing, which keeps a Flush from replacing the file.
func (p *Partition) adoptEpochsLocked(c *chunk, r *run) error {
	entries := c.epochsInGap(&p.mu.epochs, p.LogEndOffset(), r.base, r.epoch)
	if len(entries) > 0 && r.end > c.epochsSavedTo {
		epochs, end := c.epochsAfter(&p.mu.epochs, p.LogEndOffset())
		if err := p.writeEpochFile(&epochs); err != nil {
			return p.log.ioFailed(err)
		}
		c.epochsSavedTo = end
	}
	for _, e := range entries {
		p.assignEpochLocked(e.Epoch, e.Start)
	}
	return nil
}

// sameEpochs reports whether two lists agree from an offset on.
func sameEpochs(a, b epoch.Cache, from int64) bool {
	a, b = a.Clone(), b.Clone()
	a.TruncateFromStart(from)
	b.TruncateFromStart(from)
	return slices.Equal(a.Entries(), b.Entries())
}

// checkEpochFileLocked rewrites the epoch file if it differs from the epochs in memory. The caller holds changing.
func (p *Partition) checkEpochFileLocked() error {
	text, err := vfs.ReadFile(p.log.fs(), p.epochPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return p.log.ioFailed(err)
	}
	file, err := epoch.Parse(text)
	synced := p.mu.epochs.Clone()
	synced.TruncateFromEnd(p.RecoveryPoint())
	file.TruncateFromEnd(p.RecoveryPoint())
	if err == nil && sameEpochs(file, synced, p.LogStartOffset()) {
		return nil
	}
	p.mu.epochsUnsaved = true
	p.log.markDirtyLocked()
	if err := vfs.WriteFileAtomic(p.log.fs(), p.epochPath(), p.mu.epochs.AppendText(nil)); err != nil {
		return p.log.ioFailed(err)
	}
	return nil
}

// completeEpochs reads the epochs of records below the first entry of the epoch file. A crash can bring back deleted
// records that the file no longer covers. Without their epochs, a divergence from the leader among them would go
// unnoticed.
func (p *Partition) completeEpochs(start, end int64) error {
	if first, ok := p.mu.epochs.First(); ok {
		end = first.Start
	}
	if start >= end {
		return nil
	}
	var before epoch.Cache
	for _, s := range p.log.From(start) {
		if s.Base() >= end {
			break
		}
		err := s.Headers(0, func(f segment.Found) bool {
			if f.Header.LastOffset() >= start && f.Header.BaseOffset < end {
				before.Assign(f.Header.LeaderEpoch, max(start, f.Header.BaseOffset))
			}
			return f.Header.BaseOffset < end && f.Header.LeaderEpoch >= 0 // very old records have none
		})
		if err != nil {
			return err
		}
	}
	p.mu.epochs.Precede(before)
	p.mu.epochsUnsaved = true
	return nil
}
