package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sort"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

const (
	offsetEntrySize = 8
	timeEntrySize   = 12
)

// offsetEntry means that the batch at pos ends with the offset base + rel.
type offsetEntry struct {
	rel uint32
	pos int32
}

// timeEntry means that ts is the largest time up to and including the batch that ends with the offset base + rel.
type timeEntry struct {
	ts  int64
	rel uint32
}

func parseOffsetEntry(b []byte) offsetEntry {
	return offsetEntry{rel: binary.BigEndian.Uint32(b), pos: int32(binary.BigEndian.Uint32(b[4:]))}
}

func (e offsetEntry) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, e.rel)
	return binary.BigEndian.AppendUint32(dst, uint32(e.pos))
}

func parseTimeEntry(b []byte) timeEntry {
	return timeEntry{ts: int64(binary.BigEndian.Uint64(b)), rel: binary.BigEndian.Uint32(b[8:])}
}

func (e timeEntry) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.ts))
	return binary.BigEndian.AppendUint32(dst, e.rel)
}

// table is an index as a search sees it: n entries in ascending order.
type table interface {
	len() int
	entry(i int, buf *[timeEntrySize]byte) ([]byte, error)
	entries(from, to int, buf []byte) ([]byte, error)
}

// fileTable is an index file.
type fileTable struct {
	f    vfs.File
	n    int
	size int // of an entry
}

func (t fileTable) len() int { return t.n }

func (t fileTable) entry(i int, buf *[timeEntrySize]byte) ([]byte, error) {
	return t.entries(i, i+1, buf[:])
}

func (t fileTable) entries(from, to int, buf []byte) ([]byte, error) {
	b := buf[:(to-from)*t.size]
	_, err := t.f.ReadAt(b, int64(from)*int64(t.size))
	return b, err
}

// entriesPerRead is how many entries a search reads together at its end. That costs less than the nine reads which it replaces.
const entriesPerRead = 512

// lastAtMost returns the index of the last entry for which over is false, -1 when there is none. Entries for which over is
// true stand after all others.
func lastAtMost(t table, over func(b []byte) bool) (int, error) {
	if t.len() == 0 {
		return -1, nil
	}
	buf := chunks.Get().(*[]byte)
	defer chunks.Put(buf)
	from, to := 0, t.len()
	for to-from > entriesPerRead {
		middle := (from + to) / 2
		switch b, err := t.entries(middle, middle+1, *buf); {
		case err != nil:
			return -1, err
		case over(b):
			to = middle
		default:
			from = middle + 1
		}
	}
	b, err := t.entries(from, to, *buf)
	if err != nil {
		return -1, err
	}
	size := len(b) / (to - from)
	return from + sort.Search(to-from, func(i int) bool { return over(b[i*size:][:size]) }) - 1, nil
}

