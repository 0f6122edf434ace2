package journal

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
)

// sectorSize is the unit in which a power failure tears a write.
const sectorSize = 512

// read calls visit for the entries of all intact groups, also those behind damage, and then afterGroup. It reports whether the file has
// bad bytes that a power failure does not explain.
func (f File) read(visit func(Range, []byte), afterGroup func() error) (damaged bool, err error) {
	file, err := f.fs.Open(f.Path(), os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }() // it was only read
	size, err := file.Size()
	if err != nil {
		return false, err
	}
	in := bufio.NewReaderSize(io.NewSectionReader(file, 0, size), int(min(size+blockSize, maxGroup)))
	for left, skipped := size, false; left > 0; {
		b, err := in.Peek(sectorSize)
		n := groupLength(b, f.salt)
		if err == nil && n > 0 {
			b, err = in.Peek(int(min(int64(n), left)))
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return damaged, err
		}
		if n > 0 && n <= len(b) && visitGroup(b[:n], visit) {
			damaged = damaged || skipped // journal.J4
		} else {
			damaged = damaged || !skipped && !looksTorn(b, n)
			n, skipped = blockSize, true
		}
		if err := afterGroup(); err != nil {
			return damaged, err
		}
		if _, err := in.Discard(padded(n)); err != nil && !errors.Is(err, io.EOF) {
			return damaged, err
		}
		left -= int64(padded(n))
	}
	return damaged, nil
}

// looksTorn reports whether parts of a bad group were never written. n is the length in its header, or 0 if it has none.
func looksTorn(b []byte, n int) bool {
	allZero := func(b []byte) bool { return bytes.Equal(b, zeros[:len(b)]) }
	if n == 0 {
		return allZero(b[min(len(b), groupHeader):])
	}
	return len(b) < n || b[n-1] == 0 || slices.ContainsFunc(slices.Collect(slices.Chunk(b[:n], sectorSize)), allZero)
}
