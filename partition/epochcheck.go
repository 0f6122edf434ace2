package partition

import (
	"math"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// The epoch file has no checksum, so Open compares the epochs that the manifest lacks with the batches. That cannot wait for a scrub:
// a follower with a wrong epoch would truncate committed records at its first fetch.

// forgetOutdatedEpochs leaves the epochs to the batches if their files are older than the drop of the records below the local start. Later
// epochs may have begun there, so the last known one would pass for another history than that of the tier and the leader. m may be nil.
func (p opener) forgetOutdatedEpochs(m *manifest, logStart, localStart int64) {
	if latest, _ := p.mu.epochs.Latest(); m != nil && max(m.Start, m.End, logStart, latest.Start) < localStart {
		p.mu.epochs.Clear()
		p.mu.epochsUnsaved = true
		p.log.markDirtyLocked()
		p.checks.manifestDue.Store(true)
	}
}

// doubtEpochs returns the offset from which the epochs rest on the epoch file alone. If that file is unreadable or contradicts the
// manifest, it reads them from the log, because recovery would take their batches for damaged.
func (p opener) doubtEpochs(m *manifest, start int64) (from int64, err error) {
	if m == nil { // the log of another program is left to the scrub; mutant: trust-unlisted-epochs
		return math.MaxInt64, nil
	}
	from = max(start, p.manifest.end) // a summary has no epochs and leaves that at 0
	synced := p.checks.opening.synced
	if latest, ok := p.mu.epochs.Latest(); synced <= from && (!ok || latest.Start < from) { // recovery reads them all
		return math.MaxInt64, nil
	}
	if fileIsWrong := p.mu.epochsUnsaved; fileIsWrong && from < synced {
		err = p.epochsFromLog(from, synced, func(int64) (int32, bool) { return model.NoEpoch, false })
	}
	return from, err
}

// correctEpochs reads the epochs of a range from the log if those on record differ from the batches.
func (p opener) correctEpochs(from, end int64) error {
	if from >= end {
		return nil
	}
	if agree, err := p.epochsAgree(from, end); agree || err != nil {
		return err
	}
	err := p.epochsFromLog(from, end, func(offset int64) (int32, bool) { return p.mu.epochs.At(offset), false })
	p.mu.epochs.TruncateFromEnd(end)
	return err
}

// epochsFromLog adopts the epochs of the good batches in a range. onRecord is a segment.Expect.Epoch.
func (p opener) epochsFromLog(from, end int64, onRecord func(int64) (int32, bool)) error {
	var seen epoch.Cache
	next, differ := from, false
	note := func(b record.Batch, _ int64) error {
		if b.NextOffset() > from && b.BaseOffset() < end {
			seen.Assign(b.LeaderEpoch(), max(from, b.BaseOffset()))
			next = b.NextOffset()
		}
		return nil
	}
	for _, s := range p.log.From(from) {
		if s.Base() >= end {
			break
		}
		checker := s.NewChecker()
		x, _ := p.holes.expect(s) // nothing else changes the log yet
		x.Epoch = onRecord
		if _, err := checker.Run(nil, x, segment.Visitor{Batch: note}); err != nil {
			return err
		}
		differ = differ || checker.EpochsDiffer
	}
	if differ { // otherwise a single batch is wrong, and a scrub or a follower finds it
		p.mu.epochs.Splice(seen, next)
		p.mu.epochsUnsaved = true
		p.log.markDirtyLocked()
	}
	return nil
}

// epochsAgree looks at the first and the last batch of each epoch in a range. Epochs only grow, so that is enough.
func (p opener) epochsAgree(from, end int64) (bool, error) {
	offsets := []int64{from, end - 1}
	for _, e := range p.mu.epochs.Entries() {
		if e.Start > from && e.Start < end {
			offsets = append(offsets, e.Start-1, e.Start)
		}
	}
	for _, offset := range offsets {
		h, ok, err := p.log.firstBatchFrom(offset)
		if err != nil || ok && h.LeaderEpoch >= 0 && h.LeaderEpoch != p.mu.epochs.At(max(offset, h.BaseOffset)) {
			return false, err
		}
	}
	return true, nil
}

// doubtEpochsInGaps looks for epochs in a range that begin right after lost offsets. If such an epoch was read from the log, it may
// have begun among them, and a repair must accept that.
func (p opener) doubtEpochsInGaps(from, end int64) error {
	for _, e := range p.mu.epochs.Entries() {
		if e.Start <= max(from, p.mu.epochsFrom, p.GapsBelow()) || e.Start >= end {
			continue
		}
		h, ok, err := p.log.firstBatchFrom(e.Start - 1)
		if err != nil {
			return err
		}
		if ok && h.BaseOffset == e.Start {
			p.mu.epochsFrom = e.Start
		}
	}
	return nil
}

// AdoptEpochs takes those leader epochs of the tier that may have begun in a hole, where the log could not read its own. A repair learns
// them from its source, but a hole that is left to the tier has none.
func (p *Partition) AdoptEpochs(tiered []epoch.Entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	damage := p.Damage()
	for _, e := range tiered {
		end := e.Start
		for _, d := range damage {
			if d.From <= end && end < d.To {
				end = d.To
			}
		}
		own := p.mu.epochs.At(e.Start)
		inDoubt := e.Start < end && end <= p.mu.epochsFrom && own == p.mu.epochs.At(end-1)
		if inDoubt && own < e.Epoch && e.Epoch <= p.mu.epochs.At(end) {
			var adopted epoch.Cache
			adopted.Assign(e.Epoch, e.Start)
			p.mu.epochs.Splice(adopted, end)
			p.mu.epochsUnsaved = true
			p.log.markDirtyLocked()
			p.checks.manifestDue.Store(true)
		}
	}
}