// countTable counts the entries of an index file, without a partial last one and the trailing zeros of a preallocated file. A
// missing file is fs.ErrNotExist.
func countTable(fsys vfs.FS, path string, entrySize int) (int32, error) {
	f, err := fsys.Open(path, os.O_RDONLY, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	size, err := f.Size()
	t := fileTable{f, int(min(size, math.MaxInt32)) / entrySize, entrySize}
	if err != nil || t.n == 0 {
		return 0, err
	}
	if b, err := t.entry(t.n-1, new([timeEntrySize]byte)); err != nil || !allZero(b) {
		return int32(t.n), err
	}
	last, err := lastAtMost(t, allZero)
	return int32(max(1, last+1)), err // The first entry may really consist of zeros.
}

// readTableRange reads the entries from from up to to. A file that lacks some is an io.EOF.
func readTableRange(fsys vfs.FS, path string, entrySize int, from, to int32) ([]byte, error) {
	if from == to {
		return nil, nil
	}
	f, err := fsys.Open(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if to < from || size < int64(to)*int64(entrySize) {
		return nil, fmt.Errorf("%s does not have %d entries: %w", path, to, io.EOF)
	}
	b := make([]byte, int(to-from)*entrySize)
	if _, err := f.ReadAt(b, int64(from)*int64(entrySize)); err != nil {
		return nil, err
	}
	return b, nil
}

// readTable reads the last entries of an index file, up to a limit.
func readTable(fsys vfs.FS, path string, entrySize int, limit int32) ([]byte, error) {
	n, err := countTable(fsys, path, entrySize)
	if err != nil {
		return nil, err
	}
	return readTableRange(fsys, path, entrySize, max(0, n-limit), n)
}

func allZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// writeTable replaces an index file. It is not synced: an index that does not survive a crash is rebuilt (segment.S1).
func writeTable(fsys vfs.FS, path string, b []byte) error {
	_, err := writeTableFrom(fsys, path, 0, b)
	return err
}

// writeTableFrom replaces an index file from a position on, and returns its former size. The file is not emptied first, so a power
// failure cannot take synced entries that stay the same.
func writeTableFrom(fsys vfs.FS, path string, at int64, b []byte) (before int64, err error) {
	f, err := fsys.Open(path, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return 0, err
	}
	before, err = f.Size()
	if end := at + int64(len(b)); err == nil && before > end {
		err = f.Truncate(end)
	}
	if err == nil && len(b) > 0 {
		_, err = f.WriteAt(b, at)
	}
	return before, errors.Join(err, f.Close())
}

// loadOffsets reads an offset index and checks that it is one for a log of size bytes: ascending, inside the log.
func loadOffsets(fsys vfs.FS, path string, logSize int64) ([]offsetEntry, error) {
	b, err := readTable(fsys, path, offsetEntrySize, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	return parseOffsets(b, path, logSize)
}

func parseOffsets(b []byte, path string, logSize int64) ([]offsetEntry, error) {
	entries := make([]offsetEntry, 0, len(b)/offsetEntrySize)
	for ; len(b) > 0; b = b[offsetEntrySize:] {
		e := parseOffsetEntry(b)
		if n := len(entries); int64(e.pos) >= logSize || e.pos < 0 || n > 0 && (e.pos <= entries[n-1].pos || e.rel <= entries[n-1].rel) {
			return nil, fmt.Errorf("%s: the entry for position %d does not fit its log of %d bytes", path, e.pos, logSize)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// loadTimes reads a time index and checks that it ascends.
func loadTimes(fsys vfs.FS, path string) ([]timeEntry, error) {
	b, err := readTable(fsys, path, timeEntrySize, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	return parseTimes(b, path)
}

func parseTimes(b []byte, path string) ([]timeEntry, error) {
	entries := make([]timeEntry, 0, len(b)/timeEntrySize)
	for ; len(b) > 0; b = b[timeEntrySize:] {
		e := parseTimeEntry(b)
		if n := len(entries); n > 0 && (e.ts < entries[n-1].ts || e.rel < entries[n-1].rel) {
			return nil, fmt.Errorf("%s: the entry for time %d is out of order", path, e.ts)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// Aborted is an entry of the transaction index: the transaction of a producer from FirstOffset on was aborted by the marker
// at LastOffset. LastStableOffset is where the last stable offset stood once the marker was replicated.
type Aborted struct {
	ProducerID                                int64
	FirstOffset, LastOffset, LastStableOffset int64
}

const (
	abortedSize    = 34
	abortedVersion = 0
)

func (a Aborted) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, abortedVersion)
	for _, v := range [...]int64{a.ProducerID, a.FirstOffset, a.LastOffset, a.LastStableOffset} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(v))
	}
	return dst
}

// parseAborted reads a transaction index. base is the segment's base offset.
func parseAborted(b []byte, base int64) ([]Aborted, error) {
	if len(b)%abortedSize != 0 {
		return nil, fmt.Errorf("%d bytes are no whole number of entries of %d", len(b), abortedSize)
	}
	list := make([]Aborted, 0, len(b)/abortedSize)
	for ; len(b) > 0; b = b[abortedSize:] {
		if v := binary.BigEndian.Uint16(b); v != abortedVersion {
			return nil, fmt.Errorf("entry %d has version %d, only %d is known", len(list), v, abortedVersion)
		}
		u := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[2+8*i:])) }
		a := Aborted{u(0), u(1), u(2), u(3)}
		if a.LastOffset < base || a.FirstOffset > a.LastOffset {
			return nil, fmt.Errorf("entry %d with marker at %d and first offset %d does not belong to a segment from %d on", len(list), a.LastOffset, a.FirstOffset, base)
		}
		list = append(list, a)
	}
	return list, nil
}
