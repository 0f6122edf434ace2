package partition

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// manifestKeeper owns the manifest, which states what Kafka's files cannot show about themselves. Without it, a lost first segment looks
// like retention, a lost last one like a shorter log, and a lost compacted one like compaction.
//
// The manifest never claims more than the files hold (partition.P8). So whatever it misses at Open is damage, and two rules follow:
//
//   - It is weakened, durably, before a truncation, a deletion, a swap or a new gap. If it still claimed offsets 0 to 99 after retention has
//     deleted them, a crash would turn them into a hole.
//   - It is strengthened only after a sync. If it claimed the unsynced offsets 200 to 299, so would a power failure. This half may be late
//     or fail, because the old manifest stays right.
//
// The methods that write need changing. Appends wait only for those whose names end in Locked; the others take mu just to describe the log.
type manifestKeeper struct {
	manifestFiles
	mu      sync.Locker
	holes   *holeTracker
	epochs  *leaderEpochs
	synced  *syncState
	erasure *erasureState
	kept    *keptBytes

	// due is set if the stored manifest lacks something, such as a new hole. swapping is set while that is only because a swap is running.
	due, swapping atomic.Bool
	// deletedEnd is Partition.DeletedBelow.
	deletedEnd atomic.Int64
	// samples needs mu.
	samples samples
}

func (k *manifestKeeper) init(mu sync.Locker, log *localLog, holes *holeTracker, epochs *leaderEpochs, synced *syncState,
	erasure *erasureState, kept *keptBytes) {
	k.mu, k.log, k.holes, k.epochs, k.synced, k.erasure, k.kept = mu, log, holes, epochs, synced, erasure, kept
}

// markDue has the next Flush write the manifest. It needs no lock.
func (k *manifestKeeper) markDue()    { k.due.Store(true) }
func (k *manifestKeeper) isDue() bool { return k.due.Load() }

// needsFlush is isDue for the journal. Such a log syncs its writes with a Flush, which also writes the manifest. A running swap does not count,
// because the stored manifest fits both of its outcomes.
func (k *manifestKeeper) needsFlush() bool { return k.due.Load() && !k.swapping.Load() }

func (k *manifestKeeper) deletedBelow() int64          { return k.deletedEnd.Load() }
func (k *manifestKeeper) setDeletedBelow(offset int64) { k.deletedEnd.Store(offset) }

// describeLocked returns the manifest of the log as it is, with no statement about offsets from end on. end must be synced.
func (k *manifestKeeper) describeLocked(end int64) *manifest {
	return k.describeFromLocked(k.log.localStart(), end)
}

func (k *manifestKeeper) describeSyncedLocked() *manifest {
	return k.describeLocked(k.synced.recoveryPoint())
}

func (k *manifestKeeper) describeFromLocked(start, end int64) *manifest {
	m := &manifest{
		Version: manifestVersion, Start: start, End: end, DeletedBelow: k.deletedBelow(), GapsBelow: k.holes.gapsBelow(),
		Epochs: k.epochs.below(end), EpochsFrom: k.epochs.doubtedBelow(), Erased: k.erasure.listed(end),
	}
	if mark, ok := k.log.tierMark(); ok {
		m.Tier = mark.FileName()
	}
	var damaged []listedSegment
	segs := k.log.From(m.Start)
	for i, s := range segs {
		listed := listedSegment{Base: s.Base(), End: k.log.end(), Size: s.Size(), Samples: k.samples[s]}
		if i+1 < len(segs) {
			listed.End = segs[i+1].Base()
		}
		sum, hasAborted := s.AbortedSum()
		if hasAborted {
			listed.AbortedSum = sum
		}
		// A segment without gaps needs no entry, because its loss leaves a gap that nothing explains. But in a compacted topic, GapsBelow
		// may pass any segment before a read has noticed its loss.
		mayHaveGaps := s.Base() < m.GapsBelow || k.log.config().CleanupCompact
		switch {
		case len(s.Holes()) > 0: // Its size says nothing about what it should hold.
			damaged = append(damaged, listed)
		case listed.End > end: // A power failure may still shorten it.
		case s.Size() > 0 && (hasAborted || mayHaveGaps):
			m.Segments = append(m.Segments, listed)
		case s.Size() == 0 && listed.Base < min(listed.End, m.GapsBelow):
			m.Empty = append(m.Empty, listed)
		}
	}
	m.listDamaged(damaged, k.compacted)
	for _, d := range k.holes.all() {
		m.Damage = append(m.Damage, [2]int64{d.From, d.To})
	}
	return m
}

// weakenForTruncationLocked stops claiming the whole segment in which the log is going to end, because its size changes.
func (k *manifestKeeper) weakenForTruncationLocked(to int64) error {
	m := k.describeLocked(min(k.synced.recoveryPoint(), k.log.From(max(0, to-1))[0].Base()))
	m.Damage = slices.DeleteFunc(m.Damage, func(d [2]int64) bool { return d[0] >= to })
	for i := range m.Damage {
		m.Damage[i][1] = min(m.Damage[i][1], to)
	}
	m.Damaged = slices.DeleteFunc(m.Damaged, func(listed listedSegment) bool { return listed.End > m.End })
	return k.weaken(m)
}

