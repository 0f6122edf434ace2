package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Target is a partition directory that no open log uses. Replay fills in its results.
type Target struct {
	FS  vfs.FS
	Dir string

	// Journaled is set if the directory has an ID file.
	Journaled bool
	// Synced is an offset below which all records were once durable. It covers every damaged or missing entry that is known.
	Synced int64
	// Gap is set if a segment ended before the position of an entry.
	Gap bool

	segments []*segmentWrites
}

// segmentWrites are the entries of one segment that have not been written yet. Adjacent ones are joined.
type segmentWrites struct {
	base    int64
	pending []write
	// uncached is set once the page cache has been dropped from the first entry on.
	uncached bool
}

type write struct {
	pos  int64
	data []byte
}

// maxPending is how many bytes a replay collects before it writes them. It keeps no segment open, because there may be thousands.
const maxPending = 16 << 20

// Replay durably writes the entries of files into the targets that they belong to. each calls a
// function for 0 to n-1, possibly in parallel. Bytes that seem to be there are written too: after a failed sync they are only in memory.
func Replay(files []File, targets []*Target, each func(n int, fn func(i int))) (damage Damage, err error) {
	all := func(fn func(*Target) error) error {
		errs := make([]error, len(targets))
		each(len(targets), func(i int) { errs[i] = fn(targets[i]) })
		for _, err := range errs {
			if vfs.IsNoSpace(err) {
				return fmt.Errorf("the journal cannot be replayed; free as much space as the files journal-*.wal take, but do not "+
					"delete those, because they hold acknowledged records: %w", err)
			}
			if err != nil {
				return fmt.Errorf("the journal cannot be replayed: %w", err)
			}
		}
		return nil
	}
	byID, err := index(targets)
	if err != nil || len(byID) == 0 {
		return damage, err
	}
	pending := 0
	collect := func(e entry) {
		for _, t := range byID[e.ID] {
			t.add(e)
			pending += e.Len
		}
	}
	for _, f := range files {
		bad, err := f.read(collect, func() error {
			if pending < maxPending {
				return nil
			}
			pending = 0
			return all((*Target).write)
		})
		if vfs.IsReadError(err) {
			return damage, fmt.Errorf("the journal cannot be read; if the error stays, replace the file with a copy that has "+
				"zeros for the bad blocks (dd conv=noerror,sync): %w", err)
		}
		if err != nil {
			return damage, err
		}
		damage = max(damage, bad)
	}
	if err := all((*Target).write); err != nil {
		return damage, err
	}
	return damage, all((*Target).sync)
}

// index finds the ID files. A directory that was copied after the crash shares its ID, and needs the same entries.
func index(targets []*Target) (map[ID][]*Target, error) {
	byID := map[ID][]*Target{}
	for _, t := range targets {
		names, err := vfs.ReadNames(t.FS, t.Dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("the journal cannot be replayed: %w", err)
		}
		for _, id := range FindIDs(names) {
			byID[id], t.Journaled = append(byID[id], t), true
		}
	}
	return byID, nil
}

// hasBatches reports whether a segment has good batches in a range, as it does unless the power has failed.
func (t *Target) hasBatches(r Range) bool {
	own := make([]byte, r.Len)
	err := t.withSegment(r.Segment, func(f vfs.File) error {
		_, err := f.ReadAt(own, r.Pos)
		return err
	})
	return err == nil && goodBatches(own, r)
}

func goodBatches(data []byte, r Range) bool {
	size, end := 0, int64(-1)
	for b, err := range record.Split(data) {
		if err != nil || b.VerifyCRC() != nil {
			return false
		}
		size, end = size+len(b), b.NextOffset()
	}
	return size == r.Len && end == r.End
}

// add also takes damaged records, from which a repair can still tell how a transaction has ended.
func (t *Target) add(e entry) {
	r, data := e.Range, e.data
	if e.doubtful && t.hasBatches(r) {
		return
	}
	if e.doubtful {
		t.Synced = max(t.Synced, r.End)
	} else if len(data) >= 8 { // an entry begins with a batch, and that with its offset
		t.Synced = max(t.Synced, int64(binary.BigEndian.Uint64(data)))
	}
	if n := len(t.segments); n == 0 || t.segments[n-1].base != r.Segment {
		t.segments = append(t.segments, &segmentWrites{base: r.Segment})
	}
	s := t.segments[len(t.segments)-1]
	if n := len(s.pending); n == 0 || s.pending[n-1].pos+int64(len(s.pending[n-1].data)) != r.Pos {
		s.pending = append(s.pending, write{pos: r.Pos})
	}
	last := &s.pending[len(s.pending)-1]
	last.data = append(last.data, data...)
}

func (t *Target) write() error {
	for _, s := range t.segments {
		pending := s.pending
		if s.pending = nil; len(pending) == 0 {
			continue
		}
		err := t.withSegment(s.base, func(f vfs.File) error {
			size, err := f.Size()
			if err == nil && !s.uncached { // What a failed write has left there would look durable after the next sync, and not be.
				s.uncached, err = true, f.DropCache(pending[0].pos/vfs.CacheUnit*vfs.CacheUnit, 0)
			}
			for i := 0; err == nil && i < len(pending); i++ {
				w := pending[i]
				t.Gap, size = t.Gap || w.pos > size, max(size, w.pos+int64(len(w.data)))
				_, err = f.WriteAt(w.data, w.pos)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *Target) sync() error {
	for _, s := range t.segments {
		if err := t.withSegment(s.base, vfs.File.Sync); err != nil {
			return err
		}
	}
	return nil
}

// withSegment skips a segment that has been deleted (journal.J2).
func (t *Target) withSegment(base int64, fn func(vfs.File) error) error {
	f, err := t.FS.Open(filepath.Join(t.Dir, segment.FileName(base, segment.LogSuffix)), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(fn(f), f.Close())
}
