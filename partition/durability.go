package partition

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// journalState is the link between a log and the journal of its log directory (partition.P14).
type journalState struct {
	// id is that of the ID file, or 0 if there certainly is none. Partition.changing guards it.
	id journal.ID
	// previous is the same for the file that renewID replaces. It stays set if that has failed.
	previous journal.ID
	// swapping is set while the manifest is due only because a swap is running. The stored one then fits both outcomes.
	swapping atomic.Bool
	// point is nil unless the journal may take appends.
	point atomic.Pointer[syncedEnd]
	// txnEnd is the end of the last transactional batch or marker that was appended since Open.
	txnEnd atomic.Int64
	// recovered is the end of what the recovery has synced. The recovery point also waits for the epoch file.
	recovered atomic.Int64
}

// syncedEnd says up to where every byte of the log is synced, in its segment or in the journal. It is immutable.
type syncedEnd struct {
	id journal.ID
	// end has the bounds from when the log ended there. It is nil before the first Flush.
	end *bounds
	at  time.Time
}

// advance moves the point up to end. It reports false if the log was detached since the caller saw the point from.
func (j *journalState) advance(from *syncedEnd, end *bounds) bool {
	for {
		old := j.point.Load()
		switch {
		case old == nil || from == nil || old.id != from.id:
			return false
		case old.end != nil && (old.end.LogEnd > end.LogEnd || old.end.activeBase > end.activeBase):
			return true
		case j.point.CompareAndSwap(old, &syncedEnd{old.id, end, time.Now()}):
			return true
		}
	}
}

// truncate needs Partition.mu.
func (j *journalState) truncate(to int64) {
	j.txnEnd.Store(min(j.txnEnd.Load(), to))
	j.recovered.Store(min(j.recovered.Load(), to))
}

// noteBatch must precede the publication of the log end.
func (j *journalState) noteBatch(b record.Batch) {
	if b.IsTransactional() {
		j.txnEnd.Store(b.NextOffset())
	}
}

// durability is a log as the owner of its syncs sees it.
type durability struct{ p *Partition }

// Durability is for a broker, which can make appends durable through a journal. Other programs use Flush and RecoveryPoint.
func (p *Partition) Durability() durability { return durability{p} }

// End is the offset below which all records survive a power failure. It is at least the recovery point.
func (d durability) End() int64 {
	end := max(d.p.RecoveryPoint(), d.p.journal.recovered.Load())
	if point := d.p.journal.point.Load(); point != nil && point.end != nil {
		return max(point.end.LogEnd, end)
	}
	return end
}

// TransactionalEnd is the end of the last transactional batch or marker that was appended since Open, or 0.
func (d durability) TransactionalEnd() int64 { return d.p.journal.txnEnd.Load() }

// Attached reports whether Attach has nothing to do.
func (d durability) Attached() bool { return d.p.journal.point.Load() != nil }

// Attach gives the log an ID file, so that the journal can take what is appended after the next Flush.
func (d durability) Attach() error {
	p := d.p
	p.changing.Lock()
	defer p.changing.Unlock()
	if err := p.Err(); err != nil || d.Attached() {
		return err
	}
	if err := p.detach(); err != nil { // completes one that has failed
		return err
	}
	if err := d.createID(); err != nil {
		return err
	}
	if err := p.log.syncFolder(); err != nil {
		return p.log.fail(err)
	}
	p.journal.point.Store(&syncedEnd{id: p.journal.id})
	return nil
}

// createID writes a new ID file without a sync. The caller holds changing.
func (d durability) createID() error {
	p := d.p
	if !p.manifest.tried.Load() { // After a power failure, the summary shows that Apache Kafka has not had the log since.
		p.mu.Lock()
		m := p.describeLocked(p.RecoveryPoint())
		p.mu.Unlock()
		p.manifest.overwrite(m)
	}
	p.journal.id = journal.NewID()
	return vfs.WriteFile(p.log.fs(), p.log.path(p.journal.id.FileName()), nil)
}

// Detach makes the log independent of the journal. Unlike Flush, it needs no space.
func (d durability) Detach() error {
	d.p.changing.Lock()
	defer d.p.changing.Unlock()
	if err := d.p.Err(); err != nil {
		return err
	}
	return d.p.detach()
}

// detach durably makes the log's entries in the journal void, after syncing what they hold. The caller holds changing.
func (p *Partition) detach() error {
	if p.journal.id == 0 {
		return nil
	}
	p.journal.point.Store(nil)
	return p.Durability().void(&p.journal.previous, &p.journal.id)
}

