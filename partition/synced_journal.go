package partition

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition/segment"
)

// A journal lets one sync cover small appends to many logs. Each of its entries has some bytes of a segment, their position, and the ID of
// the log. After a crash, the broker writes them into the segments again, but only if the folder still has the file with that ID.
//
// So while an ID file exists, the segments that its entries name may only grow or be deleted (partition.P14). Say that the journal has offsets
// 100 to 199, that the log is truncated to 120, and that it gets other records there. A replay would write the old ones over them. Before
// such a change, commit therefore syncs what the entries hold, and durably removes the ID file.

// journaledEnd says up to where every byte of the log is synced, in its segment or in the journal. It is immutable.
type journaledEnd struct {
	id journal.ID
	// end has the bounds from when the log ended there. It is nil before the first Flush.
	end *bounds
	at  time.Time
}

// Attached reports whether Attach has nothing to do.
func (s *syncState) Attached() bool { return s.journaled.Load() != nil }

// journalPosition is what a sync has to note before it begins, for advanceJournaled. It is nil if the log is not attached.
func (s *syncState) journalPosition() *journaledEnd { return s.journaled.Load() }

// advanceJournaled follows a sync up to end. It reports false if the ID has gone since that sync began, because it may then have covered
// records that a truncation has replaced.
func (s *syncState) advanceJournaled(from *journaledEnd, end *bounds) bool {
	for {
		old := s.journaled.Load()
		if old == nil || from == nil || old.id != from.id {
			return false
		}
		if old.end != nil && (old.end.LogEnd > end.LogEnd || old.end.activeBase > end.activeBase) { // A later sync has come first.
			return true
		}
		if s.journaled.CompareAndSwap(old, &journaledEnd{old.id, end, time.Now()}) {
			return true
		}
	}
}

// The methods from here to removeIDAtClose need changing.

func (s *syncState) hasID() bool { return s.id != 0 }

// createID writes a new ID file without a sync.
func (s *syncState) createID() (journal.ID, error) {
	s.id = journal.NewID()
	return s.id, vfs.WriteFile(s.log.fs(), s.log.path(s.id.FileName()), nil)
}

// attachAs lets the journal take appends under an ID whose file is durable now. It returns nil if a change has removed that file since.
func (s *syncState) attachAs(id journal.ID) *journaledEnd {
	if id == 0 || id != s.id {
		return nil
	}
	attached := &journaledEnd{id: id}
	s.journaled.Store(attached)
	return attached
}

// detach durably makes the log's entries in the journal void. It needs no space.
func (s *syncState) detach() error {
	if s.id == 0 {
		return nil
	}
	s.journaled.Store(nil)
	return s.voidIDs(&s.previousID, &s.id)
}

// renewID is detach for a log whose writes go on using the journal, so that they do not wait for a swap of sealed segments. Their entries
// get a new ID, and can only name the segment that is active now or a later one. Both ID files exist until the old entries are not needed.
func (s *syncState) renewID() error {
	s.previousID = s.id
	if _, err := s.createID(); err != nil { // Detaching needs no space.
		return s.detach()
	}
	err := s.log.syncFolder()
	if err != nil {
		err = s.log.ioFailed(err)
	} else {
		s.switchID()
		err = s.voidIDs(&s.previousID)
	}
	if err != nil {
		s.journaled.Store(nil) // The next Attach or rewrite removes both files.
	}
	return err
}

// switchID puts the new ID into effect. Syncs that are running with the old one no longer count.
func (s *syncState) switchID() {
	for {
		old := s.journaled.Load()
		if s.journaled.CompareAndSwap(old, &journaledEnd{s.id, old.end, old.at}) {
			return
		}
	}
}

// voidIDs durably removes the files of some IDs, and clears those. It syncs the segments first, because the journal may have the only
// durable copy of records that were acknowledged.
func (s *syncState) voidIDs(ids ...*journal.ID) error {
	for _, seg := range s.log.Unsynced(s.recoveryPoint()) {
		if err := unlessMissing(seg.Sync()); err != nil {
			return s.log.ioFailed(err)
		}
	}
	for _, id := range ids {
		if *id == 0 {
			continue
		}
		if err := s.removeID(*id); err != nil {
			return s.log.ioFailed(err)
		}
	}
	if err := s.log.syncFolder(); err != nil {
		return s.log.ioFailed(err)
	}
	for _, id := range ids {
		*id = 0
	}
	return nil
}

func (s *syncState) removeID(id journal.ID) error {
	return unlessMissing(s.log.fs().Remove(s.log.path(id.FileName())))
}

// removeIDsAtOpen takes the names in the folder. The caller of Open has replayed the journal, and the recovery syncs the removal.
func (s *syncState) removeIDsAtOpen(names []string) error {
	for _, id := range journal.FindIDs(names) {
		if err := s.removeID(id); err != nil {
			return err
		}
	}
	return nil
}

func (s *syncState) removeIDAtClose() {
	if s.id != 0 {
		_ = s.removeID(s.id) // Otherwise the next Open does it.
	}
}

// unsyncedTail is the part of the active segment that is not durable yet.
type unsyncedTail struct {
	journal.Range
	synced  *syncState
	segment *segment.Segment
	from    *journaledEnd
	to      *bounds
}

// tail returns what the journal must take, or the reason why it cannot. It holds only bytes of one segment that has its plain name, because
// a replay creates no file.
func (s *syncState) tail() (t unsyncedTail, bypass journal.Bypass) {
	from := s.journaled.Load()
	to, active := s.log.bounds(), s.log.Active()
	switch {
	case from == nil || from.end == nil:
		return t, journal.Joining
	case from.end.activeBase != active.Base() || to.activeBase != active.Base() || active.Provisional():
		return t, journal.Rolled
	case to.endPos < from.end.endPos: // A truncation has just detached the log.
		return t, journal.Joining
	case to.endPos-from.end.endPos > journal.MaxEntry:
		return t, journal.Large
	}
	r := journal.Range{ID: from.id, Segment: active.Base(), Pos: from.end.endPos, Len: int(to.endPos - from.end.endPos), End: to.LogEnd}
	return unsyncedTail{r, s, active, from, to}, journal.NoBypass
}

// Read copies the bytes, which are in the tail cache or normally in the page cache. They count only if Current holds afterwards.
func (t unsyncedTail) Read(data []byte) error {
	slice, err := t.segment.Slice(t.Pos, t.Len)
	if err != nil {
		return err
	}
	defer slice.Release()
	if slice.CopyIfCached(data) {
		return nil
	}
	f, pos := slice.File()
	_, err = f.ReadAt(data, pos)
	return err
}

// Current reports whether the log still has those bytes.
func (t unsyncedTail) Current() bool {
	now := t.synced.journaled.Load()
	return now != nil && now.id == t.ID && !t.segment.Retired()
}

// Renewed reports whether the log has got another ID, under which the journal can take its tail.
func (t unsyncedTail) Renewed() bool {
	now := t.synced.journaled.Load()
	return now != nil && now.id != t.ID
}

// Journaled records that the journal has synced the bytes. It reports false if that no longer counts.
func (t unsyncedTail) Journaled() bool {
	return !t.synced.log.isOffline() && t.synced.advanceJournaled(t.from, t.to)
}
