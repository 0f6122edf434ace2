package segment

// This file keeps the names of earlier releases, so that programs written against them still compile.

// CreateAhead is the former name of [CreateProvisional].
//
// Deprecated: Use CreateProvisional.
func CreateAhead(in *Folder, base int64) (*Segment, error) { return CreateProvisional(in, base) }

// OpenAhead is the former name of [OpenProvisional].
//
// Deprecated: Use OpenProvisional.
func OpenAhead(in *Folder, base int64) (*Segment, error) { return OpenProvisional(in, base) }

// Ahead is the former name of [Segment.Provisional].
//
// Deprecated: Use Segment.Provisional.
func (s *Segment) Ahead() bool { return s.Provisional() }

// Place is the former name of [Segment.Promote].
//
// Deprecated: Use Segment.Promote.
func (s *Segment) Place() error { return s.Promote() }

// Settled is the former name of [Segment.MarkDurable].
//
// Deprecated: Use Segment.MarkDurable.
func (s *Segment) Settled() { s.MarkDurable() }

// OffsetBehind is the former name of [Segment.OffsetUpperBound].
//
// Deprecated: Use Segment.OffsetUpperBound.
func (s *Segment) OffsetBehind(pos int64) (offset int64, err error) { return s.OffsetUpperBound(pos) }
