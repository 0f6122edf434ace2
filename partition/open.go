package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Open loads a log. After a clean stop it reads only the tail. Otherwise it scans from the start of the segment that has the recovery
// point, but skips what a durable point covers. It truncates a torn tail, and rebuilds indexes and producer state (partition.P6). Other
// damage becomes Partition.Damage, and never moves the log start or the log end. Cancelling ctx ends the scan.
func Open(ctx context.Context, o Options) (*Partition, error) {
	if o.FS == nil {
		o.FS = vfs.OS{}
	}
	p := newPartition(&o)
	start := &opener{Options: o, p: p}
	err := start.load(ctx)
	if err == nil {
		err = start.finish(ctx)
	}
	p.holes.endOpen()
	if err != nil {
		p.log.release()
		return nil, fmt.Errorf("open %s: %w", o.TP, err)
	}
	return p, nil
}

// opener has what one step of Open passes on to the next. Nobody else uses the log yet.
type opener struct {
	Options
	p *Partition
	// manifest may be made from the summary. It is nil if nothing is left of either, as in a log that Apache Kafka has written.
	manifest *manifest
	// otherFiles has the names in the folder that belong to no segment.
	otherFiles []string
	// knownDamage is what the manifest lists, unless that is made from the summary, which has only suspects.
	knownDamage          [][2]int64
	epochFileIsWrong     bool
	logStart, localStart int64
	recovery             recovery
	// skipped has the offsets that a recovery would have scanned without the durable point.
	skipped offsetRange
}

// load gives the order. What the log must hold is settled before a batch is read, because only that tells a torn tail from damage. What
// follows from the batches comes last, when the log end is known.
func (o *opener) load(ctx context.Context) error {
	p := o.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := o.readFolder(); err != nil {
		return err
	}
	o.logStart, o.localStart = o.findStarts(p.FirstSegmentBase())
	if err := o.setExpectations(); err != nil {
		return err
	}
	epochsUncheckedFrom, err := o.prepareEpochs()
	if err != nil {
		return err
	}
	// A clean stop leaves no provisional segment, so one proves that the stop was unclean.
	o.CleanShutdown = o.CleanShutdown && !p.log.Active().Provisional()
	if !o.CleanShutdown && o.Recoveries != nil && p.log.Size() >= tinyLog {
		o.Recoveries <- struct{}{}
		defer func() { <-o.Recoveries }()
	}
	end, replayedFrom, err := o.findEnd(ctx)
	if err != nil {
		return err
	}
	o.publishBounds(end)
	if err := o.findLost(); err != nil {
		return err
	}
	if err := o.finishEpochs(epochsUncheckedFrom); err != nil {
		return err
	}
	return o.loadProducers(replayedFrom)
}

// readFolder completes what a crash has interrupted, and lets each owner read its files.
func (o *opener) readFolder() (err error) {
	p := o.p
	if o.manifest, err = p.manifest.read(); err != nil {
		return err
	}
	if err := o.openSegments(); err != nil {
		return err
	}
	names := o.otherFiles
	p.holes.beginOpen()
	p.snapshots.find(names)
	p.manifest.adoptSamples(o.manifest)
	if err := p.synced.removeIDsAtOpen(names); err != nil {
		return err
	}
	p.kept.init(&p.log, names)
	summary, hasSummary, err := p.manifest.findSummary(names)
	if err = errors.Join(err, p.log.findTierMark(names, o.manifest)); err != nil {
		return err
	}
	if slices.Contains(names, restartFile) { // The manifest and the epoch file describe the log that the plan drops.
		o.manifest = nil
		return completeRestartLocked(p)
	}
	p.erasure.adopt(o.manifest)
	if o.epochFileIsWrong, err = p.epochs.load(o.manifest, slices.Contains(names, epochFile), o.RecoveryPoint); err != nil {
		return err
	}
	if o.manifest != nil {
		o.knownDamage = o.manifest.Damage
	}
	if o.manifest == nil && hasSummary { // mutant: ignore-summary
		o.manifest = p.manifest.fromSummary(summary)
	}
	return nil
}

