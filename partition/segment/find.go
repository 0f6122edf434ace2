package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"sort"
	"sync"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// Found is where a batch lies.
type Found struct {
	Header record.Header
	Pos    int64
}

// End is the position after the batch.
func (f Found) End() int64 { return f.Pos + f.Header.Size() }

// chunkSize is how much of a log is read at once in search of a batch: about what lies between two index entries.
const chunkSize = 8 << 10

var chunks = sync.Pool{New: func() any { b := make([]byte, chunkSize); return &b }}

// Find returns the first good batch that ends at or after an offset; ok is false when all end before it. The caller must look at
// Holes afterwards, which may lie before that batch.
func (s *Segment) Find(offset int64) (found Found, ok bool, err error) {
	for {
		holes := s.holes.Load()
		ok = false
		err = s.search(offset, func(f Found) bool {
			if ok || f.Header.LastOffset() < offset {
				return !ok
			}
			found, ok = f, true
			return f.Header.BaseOffset > offset // only the next batch tells a gap from a wrong base offset
		})
		if err != nil || s.holes.Load() == holes {
			return found, ok && err == nil, err
		}
	}
}

// search is Headers from a batch on that does not end after an offset. An index entry that leads elsewhere is not followed (S1).
func (s *Segment) search(offset int64, fn func(Found) bool) error {
	e, err := s.floor(offset)
	if err != nil {
		return err
	}
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	if e.pos != 0 {
		if err := s.walk(f, int64(e.pos), s.base+int64(e.rel), fn); !errors.Is(err, errEntry) {
			return err
		}
		s.SuspectIndex()
	}
	return s.headersIn(f, 0, fn)
}

// FindTime returns the first batch that holds a record of time ms or later; ok is false when there is none.
func (s *Segment) FindTime(ms int64) (found Found, ok bool, err error) {
	if newest, _, err := s.MaxTime(); err != nil || newest < ms {
		return Found{}, false, err
	}
	e, err := s.floorTime(ms)
	if err != nil {
		return Found{}, false, err
	}
	var pos int64
	if e.ts != model.NoTimestamp {
		at, ok, err := s.Find(s.base + int64(e.rel))
		if err != nil {
			return Found{}, false, err
		}
		if ok && at.Header.MaxTimestamp == e.ts { // mutant: trust-time-index
			pos = at.Pos
		} else if len(s.Holes()) == 0 {
			s.SuspectIndex()
		}
	}
	return s.firstFrom(pos, func(h record.Header) bool { return h.MaxTimestamp >= ms })
}

// firstFrom walks the headers from pos on.
func (s *Segment) firstFrom(pos int64, want func(record.Header) bool) (found Found, ok bool, err error) {
	err = s.Headers(pos, func(f Found) bool {
		if want(f.Header) { // by value: a pointer would move every header to the heap
			found, ok = f, true
		}
		return !ok
	})
	return found, ok, err
}

// Headers calls fn for each batch from position pos on until it returns false. It reads headers, not records. It skips
// holes, those that it finds included.
func (s *Segment) Headers(pos int64, fn func(Found) bool) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	return s.headersIn(f, pos, fn)
}

func (s *Segment) headersIn(f vfs.File, pos int64, fn func(Found) bool) error {
	return s.walk(f, pos, model.NoOffset, fn)
}

