package tiered

import (
	"errors"
	"time"

	"github.com/kbroker/kbroker/internal/tier/reader"
)

// This file keeps consumers of a compacted, tiered topic away from values whose tombstones may leave the tier before they
// get there. docs/internals/tier-compaction.md has the rules.

// maxManifestWait is how long the readers of a disk wait for a manifest. Local records must be served without the store.
const maxManifestWait = 2 * time.Second

// DiskFrom returns the offset from which consumers read the disk. Below it they read the tier, because the records have
// left the disk or are overdue for compaction there (T10).
func (r *Replica) DiskFrom() int64 {
	local, t := r.core.Log().LocalStart(), r.Partition()
	if t == nil {
		return local
	}
	m, clean := t.Current(), max(r.core.Stored.CompactedOffset(), local)
	if m == nil || m.Compaction.CleanUpTo <= clean {
		return local
	}
	from, _ := m.Compaction.DiskServedFrom(clean, r.s.config().Grace, time.Now())
	if from > local && t.InConflict() {
		return local
	}
	return max(local, min(from, r.core.Log().HighWatermark()))
}

// AwaitsManifest reports whether a read has to wait, because the replica may not know how far the tier is compacted (T18).
// A steady reader has the manifest reloaded early enough, and never waits.
func (s Source) AwaitsManifest(offset int64) bool {
	log := s.r.core.Log()
	if !log.Config().CleanupCompact || s.t.Writable() != nil || offset >= log.HighWatermark() {
		return false
	}
	if _, err := s.r.s.Reader.Manifest(s, 0); !errors.Is(err, reader.ErrPending) {
		return false
	}
	now, confirmed := time.Now(), s.t.Confirmed()
	if now.Sub(confirmed) < s.r.s.config().Grace {
		return false
	}
	since := s.r.manifestAwaited.Load()
	if since == nil || !since.After(confirmed) {
		since = &now
		s.r.manifestAwaited.Store(since)
	}
	return now.Sub(*since) < maxManifestWait
}