// weakenForGapsLocked must precede every gap that ends at or below an offset.
func (k *manifestKeeper) weakenForGapsLocked(below int64) error {
	before := k.holes.gapsBelow()
	if below <= before {
		return nil
	}
	k.holes.setGapsBelow(below)
	err := k.weaken(k.describeSyncedLocked())
	if err != nil {
		k.holes.setGapsBelow(before)
	}
	return err
}

// weakenForStarts stores the starts that the log has in memory, before the segments below them change. tiered is false if the log is
// leaving its tier.
func (k *manifestKeeper) weakenForStarts(tiered bool) error {
	return k.weaken(k.describeDuring(nil, tiered))
}

// weakenForSwap stores a manifest that allows both the old segments and the new ones. It calls syncNewSegments at the moment when those can
// share a flush of the disk with it. Unless it fails, endSwap must follow.
func (k *manifestKeeper) weakenForSwap(s *swap, tiered bool, syncNewSegments func()) error {
	k.holes.raiseGapsBelow(s.gapsBelow)
	if err := k.weakenBeforePlan(k.describeDuring(s, tiered), syncNewSegments); err != nil {
		return err
	}
	k.swapping.Store(!k.isDue())
	k.markDue()
	return nil
}

func (k *manifestKeeper) endSwap() { k.swapping.Store(false) }

// describeDuring returns a manifest that is right both before and after a swap, which may be nil.
func (k *manifestKeeper) describeDuring(s *swap, tiered bool) *manifest {
	k.mu.Lock()
	defer k.mu.Unlock()
	m := k.describeSyncedLocked()
	// Any other swap is going to be refused.
	if s != nil && s.generation == k.log.Generation() && !slices.ContainsFunc(s.old, (*segment.Segment).Retired) {
		end, sealed := k.log.nextBase(s.last().Base())
		if !sealed {
			end = math.MaxInt64
		}
		m.listSwap(s, end, k.samples)
	}
	if !tiered {
		m.Tier = ""
	}
	return m
}

// storeLowerStartLocked durably claims some offsets below the local start again, as a hole. tier is the name of the mark, or empty.
func (k *manifestKeeper) storeLowerStartLocked(lost segment.Hole, tier string) error {
	m := k.describeSyncedLocked()
	m.Start, m.Tier = lost.From, cmp.Or(tier, m.Tier)
	if lost.From < lost.To {
		m.Damage = slices.Insert(m.Damage, 0, [2]int64{lost.From, lost.To})
	}
	return k.storeDurably(m)
}

// storeDownloaded durably claims the segments down to the local start of a new mark.
func (k *manifestKeeper) storeDownloaded(mark seglog.TierMark) error {
	k.mu.Lock()
	m := k.describeFromLocked(mark.LocalStart, k.synced.recoveryPoint())
	k.mu.Unlock()
	m.Tier = mark.FileName()
	return k.storeDurably(m)
}

// ensureLocked gives a log its first manifest, without a sync. An unused partition needs none.
func (k *manifestKeeper) ensureLocked() {
	if !k.exists() {
		k.overwrite(k.describeSyncedLocked())
	}
}

// ensure precedes a journal's ID file. After a power failure, the manifest's summary shows that Apache Kafka has not had the log since.
func (k *manifestKeeper) ensure() {
	if k.exists() {
		return
	}
	k.mu.Lock()
	m := k.describeSyncedLocked()
	k.mu.Unlock()
	k.overwrite(m)
}

// update strengthens the manifest if it lacks a segment, an epoch or a hole. A log that only grows inside one segment gets no new one.
func (k *manifestKeeper) update() { k.publishUpdate(k.stageUpdate()) }

// stageUpdate is the half of update that waits for the disk. It returns nil if there is nothing to publish.
func (k *manifestKeeper) stageUpdate() *manifest {
	k.mu.Lock()
	latest, _ := k.epochs.latest()
	end := k.synced.recoveryPoint()
	lacksEpoch := latest.Start >= k.end && latest.Start < end
	markedDue := k.due.Swap(false)
	due := markedDue || k.lacksSegment(k.log.Active()) || lacksEpoch
	if !due || k.log.isOffline() {
		k.mu.Unlock()
		return nil
	}
	m := k.describeLocked(end)
	k.mu.Unlock()
	if err := k.stage(m); err != nil {
		return nil
	}
	return m
}

func (k *manifestKeeper) publishUpdate(staged *manifest) {
	if staged == nil {
		return
	}
	if err := k.publish(staged); err == nil && len(staged.Damage) == 0 { // The bad bytes of earlier holes are no longer needed.
		k.mu.Lock()
		defer k.mu.Unlock()
		k.kept.removeAll()
	}
}

// draftAfterRoll writes the next manifest early, so that it shares a commit of the file system with the segments. Those are about to be
// synced up to end.
func (k *manifestKeeper) draftAfterRoll(end int64) {
	if k.log.isOffline() || !k.lacksSegment(k.log.Active()) {
		return
	}
	k.mu.Lock()
	m := k.describeLocked(end)
	k.mu.Unlock()
	k.draft(m)
}

// updateAtCloseLocked follows the last syncs, and adds none of its own.
func (k *manifestKeeper) updateAtCloseLocked() {
	outdated := k.exists() && k.log.isDirtyLocked()
	missing := !k.exists() && k.log.Size() > 0
	if outdated || missing || k.isDue() {
		k.overwrite(k.describeSyncedLocked())
	}
}