// walk reads the headers from pos on. If pos comes from the index, indexed is the offset of that entry.
func (s *Segment) walk(f vfs.File, pos, indexed int64, fn func(Found) bool) error {
	chunk := chunks.Get().(*[]byte)
	defer chunks.Put(chunk)
	size, holes := s.size.Load(), holesFrom(s.Holes(), pos)
	if indexed >= 0 && (pos < 0 || pos >= size || len(holes) > 0 && holes[0].Pos <= pos && holes[0].From > indexed) {
		return errEntry
	}
	next := model.NoOffset // the offset that is due, if known
	if pos == 0 {
		next = s.base
	}
	var have []byte                // what was read of the file from pos on
	last, failed := pos, int64(-1) // the positions of the last batch and of the last error
	for {
		for ; len(holes) > 0 && holes[0].Pos <= pos; holes = holes[1:] {
			if holes[0].End > pos {
				pos, indexed, have = holes[0].End, model.NoOffset, nil
			}
			next = model.NoOffset
		}
		if pos >= size {
			break
		}
		h, err := nextHeader(f, &have, (*chunk)[:min(int64(chunkSize), size-pos)], pos)
		switch {
		case errors.Is(err, ErrUnreadable):
		case err != nil && !errors.Is(err, record.ErrCorrupt):
			return err
		case indexed >= 0 && (err != nil || h.LastOffset() > indexed): // mutant: trust-index
			return errEntry
		case err != nil:
		case pos+h.Size() > size:
			err = fmt.Errorf("%w: %d bytes, %d left", record.ErrCorrupt, h.Size(), size-pos)
		case h.BaseOffset != next && next >= 0:
			err = s.checkStep(next, h.BaseOffset)
		}
		if err != nil {
			if pos == failed {
				return fmt.Errorf("%s at position %d: %w", s.log.path(), pos, err)
			}
			failed = pos
			if pos, err = s.passDamage(last, pos, err); err != nil {
				return err
			}
			holes, last, next, indexed, have = holesFrom(s.Holes(), pos), pos, model.NoOffset, model.NoOffset, nil
			continue
		}
		if !fn(Found{h, pos}) {
			return nil
		}
		last, pos, next, indexed = pos, pos+h.Size(), h.LastOffset()+1, model.NoOffset
		have = have[min(int64(len(have)), h.Size()):]
	}
	if next < 0 {
		return nil
	}
	return s.checkEnd(last, next, size)
}

// nextHeader parses the header at pos. have is what was read from there on; if that is too little, it is read into buf.
func nextHeader(f vfs.File, have *[]byte, buf []byte, pos int64) (record.Header, error) {
	if len(*have) < record.HeaderSize {
		n, err := readAt(f, buf, pos)
		if err != nil && !errors.Is(err, io.EOF) && (n < record.HeaderSize || !errors.Is(err, ErrUnreadable)) {
			return record.Header{}, err
		}
		*have = buf[:n]
	}
	return record.ParseHeader(*have)
}

// floor returns the last index entry that is not above an offset. Its position is 0 if there is none.
func (s *Segment) floor(offset int64) (e offsetEntry, err error) {
	rel := offset - s.base
	if rel <= 0 || s.IndexSuspect() {
		return e, nil
	}
	s.idx.RLock()
	if s.idx.entries != nil {
		defer s.idx.RUnlock()
		return s.floorInMemory(rel), nil
	}
	s.idx.RUnlock()
	err = s.withIndexes(func(offsets, _ table) error {
		i, err := lastAtMost(offsets, func(b []byte) bool { return int64(parseOffsetEntry(b).rel) > rel })
		if err != nil || i < 0 {
			return err
		}
		var buf [timeEntrySize]byte
		b, err := offsets.entry(i, &buf)
		if err == nil {
			e = parseOffsetEntry(b)
		}
		return err
	})
	return e, err
}

func (s *Segment) floorInMemory(rel int64) offsetEntry {
	lo, hi := 0, len(s.idx.offsets)
	for lo < hi {
		if m := (lo + hi) / 2; int64(s.idx.offsets[m].rel) <= rel {
			lo = m + 1
		} else {
			hi = m
		}
	}
	if lo == 0 {
		return offsetEntry{}
	}
	return s.idx.offsets[lo-1]
}

// floorTime returns the last entry of the time index that is not above a time. Its time is -1 if there is none.
func (s *Segment) floorTime(ms int64) (e timeEntry, err error) {
	e.ts = model.NoTimestamp
	if s.IndexSuspect() {
		return e, nil
	}
	s.idx.RLock()
	if s.idx.entries != nil {
		defer s.idx.RUnlock()
		for i := len(s.idx.times) - 1; i >= 0; i-- {
			if s.idx.times[i].ts <= ms {
				return s.idx.times[i], nil
			}
		}
		return e, nil
	}
	s.idx.RUnlock()
	err = s.withIndexes(func(_, times table) error {
		i, err := lastAtMost(times, func(b []byte) bool { return parseTimeEntry(b).ts > ms })
		if err != nil || i < 0 {
			return err
		}
		var buf [timeEntrySize]byte
		b, err := times.entry(i, &buf)
		if err == nil {
			e = parseTimeEntry(b)
		}
		return err
	})
	return e, err
}

