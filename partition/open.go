package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Open loads a log. After a clean stop it reads only the tail. Otherwise it scans from the durable point or the recovery point,
// truncates a torn tail, and rebuilds indexes and producer state (partition.P6). Other damage becomes Partition.Damage, and
// never moves the log start or the log end. Cancelling ctx ends the scan.
func Open(ctx context.Context, o Options) (*Partition, error) {
	if o.FS == nil {
		o.FS = vfs.OS{}
	}
	p := &Partition{

		setAside: o.SetAside,
	}
	p.asOwner = segmentOwner{&p.holes, &p.manifest, &p.upkeep, o.Damaged}
	p.log.init(&o, &p.asOwner)
	p.snapshots.log = &p.log
	p.erasure.init(&p.log)
	p.manifest.init(&p.mu, &p.log, &p.holes, &p.epochs, &p.synced, &p.erasure, &p.kept)
	p.points.init(&p.log, &p.holes, &p.producers, o.PointDue)
	p.holes.init(&p.log)
	p.history.init(&p.log, &p.holes, &p.snapshots)
	p.producers.init(&p.log, &p.holes, &p.history, &p.snapshots, &o)
	p.epochs.init(&p.log, &p.holes)
	p.upkeep.init(&p.log, o.NeedsUpkeep)
	err := opener{p}.open(ctx, &o)
	if err == nil {
		err = opener{p}.finishDamage(ctx)
	}
	if err == nil && o.Original != nil {
		o.Original.mu.Lock()
		p.producers.catchUpWith(&o.Original.producers)
		o.Original.mu.Unlock()
	}
	if err == nil {
		openUnverified(p, p.checks.opening.skipped, p.checks.opening.otherFiles)
	}
	p.checks.opening = nil
	p.holes.endOpen()
	if err != nil {
		p.log.release()
		return nil, fmt.Errorf("open %s: %w", o.TP, err)
	}
	return p, nil
}

// opener loads and recovers a log that nobody else uses yet.
type opener struct{ *Partition }

func (p opener) open(ctx context.Context, o *Options) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.rollBase = time.Now().UnixMilli()
	p.synced.init(&p.log, o.RecoveryPoint)
	p.mu.jitter = rand.Float32()
	m, err := p.openFiles(o)
	if err != nil {
		return err
	}
	logStart, start := reconcileStarts(o.LogStartOffset, p.FirstSegmentBase(), m, &p.log, o.Config.Tier.Enabled)
	if err := p.expect(m, o, start); err != nil {
		return err
	}
	if known := p.checks.opening; known.hasPoint {
		if known.point, err = p.points.open(!known.afterKafka && len(p.holes.expectedLost()) == 0); err != nil {
			return err
		}
	}
	// A clean stop leaves no provisional segment, so one proves that the stop was unclean.
	o.CleanShutdown = o.CleanShutdown && !p.log.Active().Provisional()
	p.log.resetBoundsLocked(&bounds{Offsets: Offsets{LogStart: start, HighWatermark: start, LastStable: start, LogEnd: start}})
	doubtFrom, err := p.doubtEpochs(m, logStart, start)
	if err != nil {
		return err
	}
	var end int64
	scannedFrom := model.NoOffset
	if o.CleanShutdown {
		end, err = p.findEnd(m)
	} else {
		if o.Recoveries != nil && p.log.Size() >= tinyLog {
			o.Recoveries <- struct{}{}
			defer func() { <-o.Recoveries }()
		}
		unsyncedFrom := p.log.From(max(p.RecoveryPoint(), start))[0].Base()
		if end, err = p.recover(ctx, start); err == nil {
			err = p.syncRecovered() // mutant: unsynced-recovery
		}
		scannedFrom = p.checks.opening.scannedFrom
		p.checks.opening.skipped = offsetRange{unsyncedFrom, scannedFrom}
	}
	if err != nil {
		return err
	}
	if end < start { // the log start was moved by DeleteRecords beyond what survived
		if err := errors.Join(p.points.discardLocked(everywhere), p.manifest.remove()); err != nil {
			return err
		}
		paths, err := p.log.StartAt(start)
		p.upkeep.removeLaterLocked(paths)
		if err != nil {
			return err
		}
		end, scannedFrom = start, model.NoOffset
	}
	o.LogStartOffset = logStart
	return p.finishOpen(o, start, end, scannedFrom, doubtFrom)
}

