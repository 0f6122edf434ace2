package broker

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// segmentOffsets answers ListOffsets version 0, which is older than record timestamps. It returns the log end and the start of
// each segment, in descending order and from the newest one that was last written at or before the time of the query.
func (q offsetQuery) segmentOffsets() (offsets []int64, err error) {
	ts, limit := q.p.Timestamp, int(q.p.MaxOffsets)
	start := q.r.Log().LogStartOffset()
	add := func(offset int64) {
		offset = max(start, min(offset, q.upper))
		if n := len(offsets); n < limit && (n == 0 || offset < offsets[n-1]) {
			offsets = append(offsets, offset)
		}
	}
	if ts == earliestOffset {
		add(start)
	} else if ts == latestOffset || ts >= time.Now().UnixMilli() {
		add(q.upper)
	}
	for _, s := range slices.Backward(q.r.Log().Segments()) {
		if len(offsets) >= limit {
			break
		}
		if len(offsets) == 0 {
			written, err := s.ModTime()
			if err != nil { // the segment may just have been deleted; the client retries
				return nil, fmt.Errorf("%s: %w: %w", q.r.Name, kerr.NotLeaderForPartition, err)
			}
			if written.UnixMilli() > ts {
				continue
			}
		}
		add(s.Base())
	}
	if len(offsets) >= limit || ts == earliestOffset || q.r.Log().LocalStart() <= start {
		return offsets, nil
	}
	m, err := q.search().Manifest()
	if m == nil {
		return nil, err
	}
	for i := len(m.Objects) - 1; i >= 0 && len(offsets) < limit; i-- { // objects take the place of the dropped segments
		if o := &m.Objects[i]; len(offsets) > 0 || o.Written <= ts {
			add(o.Base)
		}
	}
	return offsets, nil
}