// findStarts takes the higher of the checkpoint and the manifest, because either may be older than a deletion.
//
// The first segment counts only if nothing else says where the disk begins. Say that the log starts at 0, and that segment 0 is lost. If it
// started at segment 100 instead, the loss would pass for retention, and the other replicas would delete their copies of 0 to 99. In a tiered
// topic the first segment never counts, because the tier would be deleted too.
func (o *opener) findStarts(firstSegment int64) (logStart, localStart int64) {
	mark, hasMark := o.p.log.tierMark()
	localStart = max(0, o.LogStartOffset)
	if o.manifest != nil {
		localStart = max(localStart, o.manifest.Start)
	}
	stated := o.manifest != nil || hasMark || o.Config.Tier.Enabled // mutant: ignore-lost-start
	if !stated {
		localStart = max(localStart, firstSegment)
	}
	if !hasMark || localStart > mark.LocalStart {
		return localStart, localStart
	}
	return max(mark.LogStart, o.LogStartOffset), mark.LocalStart
}

// setExpectations notes what the log must hold, and which of that is missing.
func (o *opener) setExpectations() (err error) {
	p, m, r := o.p, o.manifest, &o.recovery
	*r = recovery{p: p, start: o.localStart, synced: o.RecoveryPoint, endInDoubt: o.EndInDoubt, progress: o.Progress}
	r.afterKafka = m == nil && o.AfterKafka
	if m != nil {
		r.listedEnd, r.synced = m.End, max(m.End, o.RecoveryPoint)
	}
	p.holes.expectTornFrom(p.log.Active().Base())
	if err := p.manifest.compareWithFiles(m, o.localStart, r.synced, o.AfterKafka); err != nil {
		return err
	}
	// A log with known damage is scanned as if there were no durable point, because what is derived across a hole may be wrong.
	if slices.Contains(o.otherFiles, seglog.PointFile) {
		r.point, err = p.points.open(!r.afterKafka && len(p.holes.expectedLost()) == 0)
	}
	// The log counts as empty until its end is known.
	start := o.localStart
	p.log.resetBoundsLocked(&bounds{Offsets: Offsets{LogStart: start, HighWatermark: start, LastStable: start, LogEnd: start}})
	return err
}

// prepareEpochs precedes the scan, which takes a batch with another epoch than that on record for damaged. It returns the offset from
// which the epochs have yet to be compared with the batches (epochs_check.go).
func (o *opener) prepareEpochs() (uncheckedFrom int64, err error) {
	p := o.p
	if p.epochs.forgetIfOutdated(o.manifest, o.logStart, o.localStart) {
		o.epochFileIsWrong = true
		p.manifest.markDue()
	}
	// The log of another program is left to the scrub.
	if o.manifest == nil { // mutant: trust-unlisted-epochs
		return math.MaxInt64, nil
	}
	// A summary has no epochs, and leaves storedEnd at 0.
	return p.epochs.checkBeforeRecovery(offsetRange{max(o.localStart, p.manifest.storedEnd()), o.recovery.synced}, o.epochFileIsWrong)
}

// findEnd returns the log end (recover.go). If a scan has brought the producers there, replayedFrom is where it began, and otherwise -1.
func (o *opener) findEnd(ctx context.Context) (end, replayedFrom int64, err error) {
	p := o.p
	replayedFrom = model.NoOffset
	if o.CleanShutdown {
		end, err = o.recovery.afterCleanStop(o.manifest)
	} else {
		unsyncedFrom := p.log.From(max(o.RecoveryPoint, o.localStart))[0].Base()
		end, err = o.recovery.scanUnsynced(ctx)
		if err == nil {
			err = o.recovery.syncWhatWasFound() // mutant: unsynced-recovery
		}
		replayedFrom = o.recovery.scannedFrom
		o.skipped = offsetRange{unsyncedFrom, replayedFrom}
	}
	if err != nil || end >= o.localStart {
		return end, replayedFrom, err
	}
	// DeleteRecords syncs no record. Say that it has moved the log start to 150, and that only the offsets below 120 have survived. All of
	// those are deleted, so the log starts over at 150.
	if err := errors.Join(p.points.discardLocked(everywhere), p.manifest.remove()); err != nil {
		return 0, 0, err
	}
	renamedFiles, err := p.log.StartAt(o.localStart)
	p.upkeep.removeLaterLocked(renamedFiles)
	return o.localStart, model.NoOffset, err
}

