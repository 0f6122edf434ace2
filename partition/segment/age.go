package segment

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"
)

// clockSlackMs is how far a timestamp may lie after the write of its file before it counts as one from the future.
const clockSlackMs = 1000

// topicIDFile is written when a log is created. Its package is not below this one.
const topicIDFile = "partition.metadata"

// LagTimes returns the times from which the compaction lags of the first and the newest record count. Those are their timestamps,
// unless the append was earlier, so that a producer cannot postpone compaction. before are the log's earlier segments.
//
// No file has the time of the first append. After a restart, the last write of the previous segment stands for it, which errs on
// the early side. Without that segment, the creation of the log does. If the timestamps are implausible too, first is the Unix epoch.
func (s *Segment) LagTimes(before []*Segment) (first, newest time.Time, err error) {
	firstMs, firstErr := s.FirstTime()
	newestMs, _, newestErr := s.MaxTime()
	written, statErr := s.lastWrite()
	begun := s.begun.Load()
	switch {
	case begun > 0:
	case len(before) > 0:
		begun, err = before[len(before)-1].lastWrite()
	case firstMs >= 0 && newestMs <= written+clockSlackMs:
		begun = s.in.createdBy(firstMs)
	}
	return notAfter(firstMs, min(begun, written)), notAfter(newestMs, written), errors.Join(err, firstErr, newestErr, statErr)
}

// createdBy returns when the log got its topic id, unless that is unknown or later than ms.
func (f *Folder) createdBy(ms int64) int64 {
	if st, err := f.FS.Stat(filepath.Join(f.Dir, topicIDFile)); err == nil {
		return min(ms, st.ModTime().UnixMilli())
	}
	return ms
}

// lastWrite returns the present time for a segment that is leaving its log.
func (s *Segment) lastWrite() (ms int64, err error) {
	written, err := s.ModTime()
	if errors.Is(err, fs.ErrNotExist) {
		return time.Now().UnixMilli(), nil
	}
	return written.UnixMilli(), err
}

func notAfter(timestamp, appended int64) time.Time {
	if timestamp < 0 {
		return time.UnixMilli(appended)
	}
	return time.UnixMilli(min(timestamp, appended))
}
