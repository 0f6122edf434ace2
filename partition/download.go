package partition

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/storage/segwriter"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Download is a part of a tier that ends where the disk begins.
type Download struct {
	Tier model.UUID
	// From is the first offset, and To is FirstSegmentBase. The first batch may begin below From only if that is the log start.
	From, To int64
	// CompactedBelow is the offset below which the tier may have removed tombstones and markers.
	CompactedBelow int64
	// Snapshot is the state of the producers at From, in the format of a .snapshot file. It is empty if that is unknown.
	Snapshot []byte
	// Written is when the newest batch was written.
	Written time.Time
	// Read passes the verified batches to visit in order, each with the outcome of its transaction. visit may change a batch, and
	// skips those outside the range. Read may be called twice.
	Read func(visit func(b record.Batch, aborted bool) error) error
	// Room may refuse each write of n bytes.
	Room func(n int) error
	// BeforeCommit is called when the new segments are complete. It must durably lower the progress of compaction to an offset.
	BeforeCommit func(from int64) error
}

// download writes the segments of one Download. Say that the disk begins at offset 100, and gets 0 to 99 back. The tier has only batches and
// their outcomes, so the transaction indexes, snapshots and epochs are derived as the batches pass. That takes no lock, and nothing counts
// before prependSegments.
type download struct {
	Download
	p          *Partition
	generation uint64
	outcomes   outcomes

	new       *segwriter.Writer
	producers *producer.State
	snapshots []snapshot
	epochs    epoch.Cache
	// next is the offset after the last batch, and lastGap the end of the last gap.
	next, lastGap int64
}

// Prepend durably puts a part of the tier back on the disk, and lowers the local start. After an error or a crash, the log has all
// of that part or none. Appends and reads go on, but no other rewriting may run. seglog.ErrChanged means that the disk no longer
// begins at d.To.
func (p *Partition) Prepend(d Download) error {
	w := &download{Download: d, p: p, generation: p.Generation(), new: segwriter.New(p)}
	err := w.run()
	if err == nil {
		return nil
	}
	if errors.Is(err, segment.ErrSync) {
		err = p.log.fail(err)
	}
	return fmt.Errorf("%s: download of offsets %d to %d: %w", p.log.name(), d.From, d.To-1, errors.Join(err, w.new.Discard()))
}

func (w *download) run() error {
	// A transaction that reaches from the download onto the disk gets its outcome from there, so it must have ended.
	if stable := w.p.LastStableOffset(); stable < w.To {
		return fmt.Errorf("the replica has yet to fetch the end of the transaction at offset %d", stable)
	}
	err := w.write()
	if err == nil && len(w.outcomes.unmarked) > 0 { // Some markers are missing; see download_outcomes.go.
		if err = w.new.Discard(); err == nil {
			err = w.write()
		}
	}
	if err == nil {
		err = w.p.log.Finish(w.new.Segments())
	}
	if err == nil { // The tier may be compacted less than the disk, so the cleaner has to come to these offsets again.
		err = w.BeforeCommit(w.From)
	}
	if err != nil {
		return err
	}
	return w.p.commit(removal.None(), func(c *change) error {
		// The new segments must still join the disk. If it has dropped 100 to 199 meanwhile, the log would jump from 99 to 200.
		if !c.tiered || c.mark.Tier != w.Tier || w.p.Generation() != w.generation ||
			w.p.FirstSegmentBase() != w.To || c.logStart >= w.To || w.p.log.CountBelow(w.p.LocalStart()) > 0 {
			return seglog.ErrChanged
		}
		c.download, c.mark.LocalStart = w, max(w.From, c.logStart)
		// Say that the tier has removed k=old at 10 and its tombstone at 50. A follower that ends at 30 and went on from here would keep k.
		c.mark.FetchFloor = max(c.mark.FetchFloor, min(w.CompactedBelow, w.To))
		return nil
	})
}

func (w *download) write() error {
	w.new, w.producers, w.snapshots, w.next = segwriter.New(w.p), &producer.State{}, nil, w.From
	w.new.BeforeWrite = w.Room
	w.outcomes.begin()
	w.epochs.Clear()
	if len(w.Snapshot) > 0 {
		if err := w.producers.Load(w.Snapshot, 0, math.MaxInt64); err != nil {
			return err
		}
	}
	if err := w.Read(w.add); err != nil {
		return err
	}
	if w.next < w.To {
		w.lastGap = w.To
	}
	if err := w.beginOnce(w.From); err != nil {
		return err
	}
	return errors.Join(w.new.FinishAt(w.Written), w.joinDisk())
}

