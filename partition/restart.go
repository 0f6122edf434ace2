package partition

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/seglog"
)

// restartFile holds a restartPlan while it is carried out.
const restartFile = "restart.plan"

// StartPoint is what a log needs to begin at an offset without the records below it, which are in a tier.
type StartPoint struct {
	Tier model.UUID
	// The tier holds the offsets from LogStart up to Offset.
	LogStart, Offset int64
	// Epochs are the leader epochs of those offsets.
	Epochs []epoch.Entry
	// Snapshot is the state of the producers at Offset, in the format of a .snapshot file. It is empty for none.
	Snapshot []byte
}

// restartPlan makes a restart atomic (partition.P11). Its steps can be repeated, so Open completes one that a crash has
// interrupted.
type restartPlan struct {
	// Mark is the file name of the log's mark afterwards. Its local start is where the log begins.
	Mark     string        `json:"mark"`
	Epochs   []epoch.Entry `json:"epochs,omitempty"`
	Snapshot []byte        `json:"snapshot"`
}

// StartPointAt returns the StartPoint for another copy of a tiered log. The offset must lie between two batches that
// the tier reaches, or be the local start.
func (p *Partition) StartPointAt(offset int64) (start StartPoint, err error) {
	err = p.readConsistent(func(v *view) error {
		mark, ok := p.TierMark()
		if !ok || offset < v.local || offset > min(max(mark.End, v.local), v.b.LogEnd) {
			return fmt.Errorf("%s cannot be continued from offset %d: %w", p.log.name(), offset, kerr.OffsetNotAvailable)
		}
		start = StartPoint{Tier: mark.Tier, LogStart: v.b.LogStart, Offset: offset}
		start.Snapshot, err = v.snapshot(offset)
		return err
	}, func() {})
	start.Epochs = p.EpochsBelow(offset)
	return start, err
}

// snapshot returns the producers at an offset. It refuses to replay across damage.
func (v *view) snapshot(offset int64) ([]byte, error) {
	s := v.from(offset)[0]
	v.use(s)
	producers, err := v.p.history.producersForStart(offset)
	if err != nil {
		return nil, err
	}
	if damage := v.p.holes.in(s.Base(), offset); len(damage) > 0 && s.Base() < offset {
		return nil, &DamageError{damage[0]}
	}
	return producers.AppendSnapshot(nil), nil
}

// restartLocked drops the whole log. Only a tiered one needs a plan, because it begins with producers and epochs.
func (p committer) restartLocked(start StartPoint) error {
	plan := &restartPlan{}
	var err error
	if p.tiered {
		if plan, err = p.planRestart(start); err != nil {
			return err
		}
		err = vfs.ReplaceFile(p.log.fs(), p.log.path(restartFile), encodeChecked(plan))
	} else {
		err = p.manifest.remove()
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	// From here on the next Open would carry the plan out, so the log must take no append until it is gone.
	p.log.noteEdit()
	p.log.publishLocked(func(b *bounds) { b.endPos = -1 })
	p.producers.clear()
	if !p.tiered {
		err = plan.emptyLocked(p.Partition, start.Offset, start.Offset)
	} else if err = plan.applyLocked(p.Partition); err == nil {
		err = p.producers.loadSnapshot(plan.Snapshot)
	}
	if err != nil {
		return p.log.fail(err)
	}
	p.log.markDirtyLocked()
	p.epochs.endDoubt()
	p.mu.rollBase = time.Now().UnixMilli()
	p.holes.setGapsBelow(0)
	p.synced.restartLocked(start.Offset)
	b := &bounds{Offsets: Offsets{LogStart: start.LogStart, LogEnd: start.Offset}, activeBase: start.Offset}
	p.setWatermarkLocked(b, start.Offset)
	p.log.resetBoundsLocked(b)
	return nil
}

// planRestart checks a StartPoint, which may come from another broker.
func (p committer) planRestart(start StartPoint) (*restartPlan, error) {
	mark := p.mark
	if start.LogStart < 0 || start.Offset < start.LogStart {
		return nil, fmt.Errorf("%s cannot start at %d and continue at %d", p.log.name(), start.LogStart, start.Offset)
	}
	producers := &producer.State{}
	if len(start.Snapshot) == 0 {
		start.Snapshot = producers.AppendSnapshot(nil)
	}
	if err := producers.Load(start.Snapshot, 0, p.producers.expirationMs()); err != nil {
		return nil, fmt.Errorf("%s cannot continue at %d: %w", p.log.name(), start.Offset, err)
	}
	mark.LogStart, mark.LocalStart, mark.FetchFloor = start.LogStart, start.Offset, 0
	if start.Offset > start.LogStart {
		mark.End = max(mark.End, start.Offset)
	}
	return &restartPlan{Mark: mark.FileName(), Epochs: start.Epochs, Snapshot: start.Snapshot}, nil
}

// applyLocked changes the files as a written plan says, and removes the plan.
func (plan *restartPlan) applyLocked(p *Partition) error {
	path := p.log.path(restartFile)
	mark, ok := seglog.ParseTierMark(plan.Mark)
	if !ok {
		return fmt.Errorf("%s is damaged", path)
	}
	if err := p.log.syncFolder(); err != nil { // for the plan's name
		return err
	}
	if err := p.manifest.remove(); err != nil {
		return err
	}
	if err := p.log.saveTierMark(mark); err != nil {
		return err
	}
	if err := plan.emptyLocked(p, mark.LogStart, mark.LocalStart); err != nil {
		return err
	}
	if err := p.log.fs().Remove(path); err != nil {
		return err
	}
	return p.log.syncFolder()
}

// emptyLocked leaves one empty segment at an offset, with the plan's producers and epochs.
func (plan *restartPlan) emptyLocked(p *Partition, logStart, offset int64) error {
	paths, err := p.log.StartAt(offset)
	p.upkeep.removeLaterLocked(paths)
	if err == nil {
		err = p.snapshots.dropAbove(-1)
	}
	if err == nil && plan.Snapshot != nil {
		err = p.snapshots.store(offset, plan.Snapshot)
	}
	if err != nil {
		return err
	}
	if err := p.epochs.resetDurably(plan.Epochs, logStart, offset); err != nil {
		return p.log.fail(err)
	}
	return nil
}

// completeRestart carries out the plan that Open has found.
func (p opener) completeRestart() error {
	text, err := vfs.ReadFile(p.log.fs(), p.log.path(restartFile))
	if err != nil {
		return err
	}
	plan := &restartPlan{}
	if !decodeChecked(text, plan) {
		plan.Mark = "" // applyLocked refuses it
	}
	return plan.applyLocked(p.Partition)
}
