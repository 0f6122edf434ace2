package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// ErrBelowLocalStart is the error of a read of offsets that are only in tiered storage. It is an
// OFFSET_MOVED_TO_TIERED_STORAGE, and says nothing against the disk.
var ErrBelowLocalStart = fmt.Errorf("the offset is not on this broker's disk: %w", kerr.OffsetMovedToTieredStorage)

// TierMark returns what the log has recorded about its tier. ok is false if it has none. It takes no lock.
func (p *Partition) TierMark() (mark seglog.TierMark, ok bool) { return p.log.tierMark() }

// FetchFloor is the offset below which no other replica may copy this log, because compaction may have removed
// tombstones or markers there that it has missed.
func (p *Partition) FetchFloor() int64 {
	mark, _ := p.TierMark()
	return mark.FetchFloor
}

// RaiseFetchFloor durably raises FetchFloor, to at most the end of the tier that NoteTier has recorded.
func (p *Partition) RaiseFetchFloor(offset int64) error {
	if offset <= p.FetchFloor() {
		return nil
	}
	return p.commit(removal.None(), func(c *change) error {
		if offset > c.mark.End {
			return fmt.Errorf("%s: offset %d is not known to be in the tier, which ends at %d", p.log.name(), offset, c.mark.End)
		}
		c.mark.FetchFloor = max(c.mark.FetchFloor, offset)
		return nil
	})
}

// NoteTier durably records that a tier holds the log up to end, according to a generation of the tier's manifest. From then on
// older versions refuse the log, because they would take its first segment for the log start.
func (p *Partition) NoteTier(tier model.UUID, generation, end int64) error {
	return p.commit(removal.None(), func(c *change) error {
		err := c.joinTier(p.log.name(), tier)
		c.mark.Generation, c.mark.End = max(c.mark.Generation, generation), max(c.mark.End, end)
		return err
	})
}

// LocalExpiry returns the offset below which local.retention.ms and local.retention.bytes no longer keep the segments.
// It is the base of a segment, or the log end.
func (p *Partition) LocalExpiry(now time.Time) (int64, error) {
	p.changing.Lock()
	defer p.changing.Unlock()
	if err := p.Err(); err != nil {
		return 0, err
	}
	segs, end, tier := p.log.Segments(), p.LogEndOffset(), &p.Config().Tier
	n, err := retention{p: p, now: now, age: tier.LocalRetention, bytes: tier.LocalRetentionBytes, local: true}.countExpired(segs, end)
	switch {
	case err != nil:
		return 0, p.log.ioFailed(err)
	case n == len(segs):
		return end, nil
	}
	return segs[n].Base(), nil
}

// DropLocal removes the sealed segments that lie below an offset whole, and keeps the log start. NoteTier must have
// recorded that the tier holds them. While the topic is leaving the tier, it drops them only to get rid of damage.
// It returns the bytes freed.
func (p *Partition) DropLocal(below int64) (freed int64, err error) {
	mark, _ := p.TierMark()
	return p.By(removal.TierCopy(mark.End)).dropOldest(func(c *change) error {
		base := p.log.From(min(below, mark.End, p.HighWatermark()))[0].Base()
		if !c.tiered || c.mark.Tier != mark.Tier || base <= p.LocalStart() {
			return nil
		}
		if p.Config().Tier.Leaving() && len(p.holes.in(0, base)) == 0 {
			return nil
		}
		c.mark.LocalStart = base
		// Once the batches are gone, the producers and the epochs could not be derived again, so they are saved first. A full disk is no error,
		// because the drop is what makes room.
		err := errors.Join(c.keepSnapshotAt(base), p.saveEpochs())
		if err != nil && (!vfs.IsTransient(err) || errors.Is(err, segment.ErrSync)) {
			return p.log.ioFailed(err)
		}
		return nil
	})
}

// keepSnapshotAt makes sure that the snapshot at the base of a segment exists and is synced.
func (c *change) keepSnapshotAt(base int64) error {
	p := c.p
	saved, err := p.snapshots.at(base)
	if err != nil {
		return err
	}
	if saved != nil {
		return vfs.SyncFile(p.log.fs(), p.snapshots.path(base))
	}
	producers, err := p.history.producersForStart(base)
	if err != nil {
		return err
	}
	return p.snapshots.store(base, producers.AppendSnapshot(nil))
}

// joinTier gives a log a mark unless it has one.
func (c *change) joinTier(tp model.TopicPartition, tier model.UUID) error {
	if !c.tiered {
		c.tiered, c.mark = true, seglog.TierMark{Tier: tier, LogStart: c.logStart, LocalStart: c.logStart}
	}
	if c.mark.Tier != tier {
		return fmt.Errorf("%s belongs to tier %s, not to %s", tp, model.UUID(c.mark.Tier), tier)
	}
	return nil
}

// FollowTierOf gives the copy of a log what the original has recorded about its tier, and drops what the original has
// dropped. Both must have the same records there.
func (p *Partition) FollowTierOf(original *Partition) error {
	mark, ok := original.TierMark()
	if own, marked := p.TierMark(); marked && (!ok || own.Tier != mark.Tier) {
		if err := p.By(removal.Copy()).LeaveTier(); err != nil {
			return err
		}
	}
	if !ok {
		return nil
	}
	if err := p.NoteTier(mark.Tier, mark.Generation, mark.End); err != nil {
		return err
	}
	if err := p.RaiseFetchFloor(mark.FetchFloor); err != nil {
		return err
	}
	_, err := p.DropLocal(mark.LocalStart)
	return err
}

// AdoptEpochs takes those leader epochs of the tier that may have begun in a hole, where the log could not read its own. A repair learns
// them from its source, but a hole that is left to the tier has none.
func (p *Partition) AdoptEpochs(tiered []epoch.Entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.epochs.adoptInHoles(tiered) {
		p.manifest.markDue()
	}
}

func (p editor) LeaveTier() error {
	return p.commit(p.by, func(c *change) error {
		if c.tiered {
			c.raiseStart(p.LocalStart())
			c.tiered = false
		}
		return nil
	})
}
