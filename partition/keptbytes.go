package partition

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
)

// keptSuffix marks the bad bytes of a hole that has outlived its segment, and a segment that overlapped another one.
const keptSuffix = ".damaged"

// keepBytes saves the bad bytes of a hole that stays, because they may be the last trace of its records.
func (r *repair) keepBytes(h segment.Hole) error {
	name := segment.FileName(h.From, keptSuffix)
	f, err := r.p.log.fs().Open(r.p.log.path(name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	r.p.mu.Lock()
	r.p.mu.hasKeptBytes = true
	r.p.mu.Unlock()
	if err = r.old.CopyBytes(f, h); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// removeKeptBytes removes the files of keepBytes from a log that has no damage any more.
func (p *Partition) removeKeptBytes() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.hasKeptBytes || p.Err() != nil {
		return
	}
	names, err := vfs.ReadNames(p.log.fs(), p.log.dir())
	for _, name := range names {
		if filepath.Ext(name) == keptSuffix {
			err = errors.Join(err, p.log.fs().Remove(p.log.path(name)))
		}
	}
	p.mu.hasKeptBytes = err != nil // An erasure waits for these files, so the next manifest or scrub tries again.
}
