package tier

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/scan"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// maxUpdateDelay bounds how long a new log start or a deleted object waits for an upload to take it into the manifest.
const maxUpdateDelay = 24 * time.Hour

// applyRetention moves the log start past the objects that have expired. Once the disk holds the whole log, the
// retention of the log itself takes over.
func (p *Partition) applyRetention(t *term, l *loaded) error {
	limit, _ := p.LogStartLimit()
	if err := errors.Join(t.ctx.Err(), p.followLogStart(l, min(l.LogStart, limit))); err != nil {
		return err
	}
	if limit < l.LogStart {
		return fmt.Errorf("the transaction at offset %d is from before a restore, and its coordinator has to end it first; "+
			"start the brokers of %s", limit, model.TransactionStateTopic)
	}
	log := p.replica.Log()
	start, cfg := log.LogStartOffset(), log.Config()
	if !cfg.CleanupDelete || start >= log.LocalStart() {
		return nil
	}
	size := l.dataBytes
	if cfg.RetentionBytes >= 0 {
		behind, _ := backlog(log, l.End)
		size += behind
	}
	now := p.m.o.RetentionTime()
	return p.moveLogStart(min(limit, retainedFrom(l.Objects, start, size, cfg, now)), removal.Retention(!now.IsZero()))
}

// ExtendRetention lets the leader's retention of the disk go on while the oldest records are only in the tier, so that it does not
// depend on the bucket. A log whose tier may have another history is left to the operator.
func (p *Partition) ExtendRetention(by removal.Authority, now time.Time) removal.Authority {
	if s := p.standing(); s == continuity.Conflict || s == continuity.Fenced || p.m.cluster().Access != metadata.TierOwned {
		return by
	}
	log, m := p.replica.Log(), p.Current()
	if m == nil || log.LocalStart() <= log.LogStartOffset() {
		return by.WithTier(true)
	}
	tooYoung := func(o manifest.Object) bool { return now.Sub(time.UnixMilli(o.Newest())) <= log.Config().Retention }
	return by.WithTier(!slices.ContainsFunc(scan.Objects(m, log.LogStartOffset(), log.LocalStart()), tooYoung))
}

// trustedTime returns the time by which unused objects are deleted. While the clock cannot be trusted it is zero, so that nothing is old.
func (m *Manager) trustedTime() time.Time {
	if now := time.Now(); m.o.ClockTrusted(now) {
		return now
	}
	return time.Time{}
}

// retainedFrom returns the log start after retention. size is that of the objects and of the disk above them.
func retainedFrom(objects []manifest.Object, start, size int64, cfg *config.Topic, now time.Time) int64 {
	for i := range objects {
		o := &objects[i]
		size -= o.DataBytes
		tooLarge := cfg.RetentionBytes >= 0 && size >= cfg.RetentionBytes
		tooOld := cfg.Retention >= 0 && now.Sub(time.UnixMilli(o.Newest())) > cfg.Retention
		if o.End > start && !tooLarge && !tooOld {
			break
		}
		start = max(start, o.End)
	}
	return start
}

// followLogStart adopts the log start that a leader has written to the manifest, up to an offset. If the tier has expired wherever it could
// be compared with the log, it may have had other records than the disk, whatever the epochs say. Those are then set aside, unless
// retention would delete them in any case. That is usual if the leader has changed just after the last object expired.
func (p *Partition) followLogStart(l *loaded, to int64) error {
	by, o := removal.LeaderStart(l.LogStart), p.replica.Log().Offsets()
	to = min(to, o.HighWatermark)
	if l.LogStart < min(l.End, o.LogEnd) || to <= o.LogStart || p.isPastRetentionBelow(to) {
		return p.moveLogStart(to, by)
	}
	return p.replica.Change(func(log *partition.Partition) error {
		return log.By(by).SetAsideBelow(min(to, log.HighWatermark()))
	})
}

// isPastRetentionBelow reports whether the disk itself shows that its records below an offset have expired. It says no if it cannot tell.
func (p *Partition) isPastRetentionBelow(offset int64) bool {
	log, now := p.replica.Log(), p.m.o.RetentionTime()
	cfg := log.Config()
	if !cfg.CleanupDelete {
		return false
	}
	if cfg.RetentionBytes >= 0 && certainBytesFrom(log, offset) >= cfg.RetentionBytes {
		return true
	}
	return cfg.Retention >= 0 && !now.IsZero() && isOlderBelow(log, offset, now.Add(-cfg.Retention))
}

