package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// An I/O error in a read changes nothing on the disk, so it is handled by how long it lasts and how much it covers:
//
//	it passes when the read is repeated    nothing happens
//	a few blocks keep failing              they are a hole, marked Unreadable, which ends with a repair
//	many blocks keep failing               the disk is failing: the caller gets the error of the file system

// ErrUnreadable means that a read has failed at a block that the disk could not deliver. The rest of the log works.
var ErrUnreadable = errors.New("a block cannot be read")

const (
	// blockSize is the unit in which the page cache reads, and so the least that a bad sector takes with it.
	blockSize = 4 << 10
	// blockAttempts is how often a block is read by itself after a larger read has failed.
	blockAttempts = 2
	// maxBadBlocks bounds the time that a check spends on a failing disk, where each attempt may take seconds.
	maxBadBlocks = 64
	// filler stands in for the bytes of a bad block. It makes a base offset negative, and does not look like a torn write.
	filler = 0xa5
)

// readAt is f.ReadAt, but repeats a failed read block by block. With an ErrUnreadable, n is what lies before the bad block.
func readAt(f io.ReaderAt, b []byte, pos int64) (n int, err error) {
	if n, err = f.ReadAt(b, pos); !vfs.IsReadError(err) {
		return n, err
	}
	for n = 0; n < len(b); {
		m, err := readBlock(f, firstBlock(b[n:], pos+int64(n)), pos+int64(n))
		if vfs.IsReadError(err) {
			return n, fmt.Errorf("%w: %w", ErrUnreadable, err)
		}
		if n += m; err != nil {
			return n, err
		}
	}
	return n, nil
}

// firstBlock cuts a buffer for the bytes from pos on at the end of their first block.
func firstBlock(b []byte, pos int64) []byte { return b[:min(len(b), int(blockSize-pos%blockSize))] }

func readBlock(f io.ReaderAt, b []byte, pos int64) (n int, err error) {
	for range blockAttempts {
		if n, err = f.ReadAt(b, pos); !vfs.IsReadError(err) {
			break
		}
	}
	return n, err
}

// badBlocks holds the numbers of the blocks of a file that could not be read. The zero value is empty.
type badBlocks map[int64]bool

// overlaps reports whether one of the blocks has a byte from pos up to end.
func (bad badBlocks) overlaps(pos, end int64) bool {
	for block := range bad {
		if max(pos, block*blockSize) < min(end, (block+1)*blockSize) {
			return true
		}
	}
	return false
}

// filledReader reads a file with filler in the place of its bad blocks, so that checksums fail there as at any other damage.
type filledReader struct {
	f   io.ReaderAt
	bad *badBlocks
}

// ReadAt implements io.ReaderAt.
func (r filledReader) ReadAt(b []byte, pos int64) (n int, err error) {
	for n < len(b) {
		if !(*r.bad)[(pos+int64(n))/blockSize] {
			m, err := readAt(r.f, b[n:], pos+int64(n))
			if n += m; !errors.Is(err, ErrUnreadable) {
				return n, err
			}
			if err := r.noteBad(pos + int64(n)); err != nil {
				return n, err
			}
		}
		block := firstBlock(b[n:], pos+int64(n))
		for i := range block {
			block[i] = filler
		}
		n += len(block)
	}
	return n, nil
}

// noteBad adds the block at a position. Beyond maxBadBlocks it returns the error of one more attempt to read it.
func (r filledReader) noteBad(pos int64) error {
	if len(*r.bad) >= maxBadBlocks { // mutant: endless-bad-blocks
		if _, err := r.f.ReadAt(make([]byte, 1), pos); err != nil {
			return fmt.Errorf("more than %d blocks cannot be read: %w", maxBadBlocks, err)
		}
	}
	if *r.bad == nil {
		*r.bad = badBlocks{}
	}
	(*r.bad)[pos/blockSize] = true
	return nil
}

// ReadableAgain reports whether the bytes of an Unreadable hole can be read now, and are whole batches.
func (s *Segment) ReadableAgain(h Hole) bool {
	f, err := s.log.acquire()
	if err != nil {
		return false
	}
	defer s.log.release()
	w := window{f: f, size: h.End, buf: make([]byte, 0, chunkSize)}
	for pos := h.Pos; pos < h.End; {
		batch, err := w.verify(pos)
		if err != nil {
			return false
		}
		pos += batch.Size()
	}
	return true
}

// FindUnreadable must follow any failed read from File. It records a hole if a block of the range keeps failing, or if the file
// ends before the range does.
func (r *Slice) FindUnreadable() {
	if r.Len() == 0 {
		return
	}
	buf := make([]byte, min(r.n, ScanSize))
	for pos, end := r.pos, r.pos+int64(r.n); pos < end; pos += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), end-pos)]
		if n, err := readAt(r.f, buf, pos); n < len(buf) {
			r.reportUnreadable(pos+int64(n), pos+int64(len(buf)), err)
			return
		}
	}
}

// failedRead is a range of a log file in which the reader of a Slice has failed. Such a failure ends a whole response, with all
// its partitions. So no further Slice of the range is handed out until it can be read.
type failedRead struct {
	pos, end int64
	// examined is set if a check of the segment could not make a hole of it.
	examined bool
}

// examineFailedRead follows a read that has failed twice in a range.
func (s *Segment) examineFailedRead(pos, end int64, cause error) {
	if pos >= s.Size() { // the log was truncated meanwhile
		return
	}
	s.failedRead.Store(&failedRead{pos: pos, end: end})
	if _, err := s.passDamage(pos, pos, cause); err != nil {
		s.failedRead.Store(&failedRead{pos, end, true})
	} else {
		s.failedRead.Store(nil) // readers stop at the hole
	}
}

// retryFailedRead returns the error that the reader of a range would meet.
func (s *Segment) retryFailedRead(f io.ReaderAt, pos, end int64) error {
	failed := s.failedRead.Load()
	if failed == nil || end <= failed.pos || pos >= failed.end {
		return nil
	}
	if !failed.examined {
		return fmt.Errorf("%s at position %d: %w", s.log.path(), failed.pos, ErrUnreadable)
	}
	pos, end = max(pos, failed.pos), min(end, failed.end)
	if n, err := f.ReadAt(make([]byte, end-pos), pos); int64(n) < end-pos {
		return fmt.Errorf("%s at position %d: %w", s.log.path(), pos, err)
	}
	if end-pos == failed.end-failed.pos {
		s.failedRead.CompareAndSwap(failed, nil)
	}
	return nil
}
