package journal

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// sectorSize is the unit in which a power failure tears a write.
const sectorSize = 512

// Damage is the state of a journal. A higher value is worse.
type Damage uint8

const (
	// Intact includes a last group that a power failure has torn.
	Intact Damage = iota
	// Located means that only records are damaged. Target.Synced covers them, so the recovery of their logs finds holes.
	Located
	// Unlocated means that entries are missing, so any log with an ID file may have lost its end.
	Unlocated
)

// read calls visit for all entries that it can find, also in and behind damage, and afterGroup from time to time.
func (f File) read(visit func(entry), afterGroup func() error) (Damage, error) {
	file, err := f.fs.Open(f.Path(), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return f.absent()
	}
	if err != nil {
		return Intact, err
	}
	defer func() { _ = file.Close() }() // it was only read
	s, size, err := f.beginScan(file, visit)
	if err != nil {
		return Intact, err
	}
	in := bufio.NewReaderSize(io.NewSectionReader(file, firstGroup, max(0, size-firstGroup)), int(min(size+blockSize, int64(f.format.maxGroup()))))
	for s.pos < size {
		b, err := in.Peek(sectorSize)
		n := groupLength(b, f.format, f.salt)
		if err == nil && n > 0 {
			b, err = in.Peek(int(min(int64(n), size-s.pos)))
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return s.damage, err
		}
		if f.format == Stamped {
			clearOldSectors(b, f.salt)
		}
		s.next(b, n)
		if err := afterGroup(); err != nil {
			return s.damage, err
		}
		n = padded(max(n, 1))
		if _, err := in.Discard(n); err != nil && !errors.Is(err, io.EOF) {
			return s.damage, err
		}
		s.pos += int64(n)
	}
	return s.damage, nil
}

// beginScan compares the size of a file with its marks.
func (f File) beginScan(file vfs.File, visit func(entry)) (s scan, size int64, err error) {
	s = scan{format: f.format, visit: visit, pos: firstGroup}
	if s.mark, err = readMark(file, f.salt); err == nil {
		size, err = file.Size()
	}
	switch {
	case err != nil:
	case s.mark == 0 || size < firstGroup:
		s.damage, err = f.absent()
	case size < s.mark:
		s.damage = Unlocated
	}
	return s, size, err
}

// absent judges a file that is missing or has no mark. Without its witness, it was being created or removed.
func (f File) absent() (Damage, error) {
	if _, err := f.fs.Stat(f.witness()); !errors.Is(err, fs.ErrNotExist) {
		return Unlocated, err
	}
	return Intact, nil
}

// scan tells a torn end from damage.
type scan struct {
	format Format
	visit  func(entry)
	damage Damage
	// pos is the position of the present block. Nothing below mark is torn.
	pos, mark int64
	// torn is a group that looks torn, and skipped is set after a block without a header. Both are damage if a group follows (journal.J4).
	torn    []byte
	skipped bool
}

// next takes the bytes at the beginning of a block. n is the length in their header, or 0 if they have none.
func (s *scan) next(b []byte, n int) {
	if n > 0 && s.torn != nil {
		s.salvage(s.torn)
		s.torn = nil
	}
	synced := s.pos < s.mark
	if n > 0 && s.skipped || n == 0 && !s.skipped && (synced || !looksTorn(b, 0)) {
		s.damage = Unlocated
	}
	switch {
	case n == 0 || n > len(b):
		s.skipped = true
	case intact(b[:n]):
		if !s.visitGroup(b[:n], false) {
			s.damage = Unlocated
		}
	case !synced && looksTorn(b, n):
		s.torn = bytes.Clone(b[:n])
	default:
		s.salvage(b[:n])
	}
}

func (s *scan) salvage(group []byte) {
	if s.damage = max(s.damage, Located); !s.visitGroup(group, true) {
		s.damage = Unlocated
	}
}

// visitGroup changes the bytes of the group, which the scan does not look at again.
func (s *scan) visitGroup(group []byte, doubtful bool) bool {
	if s.format == Stamped {
		group = unstamp(group)
	}
	return visitGroup(group, doubtful, s.visit)
}

// looksTorn reports whether parts of a bad group were never written. n is the length in its header, or 0 if it has none.
func looksTorn(b []byte, n int) bool {
	allZero := func(b []byte) bool { return bytes.Equal(b, zeros[:len(b)]) }
	if n == 0 {
		return allZero(b[min(len(b), groupHeader):])
	}
	return b[n-1] == 0 || slices.ContainsFunc(slices.Collect(slices.Chunk(b[:n], sectorSize)), allZero)
}
