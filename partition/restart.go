package partition

import (
	"fmt"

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

// restartPlan lets a tiered log start over atomically (partition.P11). Say that a follower starts over at offset 500, where the tier ends.
// If a crash left the empty segment 500 without its snapshot, the log would never learn of a transaction that is open since 490. So the plan
// is written first. Its steps can be repeated, and Open completes one that a crash has interrupted.
type restartPlan struct {
	// Mark is the file name of the log's mark afterwards. Its local start is where the log begins.
	Mark     string        `json:"mark"`
	Epochs   []epoch.Entry `json:"epochs,omitempty"`
	Snapshot []byte        `json:"snapshot"`
}

func (p editor) TruncateFullyAndStartAt(offset int64) error {
	return p.commit(p.by, func(c *change) error {
		c.restart = &StartPoint{Tier: c.mark.Tier, LogStart: offset, Offset: offset}
		return nil
	})
}

func (p editor) RestartAt(start StartPoint) error {
	return p.commit(p.by, func(c *change) error {
		c.restart = &start
		return c.joinTier(p.log.name(), start.Tier)
	})
}

// restartLocked drops the whole log. Only a tiered one needs a plan, because it begins with producers and epochs.
func (c *change) restartLocked(start StartPoint) error {
	p := c.p
	plan := &restartPlan{}
	var err error
	if c.tiered {
		if plan, err = c.planRestart(start); err != nil {
			return err
		}
		err = vfs.ReplaceFile(p.log.fs(), p.log.path(restartFile), encodeChecked(plan))
	} else {
		err = p.manifest.remove() // None of its claims stays true.
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	// From here on the next Open would carry the plan out, so every failure takes the log offline. An append would be lost.
	p.log.noteEdit()
	p.log.publishLocked(func(b *bounds) { b.endPos = -1 })
	p.producers.clear()
	if !c.tiered {
		err = plan.emptyLocked(p, start.Offset, start.Offset)
	} else if err = plan.applyLocked(p); err == nil {
		err = p.producers.loadSnapshot(plan.Snapshot)
	}
	if err != nil {
		return p.log.fail(err)
	}
	p.log.markDirtyLocked()
	p.epochs.endDoubt()
	p.rollTimer.reset()
	p.holes.setGapsBelow(0)
	p.synced.restartLocked(start.Offset)
	b := &bounds{Offsets: Offsets{LogStart: start.LogStart, LogEnd: start.Offset}, activeBase: start.Offset}
	p.setWatermarkLocked(b, start.Offset)
	p.log.resetBoundsLocked(b)
	return nil
}

// planRestart checks a StartPoint, which may come from another broker. A plan that cannot be carried out would fail every Open.
func (c *change) planRestart(start StartPoint) (*restartPlan, error) {
	name, mark := c.p.log.name(), c.mark
	if start.LogStart < 0 || start.Offset < start.LogStart {
		return nil, fmt.Errorf("%s cannot start at %d and continue at %d", name, start.LogStart, start.Offset)
	}
	producers := &producer.State{}
	if len(start.Snapshot) == 0 {
		start.Snapshot = producers.AppendSnapshot(nil)
	}
	if err := producers.Load(start.Snapshot, 0, c.p.producers.expirationMs()); err != nil {
		return nil, fmt.Errorf("%s cannot continue at %d: %w", name, start.Offset, err)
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
	if err := p.log.syncFolder(); err != nil { // The plan's name must be durable before its first step.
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
	return p.log.syncFolder() // A plan that came back would drop the records that follow.
}

// emptyLocked leaves one empty segment at an offset, with the plan's producers and epochs.
func (plan *restartPlan) emptyLocked(p *Partition, logStart, offset int64) error {
	renamedFiles, err := p.log.StartAt(offset)
	p.upkeep.removeLaterLocked(renamedFiles)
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

// completeRestartLocked carries out the plan that Open has found.
func completeRestartLocked(p *Partition) error {
	text, err := vfs.ReadFile(p.log.fs(), p.log.path(restartFile))
	if err != nil {
		return err
	}
	plan := &restartPlan{}
	if !decodeChecked(text, plan) {
		plan.Mark = "" // applyLocked refuses it.
	}
	return plan.applyLocked(p)
}