// withIndexes runs fn with the index files of a sealed segment. Files that are missing count as empty: a search then
// begins at the start of the segment.
func (s *Segment) withIndexes(fn func(offsets, times table) error) error {
	err := s.useIndexes(fn)
	// A file may have shrunk or gone since its entries were counted.
	if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) || vfs.IsReadError(err) {
		s.SuspectIndex()
		return fn(fileTable{}, fileTable{})
	}
	return err
}

func (s *Segment) useIndexes(fn func(offsets, times table) error) error {
	s.idx.Lock()
	if s.idx.files == nil {
		files, err := s.openIndexes()
		if err != nil {
			s.idx.Unlock()
			return err
		}
		s.idx.files = files
	}
	files := s.idx.files
	s.idx.Unlock()
	if !files.present {
		return fn(fileTable{}, fileTable{})
	}
	of, err := files.offsets.acquire()
	if err != nil {
		return err
	}
	defer files.offsets.release()
	tf, err := files.times.acquire()
	if err != nil {
		return err
	}
	defer files.times.release()
	return fn(fileTable{of, files.offsetN, offsetEntrySize}, fileTable{tf, files.timeN, timeEntrySize})
}

// openIndexes counts the entries of the index files, without the zeros behind them.
func (s *Segment) openIndexes() (*indexFiles, error) {
	offsets, err := readTable(s.in.FS, s.path(OffsetSuffix), offsetEntrySize)
	var times []byte
	if err == nil {
		times, err = readTable(s.in.FS, s.path(TimeSuffix), timeEntrySize)
	}
	f := &indexFiles{offsets: &file{s: s, kind: offsetFile}, times: &file{s: s, kind: timeFile}}
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	f.present, f.offsetN, f.timeN = err == nil, len(offsets)/offsetEntrySize, len(times)/timeEntrySize
	return f, err
}

// ReadBatch reads one whole batch into buf, growing it when needed, and verifies it. After a record.ErrCorrupt the batch lies in a
// hole, if the segment has an owner.
func (s *Segment) ReadBatch(at Found, buf []byte) (record.Batch, error) {
	n := int(at.Header.Size())
	if cap(buf) < n {
		buf = make([]byte, n)
	}
	buf = buf[:n]
	f, err := s.log.acquire()
	if err != nil {
		return nil, err
	}
	defer s.log.release()
	n, err = readAt(f, buf, at.Pos)
	if errors.Is(err, ErrUnreadable) {
		return nil, s.corrupt(at.Pos, err)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s at position %d: %w", s.log.path(), at.Pos, err)
	}
	b, err := record.ParseBatch(buf[:n])
	if err == nil {
		err = b.VerifyCRC()
	}
	if err != nil {
		return nil, s.corrupt(at.Pos, err)
	}
	return b, nil
}

// Slice is a range of bytes of a log file. It holds whole batches, except that the last one may be cut. The file stays
// open and readable until Release. A nil Slice is empty.
type Slice struct {
	file *file
	f    vfs.File
	pos  int64
	n    int
}

// Slice returns n bytes from pos on; the caller releases it. The range must lie below Size.
func (s *Segment) Slice(pos int64, n int) (*Slice, error) {
	f, err := s.log.acquire()
	if err != nil {
		return nil, err
	}
	return &Slice{file: &s.log, f: f, pos: pos, n: n}, nil
}

// Len is the number of bytes.
func (r *Slice) Len() int {
	if r == nil {
		return 0
	}
	return r.n
}

// File returns the file and the range's position in it, for sendfile. Not to be called on an empty one.
func (r *Slice) File() (f vfs.File, pos int64) { return r.f, r.pos }

// Headers calls fn for each whole batch until it returns false. It reads headers, not records.
func (r *Slice) Headers(fn func(Found) bool) error {
	if r.Len() == 0 {
		return nil
	}
	end := r.pos + int64(r.n)
	return r.file.s.headersIn(r.f, r.pos, func(f Found) bool { return f.End() <= end && fn(f) && f.End() < end })
}

