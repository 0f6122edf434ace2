package journal

import (
	"encoding/binary"
	"slices"
)

// Format is the layout of a file. Its name tells which it has.
type Format uint8

const (
	// Plain is what earlier releases can replay. Its groups are small, and its files cannot be reused.
	Plain Format = iota
	// Stamped begins every sector of a group with a stamp, which is made from the salt.
	Stamped
)

// maxGroup returns the length of the longest group. A Java producer has up to five requests of 1 MiB in flight, and one sync should
// cover them all.
func (f Format) maxGroup() int {
	if f == Plain {
		return 1 << 20
	}
	return 8 << 20
}

// A group that a power failure has torn is told from a damaged one by its sectors that were never written. In a new file those are zeros.
// In a reused file they have old entries, so each use inverts the salt, and a reader takes sectors with the inverted stamps for zeros
// (journal.J6). The first sector of a group begins with the salt itself. The others differ in one bit, so that none passes for a header.
const (
	stampSize    = 8
	sectorRest   = sectorSize - stampSize
	continuation = 1
)

// stampedSize returns the length of a group of n bytes once it has its stamps.
func stampedSize(n int) int { return n + (n-stampSize-1)/sectorRest*stampSize }

// stamp inserts the stamps of all sectors but the first.
func stamp(group []byte, salt uint64) []byte {
	n, size := len(group), stampedSize(len(group))
	group = slices.Grow(group, size-n)[:size]
	for i := (size - n) / stampSize; i > 0; i-- {
		from := stampSize + i*sectorRest
		copy(group[i*sectorSize+stampSize:], group[from:min(n, from+sectorRest)])
		binary.BigEndian.PutUint64(group[i*sectorSize:], salt^continuation)
	}
	return group
}

// unstamp removes those stamps in place.
func unstamp(group []byte) []byte {
	n := min(len(group), sectorSize)
	for sector := range slices.Chunk(group[n:], sectorSize) {
		n += copy(group[n:], sector[min(len(sector), stampSize):])
	}
	return group[:n]
}

// clearOldSectors fills the sectors with zeros that still have the bytes of the file's previous use.
func clearOldSectors(b []byte, salt uint64) {
	for sector := range slices.Chunk(b, sectorSize) {
		if len(sector) >= stampSize && binary.BigEndian.Uint64(sector)|continuation == ^salt|continuation {
			clear(sector)
		}
	}
}
