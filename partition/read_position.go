package partition

// Position is a place in the files of a log. Two positions in one segment tell how many bytes lie between them, without a read.
type Position struct {
	// Segment is the base offset of the segment.
	Segment int64
	// Byte is the position in the segment's file. It is negative if the position is unknown.
	Byte int64

	// End sets these fields, so that ReadAfter can tell whether the position still holds.
	log        *Partition
	generation uint64
	offset     int64
}

// End returns the bounds together with the position of their log end. It takes no lock.
func (p *Partition) End() (Offsets, Position) {
	generation := p.log.Generation() // It comes first, as in tryRead.
	b := p.log.bounds()
	return b.Offsets, Position{Segment: b.activeBase, Byte: b.endPos, log: p, generation: generation, offset: b.LogEnd}
}

// ReadAfter is Read for a reader that may have been at the log end before. If end is what End returned then, and the reader
// gets all that was appended since, it needs neither the index nor the file. Any other position is ignored.
func (p *Partition) ReadAfter(end Position, r ReadRequest) (ReadResult, error) {
	b := p.log.bounds()
	n := b.endPos - end.Byte
	holds := end.log == p && end.offset == r.Offset && end.Segment == b.activeBase && end.Byte >= 0 && r.Offset >= b.LogStart
	takesAll := n > 0 && n <= int64(r.MaxBytes) && b.bound(r.UpTo) == b.LogEnd && !r.WithAborted
	if !holds || !takesAll || p.Err() != nil {
		return p.Read(r)
	}
	s := p.log.Active()
	if s.Base() != end.Segment || len(s.Holes()) > 0 || s.MayHaveEmptyBatch(end.Byte) {
		return p.Read(r)
	}
	records, err := r.slice(s, end.Byte, n)
	if err != nil || p.log.Generation() != end.generation || s.Retired() {
		records.Release()
		return p.Read(r)
	}
	res := b.emptyResult(p, &r)
	res.Records = records
	return res, nil
}