// finishDamage handles the damage that has ended since the last run, and that which only this Open can know of.
func (p opener) finishDamage(ctx context.Context) error {
	if err := p.adoptPutBack(ctx); err != nil || !p.checks.opening.endInDoubt || !p.holes.any() {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// Nothing else tells the next Open of a hole at the end.
	if err := p.log.SyncProvisional(); err != nil {
		return err
	}
	return p.manifest.storeDurably(p.manifest.describeLocked(p.LogEndOffset()))
}

// openFiles lists the segments, and reads the manifest and the leader epochs. The manifest is nil if nothing is left of it.
func (p opener) openFiles(o *Options) (*manifest, error) {
	m, err := p.manifest.read()
	if err != nil {
		return nil, err
	}
	_, ifEmpty := reconcileStarts(o.LogStartOffset, 0, m, &p.log, false)
	others, err := p.openSegments(m, ifEmpty)
	if err != nil {
		return nil, err
	}
	p.checks.opening = &opening{synced: o.RecoveryPoint, endInDoubt: o.EndInDoubt, progress: o.Progress, otherFiles: others}
	p.checks.opening.hasPoint = slices.Contains(others, seglog.PointFile)
	p.holes.beginOpen()
	p.snapshots.find(others)
	p.manifest.adoptSamples(m)
	if err := p.synced.removeIDsAtOpen(others); err != nil {
		return nil, err
	}
	p.kept.init(&p.log, others)
	summary, hasSummary, err := p.manifest.findSummary(others)
	if err = errors.Join(err, p.log.findTierMark(others, m)); err != nil {
		return nil, err
	}
	if slices.Contains(others, restartFile) {
		return nil, p.completeRestart()
	}
	p.erasure.adopt(m)
	if p.checks.opening.epochFileWrong, err = p.epochs.load(m, slices.Contains(others, epochFile), p.RecoveryPoint()); err != nil {
		return nil, err
	}
	if m == nil && hasSummary { // mutant: ignore-summary
		m = p.manifest.fromSummary(summary)
	}
	return m, nil
}

// finishOpen publishes the bounds and loads the producers. If a recovery has rebuilt them up to the end, scannedFrom is where it began.
// doubtFrom is the result of doubtEpochs. start is the local start, and o.LogStartOffset the log start.
func (p opener) finishOpen(o *Options, start, end, scannedFrom, doubtFrom int64) error {
	hw := min(max(o.HighWatermark, start), end)
	active := p.log.Active()
	p.log.resetBoundsLocked(&bounds{Offsets: Offsets{LogStart: o.LogStartOffset, HighWatermark: hw, LastStable: hw, LogEnd: end}, activeBase: active.Base(), endPos: active.Size()})
	p.synced.openedLocked(o.CleanShutdown, o.AfterKafka)
	p.epochs.fitToBounds()
	if p.GapsBelow() == math.MaxInt64 { // Any other offset above the end shows that the copy of a compacted log is unfinished.
		p.holes.setGapsBelow(end)
	}
	if err := p.findLost(); err != nil {
		return err
	}
	if err := p.epochs.checkAfterRecovery(doubtFrom); err != nil {
		return err
	}
	if err := p.epochs.readOldest(start); err != nil {
		return err
	}
	if err := p.epochs.doubtStartsAfterHoles(max(start, p.manifest.storedEnd())); err != nil {
		return err
	}
	if err := errors.Join(p.snapshots.dropAbove(end), p.points.discardSaved(above(end))); err != nil {
		return err
	}
	// Even an empty log has producers, because the last batches may be retried. A replay from the recovery's own snapshot would only
	// read the log a second time.
	pt := p.usablePoint()
	otherStart := len(p.snapshots.between(0, scannedFrom)) != len(p.snapshots.between(0, hw)) || (pt != nil && pt.End > hw)
	if scannedFrom == model.NoOffset || p.holes.any() || otherStart {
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

func (p opener) doubtEpochs(m *manifest, logStart, start int64) (from int64, err error) {
	o := p.checks.opening
	if p.epochs.forgetIfOutdated(m, logStart, start) {
		o.epochFileWrong = true
		p.manifest.markDue()
	}
	if m == nil { // the log of another program is left to the scrub; mutant: trust-unlisted-epochs
		return math.MaxInt64, nil
	}
	return p.epochs.checkBeforeRecovery(offsetRange{max(start, p.manifest.storedEnd()), o.synced}, o.epochFileWrong)
}

// openSegments is seglog.Open without the segments that compaction has merged into another one. They would serve deleted keys,
// and hide the rest of the merged segment. m may be nil.
func (p opener) openSegments(m *manifest, ifEmpty int64) (others []string, err error) {
	log := &p.log
	others, err = log.openSegments(ifEmpty, &p.mu.Mutex)
	if err != nil || m == nil {
		return others, err
	}
	if err := cmp.Or(m.refuseOlderSegments(log), m.refuseNewerSegments(log, others)); err != nil {
		return nil, err
	}
	outdated := m.overlapping(log)
	if len(outdated) == 0 {
		return others, nil
	}
	log.Retire()
	for _, s := range outdated {
		if err := p.leaveOut(s, log.From(s.Base())[1].Base()); err != nil {
			return nil, err
		}
	}
	if err := log.syncFolder(); err != nil {
		return nil, err
	}
	return log.openSegments(ifEmpty, &p.mu.Mutex)
}

// leaveOut sets a segment aside, because it may also be one that was given up as lost and has been found again.
func (p opener) leaveOut(s *segment.Segment, end int64) error {
	if p.setAside != nil && s.Size() > 0 {
		f, err := p.log.fs().Open(s.LogPath(), os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(p.setAside(s.Base(), end, io.NewSectionReader(f, 0, s.Size()), s.Size()), f.Close()); err != nil {
			return err
		}
	}
	return p.log.fs().Rename(s.LogPath(), s.Path(keptSuffix))
}

// adoptPutBack finds batches where the manifest has damage. Indexes and producers were derived without them, so it corrects those
// as a repair does. The manifest changes only afterwards, so a crash repeats this.
func (p opener) adoptPutBack(ctx context.Context) error {
	var last *segment.Segment
	for _, d := range p.checks.opening.knownDamage {
		for _, s := range p.log.From(d[0]) {
			if s.Base() >= d[1] {
				break
			}
			found, ok, err := s.Find(d[0])
			if ok && found.Header.BaseOffset < d[1] && s != last {
				last, err = s, p.deriveAgain(ctx, s)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (p opener) deriveAgain(ctx context.Context, s *segment.Segment) error {
	producers, err := p.history.producersAt(s.Base())
	if err != nil {
		return err
	}
	x, _ := p.holes.expect(s) // nothing else changes the log yet
	r := repair{p: p.Partition, want: offsetRange{s.Base(), x.End}, end: x.End, generation: p.Generation(), producers: producers}
	return r.correctFrom(ctx, s.Base())
}

func (p opener) expect(m *manifest, o *Options, start int64) error {
	opening := p.checks.opening
	p.holes.expectTornFrom(p.log.Active().Base())
	opening.afterKafka = m == nil && o.AfterKafka
	if m != nil {
		opening.end, opening.synced = m.End, max(m.End, o.RecoveryPoint)
	}
	if p.manifest.exists() {
		opening.knownDamage = m.Damage
	}
	return p.manifest.compareWithFiles(m, start, opening.synced, o.AfterKafka)
}
