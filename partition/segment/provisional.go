package segment

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
)

// A segment is provisional while earlier segments may not be durable. Its log file is then named x.log.swap, which warns
// recovery that a power failure may have lost records before it. Kafka treats such a file as a finished replacement and
// renames it.

// The stages of a segment's name.
const (
	durable  int32 = iota // the plain name is durable, and so are all earlier segments
	promoted              // renamed, but a power failure may undo that
	provisional
)

// CreateProvisional is Create for a provisional segment.
func CreateProvisional(in *Folder, base int64) (*Segment, error) {
	s := newSegment(in, base, "")
	s.stage.Store(provisional)
	return s, s.create()
}

// OpenProvisional is Open for a provisional segment.
func OpenProvisional(in *Folder, base int64) (*Segment, error) {
	s := newSegment(in, base, "")
	s.stage.Store(provisional)
	return s, s.open()
}

// Provisional reports whether the segment's plain name is not yet durable.
func (s *Segment) Provisional() bool { return s.stage.Load() != durable }

// Promote gives a provisional segment its plain name. All earlier segments must be durable. Calls must not overlap.
func (s *Segment) Promote() error {
	if s.stage.Load() != provisional {
		return nil
	}
	if _, err := s.log.acquire(); err != nil { // while the file is open, no reader opens it by name
		return err
	}
	defer s.log.release()
	if err := s.in.FS.Rename(s.path(LogSuffix), filepath.Join(s.in.Dir, FileName(s.base, LogSuffix))); err != nil {
		return err
	}
	s.stage.Store(promoted)
	return nil
}

// byName calls use with the path of a file. A sync may promote the segment meanwhile, so a provisional name that is missing is tried
// again without its suffix. A lock would make the caller wait for the rename.
func (s *Segment) byName(suffix string, use func(path string) error) error {
	mayMove := suffix == LogSuffix && s.stage.Load() == provisional
	path := s.path(suffix)
	err := use(path)
	if mayMove && errors.Is(err, fs.ErrNotExist) {
		return use(strings.TrimSuffix(path, SwapSuffix))
	}
	return err
}

func (s *Segment) stat(suffix string) (info fs.FileInfo, err error) {
	err = s.byName(suffix, func(path string) (err error) {
		info, err = s.in.FS.Stat(path)
		return err
	})
	return info, err
}

// MarkDurable records that the folder was synced after Promote.
func (s *Segment) MarkDurable() { s.stage.CompareAndSwap(promoted, durable) }
