package partition

// Position is a place in the files of a log. Two positions in one segment tell how many bytes lie between them, without a read.
type Position struct {
	// Segment is the base offset of the segment.
	Segment int64
	// Byte is the position in the segment's file. It is negative if the position is unknown.
	Byte int64
}

// End returns the bounds together with the position of their log end. It takes no lock.
func (p *Partition) End() (Offsets, Position) {
	b := p.bounds.Load()
	return b.Offsets, Position{Segment: b.activeBase, Byte: b.endPos}
}

// NextSegment returns the base offset of the segment after the one that holds offset. ok is false if there is none.
func (p *Partition) NextSegment(offset int64) (base int64, ok bool) {
	if segs := p.log.From(offset); len(segs) > 1 {
		return segs[1].Base(), true
	}
	return 0, false
}
