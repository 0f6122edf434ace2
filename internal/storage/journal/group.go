package journal

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// docs/internals/journal.md describes the format. These sizes are in bytes.
const (
	// MaxEntry is the most data in one entry. For more, a sync of the segment costs less than writing it twice. It lies above the
	// five batches of 16 KiB that a Java producer has in flight for a partition.
	MaxEntry = 128 << 10

	blockSize   = 4 << 10
	groupHeader = 20
	entryHeader = 32
)

// endByte ends a group. It is not zero, so that a short write can be told from damage.
const endByte = 0xff

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Range is a range of bytes in a log.
type Range struct {
	ID ID
	// Segment is the base offset of the segment, and Pos the position in its log file.
	Segment, Pos int64
	Len          int
	// End is the offset after its last record.
	End int64
}

// Group collects the entries of one sync. The zero value is empty.
type Group struct{ buf []byte }

// Full reports whether another entry might not fit, with its stamps.
func (g *Group) Full(f Format) bool {
	return stampedSize(len(g.buf)+entryHeader+MaxEntry+1) > f.maxGroup()
}

// Reset empties the group and keeps its memory.
func (g *Group) Reset() { g.buf = g.buf[:0] }

// Add adds an entry whose data read fills in. After an error the group is unchanged.
func (g *Group) Add(r Range, read func(data []byte) error) error {
	at := max(len(g.buf), groupHeader)
	end := at + entryHeader + r.Len
	buf := slices.Grow(g.buf, end-len(g.buf))[:end]
	if err := read(buf[at+entryHeader:]); err != nil {
		return err
	}
	binary.BigEndian.PutUint64(buf[at:], uint64(r.ID))
	binary.BigEndian.PutUint64(buf[at+8:], uint64(r.Segment))
	binary.BigEndian.PutUint32(buf[at+16:], uint32(r.Pos))
	binary.BigEndian.PutUint32(buf[at+20:], uint32(r.Len))
	binary.BigEndian.PutUint32(buf[at+24:], uint32(r.End-r.Segment))
	binary.BigEndian.PutUint32(buf[at+28:], crc32.Checksum(buf[at:at+28], castagnoli))
	g.buf = buf
	return nil
}

// Last returns the data of the entry that was added last, which has n bytes.
func (g *Group) Last(n int) []byte { return g.buf[len(g.buf)-n:] }

// finish returns the blocks of a group that has entries.
func (g *Group) finish(f Format, salt uint64) []byte {
	g.buf = append(g.buf, endByte)
	if f == Stamped {
		g.buf = stamp(g.buf, salt)
	}
	binary.BigEndian.PutUint64(g.buf, salt)
	binary.BigEndian.PutUint32(g.buf[12:], uint32(len(g.buf)))
	binary.BigEndian.PutUint32(g.buf[16:], ^uint32(len(g.buf))) // a damaged length would otherwise look like a torn write
	binary.BigEndian.PutUint32(g.buf[8:], crc32.Checksum(g.buf[12:], castagnoli))
	g.buf = append(g.buf, zeros[:padded(len(g.buf))-len(g.buf)]...)
	return g.buf
}

func padded(n int) int { return (n + blockSize - 1) / blockSize * blockSize }

// groupLength returns the length that a header states, or 0 if b begins with none. Producers do not know the salt, so the contents of
// a record are never taken for a header.
func groupLength(b []byte, f Format, salt uint64) int {
	if len(b) < groupHeader || binary.BigEndian.Uint64(b) != salt {
		return 0
	}
	if n := binary.BigEndian.Uint32(b[12:]); n > groupHeader && int64(n) <= int64(f.maxGroup()) && ^n == binary.BigEndian.Uint32(b[16:]) {
		return int(n)
	}
	return 0
}

func intact(group []byte) bool {
	return crc32.Checksum(group[12:], castagnoli) == binary.BigEndian.Uint32(group[8:])
}

// entry is valid only during the call that gets it. doubtful is set if its group is damaged.
type entry struct {
	Range
	data     []byte
	doubtful bool
}

// visitGroup calls visit for the entries of a group, and reports whether it has found all. Each header has a checksum of its own, so
// that damage to the records still tells which log has lost which offsets.
func visitGroup(group []byte, doubtful bool, visit func(entry)) bool {
	rest := group[groupHeader : len(group)-1]
	for len(rest) >= entryHeader && crc32.Checksum(rest[:28], castagnoli) == binary.BigEndian.Uint32(rest[28:]) {
		r := Range{
			ID: ID(binary.BigEndian.Uint64(rest)), Segment: int64(binary.BigEndian.Uint64(rest[8:])),
			Pos: int64(binary.BigEndian.Uint32(rest[16:])), Len: int(binary.BigEndian.Uint32(rest[20:])),
		}
		r.End = r.Segment + int64(binary.BigEndian.Uint32(rest[24:]))
		if rest = rest[entryHeader:]; r.Len > len(rest) || r.Segment < 0 {
			return false
		}
		visit(entry{r, rest[:r.Len], doubtful})
		rest = rest[r.Len:]
	}
	return len(rest) == 0
}
