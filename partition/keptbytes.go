package partition

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
)

// keptSuffix marks the bad bytes of a hole that has outlived its segment, and a segment that overlapped another one.
const keptSuffix = ".damaged"

// keptBytes owns the files with that suffix. A repair that cannot fill a hole saves its bad bytes, because they may be the last trace of
// its records. They go once the log has no damage.
type keptBytes struct {
	log *localLog
	// mayExist needs mu, and so do the methods that use it.
	mayExist bool
}

// init takes the names in the folder.
func (k *keptBytes) init(log *localLog, names []string) {
	k.log = log
	k.mayExist = slices.ContainsFunc(names, func(name string) bool { return filepath.Ext(name) == keptSuffix })
}

func (k *keptBytes) any() bool { return k.mayExist }

func (k *keptBytes) path(h segment.Hole) string {
	return k.log.path(segment.FileName(h.From, keptSuffix))
}

// save copies the bytes of a hole out of its segment. It takes mu only for a moment.
func (k *keptBytes) save(s *segment.Segment, h segment.Hole, mu sync.Locker) error {
	f, err := k.log.fs().Open(k.path(h), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	mu.Lock()
	k.mayExist = true
	mu.Unlock()
	if err = s.CopyBytes(f, h); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func (k *keptBytes) removeAll() {
	if !k.mayExist || k.log.isOffline() {
		return
	}
	names, err := vfs.ReadNames(k.log.fs(), k.log.dir())
	for _, name := range names {
		if filepath.Ext(name) == keptSuffix {
			err = errors.Join(err, k.log.fs().Remove(k.log.path(name)))
		}
	}
	k.mayExist = err != nil // An erasure waits for these files, so the next manifest or scrub tries again.
}

// read returns what can be read of a hole, from its segment or from its own file.
func (k *keptBytes) read(s *segment.Segment, h segment.Hole) []byte {
	path, pos, n := s.LogPath(), h.Pos, min(h.End-h.Pos, maxBadBytes)
	if n == 0 {
		path, pos, n = k.path(h), 0, maxBadBytes
	}
	if h.Unreadable {
		return nil
	}
	f, err := k.log.fs().Open(path, os.O_RDONLY, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	content, _ := io.ReadAll(io.NewSectionReader(f, pos, n)) // A part does not account for all offsets.
	return content
}
