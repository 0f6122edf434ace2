package vfs

import "math/bits"

// These sizes are in bytes.
const (
	// reservedAppend is the smallest append that reserves blocks. A reservation may wait for the disk, which a small write must not.
	reservedAppend = 64 << 10
	// A file reserves a reserveShare of its size at a time, within these bounds. Smaller steps would fragment it.
	minReserveStep = 1 << 20
	maxReserveStep = 8 << 20
	reserveShare   = 32
)

// Reserve precedes an append of n bytes at pos. It allocates blocks ahead of a file that grows quickly, and leaves its length alone.
// ext4 otherwise accounts for every block by itself, which is a sixth of the cost of a large write.
// The reservation is at most 8 MiB and 1/32 of the length.
func Reserve(f File, pos int64, n int) {
	if n < reservedAppend || !MayHaveReserve(pos) {
		return
	}
	step := min(maxReserveStep, int64(1)<<(bits.Len64(uint64(pos/reserveShare))-1))
	roundUp := func(at int64) int64 { return (at + step - 1) / step * step }
	if raw, end := f.OSFile(), roundUp(pos+int64(n)); raw != nil && end > roundUp(pos) {
		allocate(raw, pos, end-pos)
	}
}

// ReserveExactly precedes a write of n bytes at pos to a short-lived file. It saves the same work as Reserve, but takes no more space
// than the write does.
func ReserveExactly(f File, pos int64, n int) {
	if raw := f.OSFile(); raw != nil && n >= reservedAppend {
		allocate(raw, pos, int64(n))
	}
}

// MayHaveReserve reports whether Reserve can have allocated blocks behind the end of a file of that size.
func MayHaveReserve(size int64) bool { return size >= reserveShare*minReserveStep }

// ReleaseReserve frees the blocks that Reserve has allocated behind the end of a file. Nothing may write to the file
// meanwhile. A failure only leaves the blocks where they are.
func ReleaseReserve(f File) {
	if raw := f.OSFile(); raw != nil {
		deallocate(raw)
	}
}
