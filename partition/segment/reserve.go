package segment

import "github.com/kbroker/kbroker/internal/base/vfs"

// releaseReserve gives back the blocks that appends have reserved behind the end of the log file.
func (s *Segment) releaseReserve() {
	if !vfs.MayHaveReserve(s.size.Load()) {
		return
	}
	if f, err := s.log.acquire(); err == nil { // the blocks are freed with the file otherwise
		defer s.log.release()
		vfs.ReleaseReserve(f)
	}
}