// certainBytesFrom returns the bytes of the log from an offset on, or fewer. Its result lets records go that may have no other copy, so
// it looks the offset up where backlog estimates. Replicas roll at different offsets, so the offset usually lies within a segment.
func certainBytesFrom(log *partition.Partition, offset int64) (bytes int64) {
	for _, s := range segmentsFrom(log, offset) {
		if s.Base() >= offset {
			bytes += s.Size()
			continue
		}
		at, ok, err := s.Find(offset)
		if err == nil && ok && at.Header.BaseOffset >= offset {
			bytes += s.Size() - at.Pos
		}
	}
	return bytes
}

// isOlderBelow reports whether all records of the disk below an offset are from before a time. As in the retention of the log, records
// without timestamps are as old as the last write to their file.
func isOlderBelow(log *partition.Partition, offset int64, than time.Time) bool {
	for _, s := range segmentsFrom(log, log.LocalStart()) {
		if s.Base() >= offset || s.Size() == 0 {
			continue
		}
		first, errFirst := s.FirstTime()
		written, errWritten := s.ModTime()
		if errFirst != nil || errWritten != nil || (first < 0 && !written.Before(than)) {
			return false
		}
	}
	_, hasYounger, err := log.OffsetForTime(max(0, than.UnixMilli()), offset)
	return err == nil && !hasYounger
}

// keepsExpired reports whether the disk still begins below the tier. Nothing may be dropped or uploaded until followLogStart has
// succeeded: after an upload, it would take those records for ones that the tier has had.
func (p *Partition) keepsExpired(l *loaded) bool { return l.LogStart > p.replica.Log().LocalStart() }

func (p *Partition) moveLogStart(to int64, by removal.Authority) error {
	if o := p.replica.Log().Offsets(); min(to, o.HighWatermark) <= o.LogStart {
		return nil
	}
	return p.replica.Change(func(log *partition.Partition) error {
		return log.By(by).SetLogStartOffset(min(to, log.HighWatermark()))
	})
}

// updateManifest writes a new log start and strikes out deleted objects, unless an upload is expected to do it soon. A
// partition with steady traffic then needs two writes for each segment.
func (p *Partition) updateManifest(t *term) error {
	m := p.Current()
	if m == nil || !m.Exists() {
		return nil
	}
	urgent := t.startIsUrgent.Swap(false)
	startMoved := p.replica.Log().LogStartOffset() > m.LogStart && len(m.Objects) > 0
	p.mu.Lock()
	patience := min(maxUpdateDelay, 2*max(t.cadence, p.m.o.Config().TaskInterval))
	uploadExpected := time.Since(t.lastUpload) < patience
	outdated := startMoved || len(t.garbage.deleted) > 0
	due := (startMoved && urgent) || (outdated && !uploadExpected)
	unanswered := t.unanswered != nil
	p.mu.Unlock()
	if !due && (!unanswered || len(p.replica.Log().Damage()) == 0) { // Damage stops the next upload, whose write would settle that.
		return nil
	}
	err := p.swap(t.ctx, t, func(*manifest.Manifest) error { return nil })
	if err != nil && urgent {
		t.startIsUrgent.Store(true)
	}
	return err
}

// segmentsFrom returns the segment that holds an offset and all later ones, or all segments if it lies below the first.
func segmentsFrom(log *partition.Partition, offset int64) []*segment.Segment {
	segs := log.Segments()
	return segs[max(0, sort.Search(len(segs), func(i int) bool { return segs[i].Base() > offset })-1):]
}

func segmentAt(log *partition.Partition, offset int64) *segment.Segment {
	return segmentsFrom(log, offset)[0]
}

// backlog returns the bytes of the log from an offset on, and the number of sealed segments among them. It reads no
// file, so the share of the first segment is an estimate by its offsets.
func backlog(log *partition.Partition, from int64) (bytes int64, sealed int) {
	segs, end := segmentsFrom(log, from), log.LogEndOffset()
	if from >= end {
		return 0, 0
	}
	for _, s := range segs[1:] {
		bytes += s.Size()
	}
	if len(segs) > 1 {
		end = segs[1].Base()
	}
	share := min(1, float64(end-from)/float64(max(1, end-segs[0].Base())))
	return bytes + int64(share*float64(segs[0].Size())), len(segs) - 1
}
