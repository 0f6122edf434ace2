package tier

import (
	"maps"
	"path"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// sweepInterval is how long after a write the partition is swept without a known cause. A request of an earlier leader
// may arrive after the sweep that follows a claim.
const sweepInterval = 24 * time.Hour

// deleteDoomed deletes the doomed objects whose grace is over, at most one request's worth in each round.
func (p *Partition) deleteDoomed(t *term) error {
	m, now := p.Current(), p.m.trustedTime()
	if m == nil || now.IsZero() {
		return nil
	}
	var due []manifest.Doomed
	var keys []string
	grace := p.m.o.Config().Grace
	p.mu.Lock()
	for _, d := range m.Doomed {
		at := time.UnixMilli(d.Since).Add(grace)
		if at.After(now) || len(due) == objectstore.MaxPage {
			p.m.rounds.AddAt(p, at)
			break
		}
		if !t.deleted[d.ID] {
			due, keys = append(due, d), append(keys, d.Key(p.id))
		}
	}
	p.mu.Unlock()
	if err := p.delete(t, keys); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, d := range due {
		t.deleted[d.ID] = true
		p.m.stats.deletedBytes.Add(d.Bytes)
	}
	return nil
}

func (p *Partition) delete(t *term, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	if err := p.m.o.Store.Delete(t.ctx, keys); err != nil {
		p.m.stats.deleteErrors.Add(1)
		return err
	}
	p.m.stats.deletes.Add(int64(len(keys)))
	return nil
}

// sweepBy schedules a sweep. The caller holds Partition.mu.
func (t *term) sweepBy(at time.Time) {
	if t.sweepAt.IsZero() || at.Before(t.sweepAt) {
		t.sweepAt = at
	}
}

func (p *Partition) sweepIfDue(t *term) error {
	p.mu.Lock()
	at := t.sweepAt
	due := !at.IsZero() && !at.After(time.Now())
	if due {
		t.sweepAt = time.Time{}
	}
	p.mu.Unlock()
	if !due {
		return nil
	}
	err := p.sweep(t)
	if err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		t.sweepBy(at)
	}
	return err
}

// sweep deletes the objects that no manifest names or ever will (tier.I4).
func (p *Partition) sweep(t *term) error {
	isOrphan, err := p.orphanTest(t)
	if err != nil {
		return err
	}
	return objectstore.Walk(t.ctx, p.m.o.Store, objectstore.Query{Prefix: manifest.Prefix(p.id)}, func(page objectstore.Page) error {
		var keys []string
		for _, o := range page.Objects {
			if id, ok := manifest.ParseID(path.Base(o.Key)); ok && o.Key == id.Key(p.id) && isOrphan(id) {
				keys = append(keys, o.Key)
			}
		}
		if err := p.delete(t, keys); err != nil || len(keys) == 0 {
			return err
		}
		p.m.stats.orphans.Add(int64(len(keys)))
		p.m.o.Logger.Info("objects of interrupted uploads were deleted", zap.Stringer("partition", p.name), zap.Int("count", len(keys)))
		return nil
	})
}

// orphanTest returns a test that stays right whatever is written afterwards, and by whom (manifest.M4).
func (p *Partition) orphanTest(t *term) (func(manifest.ID) bool, error) {
	if err := p.takeTurn(t.ctx); err != nil {
		return nil, err
	}
	defer p.endTurn()
	if t.unsettled { // only a later write keeps the earlier one from arriving; mutant: sweep-before-late-swap
		if err := p.swapInTurn(t.ctx, t, func(*manifest.Manifest) error { return nil }); err != nil {
			return nil, err
		}
	}
	if _, err := p.readInTurn(t.ctx); err != nil { // the store may have been put back since the last write
		return nil, err
	}
	l, err := p.claimInTurn(t.ctx, t)
	if err != nil {
		return nil, err
	}
	kept, claim, sequence := l.Names(), t.claim, t.sequence
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.Copy(kept, t.pending) // mutant: sweep-running-upload
	return func(id manifest.ID) bool {
		return !kept[id] && (id.Claim < claim || id.Claim == claim && id.Sequence <= sequence)
	}, nil
}