func (w *download) beginOnce(base int64) error {
	if len(w.new.Segments()) > 0 {
		return nil
	}
	w.snapshots = append(w.snapshots, snapshot{base, w.producers.AppendSnapshot(nil)})
	return w.new.Begin(base)
}

func (w *download) add(b record.Batch, aborted bool) error {
	base := b.BaseOffset()
	switch {
	case b.NextOffset() <= w.From || base >= w.To:
		return nil
	case b.NextOffset() > w.To || (base < w.next && w.next > w.From):
		return fmt.Errorf("a batch of offsets %d to %d does not fit between %d and %d", base, b.LastOffset(), w.next, w.To)
	case !w.outcomes.admit(b, aborted):
		return nil
	case base > w.next:
		w.lastGap = base
	}
	if err := w.beginOnce(min(base, w.From)); err != nil {
		return err
	}
	before := w.new.Current()
	if err := w.new.Add(b); err != nil {
		return err
	}
	if w.new.Current() != before {
		w.snapshots = append(w.snapshots, snapshot{base, w.producers.AppendSnapshot(nil)})
	}
	w.epochs.Assign(b.LeaderEpoch(), max(base, w.From))
	w.next = b.NextOffset()
	w.producers.AdvanceTo(base)
	return applyBatch(w.producers, b, w.new.Current())
}

// joinDisk compares the transactions that are open at the end of the download with those that the disk continues.
func (w *download) joinDisk() error {
	var onDisk *producer.State
	var aborted []segment.Aborted
	err := w.p.readConsistent(func(v *view) (err error) {
		v.use(v.from(w.To)[0])
		if onDisk, err = w.p.history.producersAt(w.To); err == nil {
			aborted, err = v.abortedOverlapping(offsetRange{w.From, w.To})
		}
		return err
	}, func() {})
	if err != nil {
		return err
	}
	w.outcomes.end(w.To, onDisk, aborted)
	// The tier's snapshot may list a transaction whose marker is gone. A replay from there would never end it.
	ends := func(id, first int64) (int64, bool) {
		own, _ := w.producers.Get(id)
		later, known := onDisk.Get(id)
		return first, own.TxnFirstOffset != first || (known && later.TxnFirstOffset >= 0)
	}
	for i := range w.snapshots {
		var state producer.State
		if err := state.Load(w.snapshots[i].data, 0, math.MaxInt64); err != nil {
			return err
		}
		state.CorrectOpen(ends)
		w.snapshots[i].data = state.AppendSnapshot(nil)
	}
	return nil
}

// prependSegments installs the segments while they are still below the local start, where nobody reads them and any later change
// drops them. The manifest then makes them a part of the log, and the tier mark follows. If the local start moved from 100 to 0 first, a
// crash would leave a hole at 0 to 99.
func (c *change) prependSegments() error {
	p, d := c.p, c.download
	p.holes.raiseGapsBelow(d.lastGap) // The tier's gaps would otherwise count as holes.
	p.mu.Lock()
	if d.lastGap > 0 || p.epochs.at(c.mark.LocalStart) < 0 { // The copy of a compacted log may not know where an epoch begins.
		p.epochs.splice(d.epochs, d.To)
	}
	p.log.markDirtyLocked()
	p.mu.Unlock()
	if err := errors.Join(p.saveEpochs(), p.manifest.weakenForStarts(c.tiered)); err != nil {
		return p.log.ioFailed(err)
	}
	err := p.log.Extend(d.new.Segments())
	p.log.noteEdit()
	if errors.Is(err, seglog.ErrInterrupted) {
		return p.log.fail(err)
	}
	for _, s := range d.snapshots {
		if err == nil && s.offset > 0 {
			err = p.snapshots.store(s.offset, s.data)
		}
	}
	if err == nil {
		err = p.manifest.storeDownloaded(c.mark)
	}
	if err == nil {
		err = p.log.saveTierMark(c.mark)
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	return nil
}

// MissingFromDisk returns the offsets that are only in the tier; there are none if from is not below to. It waits for a drop that
// is under way, and removes what an interrupted drop or download has left.
func (p *Partition) MissingFromDisk() (from, to int64, err error) {
	err = p.commit(removal.None(), func(c *change) error {
		from, to = c.logStart, p.LocalStart()
		return nil
	})
	return from, to, err
}