// void syncs what the entries with some IDs hold, durably removes their files, and clears the IDs.
func (d durability) void(ids ...*journal.ID) error {
	p := d.p
	for _, s := range p.log.Unsynced(p.RecoveryPoint()) {
		if err := unlessMissing(s.Sync()); err != nil {
			return p.log.ioFailed(err)
		}
	}
	for _, id := range ids {
		if *id == 0 {
			continue
		}
		if err := p.removeJournalID(*id); err != nil {
			return p.log.ioFailed(err)
		}
	}
	if err := p.log.syncFolder(); err != nil {
		return p.log.ioFailed(err)
	}
	for _, id := range ids {
		*id = 0
	}
	return nil
}

// beforeRewrite makes the log's present entries in the journal void (partition.P14). The caller holds changing.
func (d durability) beforeRewrite(c *change) error {
	onlySealed := c.swap != nil && !slices.Contains(c.swap.old, d.p.log.Active())
	if onlySealed && d.Attached() && d.p.Config().FlushMessages != math.MaxInt64 {
		return d.renewID()
	}
	return d.p.detach()
}

// renewID is detach for a log whose writes go on using the journal. Their entries get a new ID, and can only name the segment that
// is active now or a later one. Both ID files exist until the segments have what the old entries hold.
func (d durability) renewID() error {
	p, j := d.p, &d.p.journal
	j.previous = j.id
	if d.createID() != nil { // Detaching needs no space.
		return p.detach()
	}
	err := p.log.syncFolder()
	if err != nil {
		err = p.log.ioFailed(err)
	} else {
		j.switchID()
		err = d.void(&j.previous)
	}
	if err != nil {
		j.point.Store(nil) // The next Attach or rewrite removes both files.
	}
	return err
}

// switchID gives the point the log's present ID. Syncs that are running with the old one no longer move it.
func (j *journalState) switchID() {
	for {
		if old := j.point.Load(); j.point.CompareAndSwap(old, &syncedEnd{j.id, old.end, old.at}) {
			return
		}
	}
}

func (p *Partition) removeJournalID(id journal.ID) error {
	return unlessMissing(p.log.fs().Remove(p.log.path(id.FileName())))
}

// unsyncedTail is the part of the active segment that is not durable yet.
type unsyncedTail struct {
	journal.Range
	p       *Partition
	segment *segment.Segment
	from    *syncedEnd
	to      *bounds
}

// Tail is TailOrBypass without the reason. ok is false if the log needs a Flush.
func (d durability) Tail() (t unsyncedTail, ok bool) {
	t, bypass := d.TailOrBypass()
	return t, bypass == journal.NoBypass
}

// TailOrBypass returns what the journal must take to make the whole log durable, or the reason why that needs a Flush.
func (d durability) TailOrBypass() (t unsyncedTail, bypass journal.Bypass) {
	p := d.p
	from := p.journal.point.Load()
	to, s := p.log.bounds(), p.log.Active()
	switch {
	case p.log.isOffline() || (p.checks.manifestDue.Load() && !p.journal.swapping.Load()):
		return t, journal.Unavailable
	case from == nil || from.end == nil:
		return t, journal.Joining
	case from.end.activeBase != s.Base() || to.activeBase != s.Base() || s.Provisional():
		return t, journal.Rolled
	case to.endPos < from.end.endPos: // A truncation has just detached the log.
		return t, journal.Joining
	case to.endPos-from.end.endPos > journal.MaxEntry:
		return t, journal.Large
	}
	r := journal.Range{ID: from.id, Segment: s.Base(), Pos: from.end.endPos, Len: int(to.endPos - from.end.endPos), End: to.LogEnd}
	return unsyncedTail{r, p, s, from, to}, journal.NoBypass
}

// Read copies the bytes, which are normally in the page cache. They count only if Current holds afterwards.
func (t unsyncedTail) Read(data []byte) error {
	slice, err := t.segment.Slice(t.Pos, t.Len)
	if err != nil {
		return err
	}
	defer slice.Release()
	f, pos := slice.File()
	_, err = f.ReadAt(data, pos)
	return err
}

// Current reports whether the log still has those bytes.
func (t unsyncedTail) Current() bool {
	now := t.p.journal.point.Load()
	return now != nil && now.id == t.ID && !t.segment.Retired()
}

// Renewed reports whether the log has got another ID, under which the journal can take its tail.
func (t unsyncedTail) Renewed() bool {
	now := t.p.journal.point.Load()
	return now != nil && now.id != t.ID
}

// Journaled records that the journal has synced the bytes. It reports false if that no longer counts.
func (t unsyncedTail) Journaled() bool {
	return !t.p.log.isOffline() && t.p.journal.advance(t.from, t.to)
}

// lastSyncLocked is the time from which flush.ms counts.
func (p *Partition) lastSyncLocked() time.Time {
	if point := p.journal.point.Load(); point != nil && point.at.After(p.mu.flushed) {
		return point.at
	}
	return p.mu.flushed
}
