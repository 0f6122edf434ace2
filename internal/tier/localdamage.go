package tier

import (
	"context"
	"errors"
	"slices"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition"
)

// A replica must not give up damaged records that the tier has, also if it can use the tier only after a takeover.

// End asks the store what the tier knows about the transactions at its end. In a conflict, or if another cluster has taken the
// tier, only the common objects count.
func (p *Partition) End(ctx context.Context) (partition.TierEnd, error) {
	l, err := p.reload(ctx)
	switch {
	case errors.Is(err, ErrTaken):
		taken, err := bucket.Load(ctx, p.m.o.Store, p.id, nil)
		if err != nil {
			return partition.TierEnd{}, err
		}
		return p.commonEnd(ctx, taken.Manifest)
	case err != nil || len(l.Objects) == 0:
		return partition.TierEnd{}, err
	case p.InConflict():
		return p.commonEnd(ctx, l.Manifest)
	case l.borrowed:
		return partition.TierEnd{}, p.awaitsTakeOver(l)
	}
	end, err := p.readEnd(ctx, l.Manifest)
	if err == nil {
		end.committed, err = p.dropUndecided(ctx, l.Manifest, end)
	}
	return partition.TierEnd{Offset: l.End, Snapshot: end.snapshot, Committed: end.committed}, err
}

// commonEnd returns the end of the objects that stay whichever side of a conflict is kept, as far as they reach into the damage. The
// others are set aside if the log is kept, which needs it without holes there. The outcomes of open transactions may differ.
func (p *Partition) commonEnd(ctx context.Context, m *manifest.Manifest) (partition.TierEnd, error) {
	log := p.replica.Log()
	damage, common := log.Damage(), &manifest.Manifest{}
	for _, o := range m.From(log.LocalStart()) {
		if len(damage) == 0 || o.Base >= damage[len(damage)-1].To || o.End > log.LogEndOffset() {
			break
		}
		if err := p.compareObject(ctx, m, &o); errors.Is(err, ErrConflict) || bucket.Damaged(err) {
			break
		} else if err != nil {
			return partition.TierEnd{}, err
		}
		common.Objects, common.End = []manifest.Object{o}, o.End
	}
	if len(common.Objects) == 0 {
		return partition.TierEnd{}, nil
	}
	end, err := p.readEnd(ctx, common)
	return partition.TierEnd{Offset: common.End, Snapshot: end.snapshot}, err
}

// AwaitsTakeOver returns an error if the log has damaged records that a borrowed tier had when it was last read. No segment is dropped
// for such a tier, so it cannot end the damage yet.
func (p *Partition) AwaitsTakeOver() error {
	if l := p.loaded.Load(); l != nil && l.borrowed && !p.InConflict() {
		return p.awaitsTakeOver(l)
	}
	return nil
}

func (p *Partition) awaitsTakeOver(l *loaded) error {
	if !slices.ContainsFunc(p.replica.Log().Damage(), func(d partition.Damage) bool { return d.From < l.End && l.LogStart < d.To }) {
		return nil
	}
	return errors.New("the original's tier has records that are damaged in this copy; if the original is gone for good, " +
		"kbroker tier take-over brings them back")
}