// Narrow reduces the range to the file positions [pos, end), which must lie inside it.
func (r *Slice) Narrow(pos, end int64) { r.pos, r.n = pos, int(end-pos) }

// ReadAll returns the bytes in new memory.
func (r *Slice) ReadAll() ([]byte, error) {
	if r.Len() == 0 {
		return nil, nil
	}
	b := make([]byte, r.n)
	_, err := readAt(r.f, b, r.pos)
	if errors.Is(err, ErrUnreadable) {
		r.FindUnreadable()
	}
	return b, err
}

// Release releases the file. It must be called once; the Slice is not usable afterwards.
func (r *Slice) Release() {
	if r != nil && r.file != nil {
		r.file.release()
		r.file = nil
	}
}

// Last calls fn with the header of the last good batch, if there is one. ErrIndex means that the index points past the log.
func (s *Segment) Last(fn func(record.Header)) error {
	e, err := s.floor(math.MaxInt64)
	if err != nil {
		return err
	}
	if int64(e.pos) >= s.size.Load() {
		return fmt.Errorf("%w: %s points behind the end of its log", ErrIndex, s.path(OffsetSuffix))
	}
	var last Found
	err = s.search(math.MaxInt64, func(f Found) bool { last = f; return true })
	if err == nil && last.Header.Length > 0 {
		fn(last.Header)
	}
	return err
}

// DamagedAt reports whether the bytes where a scan stopped are corruption rather than a torn tail. A crash leaves a short
// write, or unwritten sectors that read as zeros. A complete batch without such sectors that is followed by a good batch
// must have been damaged later.
func (s *Segment) DamagedAt(pos int64) bool {
	f, err := s.log.acquire()
	if err != nil {
		return false
	}
	defer s.log.release()
	w := window{f: f, size: s.Size(), buf: make([]byte, 0, chunkSize)}
	h, ok := w.peek(pos)
	if !ok {
		return false
	}
	next, err := w.verify(pos + h.Size())
	if err != nil {
		return false
	}
	torn, err := s.LooksTorn(Hole{From: next.BaseOffset, Pos: pos, End: pos + h.Size()})
	return err == nil && !torn
}

const sectorSize = 512

// NextTime is FindTime for the batches after one that was found.
func (s *Segment) NextTime(after Found, ms int64) (found Found, ok bool, err error) {
	return s.firstFrom(after.End(), func(h record.Header) bool { return h.MaxTimestamp >= ms })
}

// OffsetUpperBound returns an offset above all batches that start before pos. It need not be the smallest such offset.
func (s *Segment) OffsetUpperBound(pos int64) (offset int64, err error) {
	e, ok, err := s.entryFrom(pos)
	if err != nil || !ok || s.IndexSuspect() {
		return math.MaxInt64, err
	}
	offset = s.base + int64(e.rel) + 1
	f, err := s.log.acquire()
	if err != nil {
		return 0, err
	}
	defer s.log.release()
	// A bound that is too low would hide aborted transactions, so the log has to confirm it (S1).
	w := window{f: f, size: s.Size()}
	if h, ok := w.peek(int64(e.pos)); !ok || h.LastOffset() >= offset {
		return math.MaxInt64, nil
	}
	return offset, nil
}

// entryFrom returns the first index entry at or after a position.
func (s *Segment) entryFrom(pos int64) (e offsetEntry, ok bool, err error) {
	s.idx.RLock()
	if s.idx.entries != nil {
		defer s.idx.RUnlock()
		list := s.idx.offsets
		if i := sort.Search(len(list), func(i int) bool { return int64(list[i].pos) >= pos }); i < len(list) {
			return list[i], true, nil
		}
		return e, false, nil
	}
	s.idx.RUnlock()
	err = s.withIndexes(func(offsets, _ table) error {
		i, err := lastAtMost(offsets, func(b []byte) bool { return int64(parseOffsetEntry(b).pos) >= pos })
		if err != nil || i+1 >= offsets.len() {
			return err
		}
		var buf [timeEntrySize]byte
		b, err := offsets.entry(i+1, &buf)
		e, ok = parseOffsetEntry(b), err == nil
		return err
	})
	return e, ok && int64(e.pos) >= pos, err
}