// publishBounds clamps the checkpoints to the log. They are written at other times than the records, so they may lie on either side.
func (o *opener) publishBounds(end int64) {
	p := o.p
	hw, active := min(max(o.HighWatermark, o.localStart), end), p.log.Active()
	offsets := Offsets{LogStart: o.logStart, HighWatermark: hw, LastStable: hw, LogEnd: end}
	p.log.resetBoundsLocked(&bounds{Offsets: offsets, activeBase: active.Base(), endPos: active.Size()})
	p.synced.openedLocked(o.CleanShutdown, o.AfterKafka)
	p.epochs.fitToBounds()
	// Without a manifest, the gaps that the log has now are legitimate. A manifest's limit may stay above the end: it shows that the copy of
	// a compacted log is unfinished.
	if p.GapsBelow() == math.MaxInt64 {
		p.holes.setGapsBelow(end)
	}
}

// findLost reads the segments in which the manifest shows damage, so that their holes are known before the first read. All other segments
// below the recovery point stay unread, until a reader or the scrub comes to them.
func (o *opener) findLost() error {
	p := o.p
	p.holes.expectTornFrom(math.MaxInt64)
	epochs, examined := p.epochs.onRecord(), map[*segment.Segment]bool{}
	for _, h := range p.holes.expectedLost() {
		if h.To <= p.LocalStart() {
			continue
		}
		// A file that was put back divides a range among several segments.
		for segs := p.log.From(max(p.LocalStart(), min(h.From, h.To-1))); len(segs) > 0 && segs[0].Base() < h.To; segs = segs[1:] {
			if examined[segs[0]] {
				continue
			}
			examined[segs[0]] = true
			if err := segs[0].Examine(nil, func(x *segment.Expect) { x.Epoch = epochs }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *opener) finishEpochs(uncheckedFrom int64) error {
	epochs := &o.p.epochs
	if err := epochs.checkAfterRecovery(uncheckedFrom); err != nil {
		return err
	}
	if err := epochs.readOldest(o.localStart); err != nil {
		return err
	}
	return epochs.doubtStartsAfterHoles(max(o.localStart, o.p.manifest.storedEnd()))
}

// loadProducers runs for an empty log too, because the last batches may be retried after retention has deleted them.
func (o *opener) loadProducers(replayedFrom int64) error {
	p := o.p
	hw, end := p.HighWatermark(), p.LogEndOffset()
	// A snapshot or a point may have outlived its records, and new ones are going to take those offsets.
	if err := errors.Join(p.snapshots.dropAbove(end), p.points.discardSaved(above(end))); err != nil {
		return err
	}
	// The producers of the scan serve if a reload would begin at the same place, and only read the log a second time.
	pt := o.recovery.usablePoint()
	otherStart := len(p.snapshots.between(0, replayedFrom)) != len(p.snapshots.between(0, hw)) || (pt != nil && pt.End > hw)
	if replayedFrom == model.NoOffset || p.holes.any() || otherStart {
		if err := p.producers.reload(&p.points, hw, end); err != nil {
			return err
		}
	}
	if err := p.producers.correctForCompaction(hw, end); err != nil {
		return err
	}
	p.log.publishLocked(func(b *bounds) { b.LastStable = p.producers.lastStable(b) })
	return nil
}

// finish has the steps that take the locks themselves.
func (o *opener) finish(ctx context.Context) error {
	p := o.p
	if err := o.adoptPutBack(ctx); err != nil {
		return err
	}
	if o.EndInDoubt && p.holes.any() {
		if err := o.saveHoleAtEnd(); err != nil {
			return err
		}
	}
	if original := o.Original; original != nil {
		original.mu.Lock()
		p.mu.Lock()
		p.producers.catchUpWith(&original.producers)
		p.mu.Unlock()
		original.mu.Unlock()
	}
	openUnverified(p, o.skipped, o.otherFiles)
	return nil
}

// saveHoleAtEnd follows leaveRoomForMarkers. The next Open is not told that the end is in doubt, so only the manifest can show it that hole.
func (o *opener) saveHoleAtEnd() error {
	p := o.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.log.SyncProvisional(); err != nil {
		return err
	}
	return p.manifest.storeDurably(p.manifest.describeLocked(p.LogEndOffset()))
}
