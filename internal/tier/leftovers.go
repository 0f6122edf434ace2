package tier

import (
	"context"
	"maps"
	"time"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
)

// hurriedGrace replaces remote.log.delete.grace.ms while somebody waits for an erasure. A reader that misses an object reads the
// manifest again.
const hurriedGrace = 10 * time.Second

// stagingStore is a Store whose unfinished writes are in no listing.
type stagingStore interface {
	Unfinished(hurry bool) ([]copies.Leftover, error)
}

// Leftovers lists the partition's objects that are not live, and arranges the deletion of those that may go. Only a leader can.
func (p *Partition) Leftovers(ctx context.Context, hurry bool) (found []copies.Leftover, err error) {
	t, err := p.leading()
	if err != nil {
		return nil, err
	}
	// A write moves from the staging area to the listing, and a deletion the other way.
	if found, err = p.unfinished(hurry); err != nil {
		return nil, err
	}
	remains, err := rebuild.List(ctx, p.m.o.Store, p.id)
	if err != nil {
		return nil, err
	}
	m := p.Writable()
	if m == nil {
		return nil, ErrNotLeader
	}
	grace, doomed := p.m.o.Config().Grace, map[manifest.ID]time.Time{}
	for _, d := range m.Doomed {
		doomed[d.ID] = time.UnixMilli(d.Since).Add(grace)
	}
	if hurry {
		t.hurriedAt.Store(time.Now().UnixMilli())
		grace = 0
		defer p.Wake()
	}
	for _, id := range lists.SortedFunc(maps.Keys(remains.Listing), manifest.ID.Compare) {
		if _, live := m.Find(id); live || id.Page {
			continue
		}
		l := copies.Leftover{ID: id.Key(p.id), Until: doomed[id], Obstacle: copies.Obstacle{Kind: copies.KindTier,
			What: "the object " + id.Key(p.id) + " awaits its deletion", Remedy: "it goes within remote.log.delete.grace.ms"}}
		if l.Until.IsZero() && p.sweepFor(t, id, grace) {
			if doubt, err := p.Doubt(ctx, m, remains.Listing, id); err != nil {
				return nil, err
			} else if doubt != "" {
				l.Obstacle = copies.Kept("the object " + l.ID + " is kept because " + doubt)
			}
		}
		found = append(found, l)
	}
	deleting, err := p.unfinished(hurry)
	return append(found, deleting...), err
}

// sweepFor schedules a sweep for an object that the manifest does not name. It reports false if the object is still being added.
func (p *Partition) sweepFor(t *term, id manifest.ID, within time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !t.pending[id] {
		t.sweepBy(time.Now().Add(within))
	}
	return !t.pending[id]
}

func (p *Partition) unfinished(hurry bool) ([]copies.Leftover, error) {
	if s, ok := p.m.o.Store.(stagingStore); ok {
		return s.Unfinished(hurry)
	}
	return nil, nil
}

// deletionTime returns when a doomed object may be deleted.
func (t *term) deletionTime(d manifest.Doomed, grace time.Duration) time.Time {
	if d.Since <= t.hurriedAt.Load() {
		grace = min(grace, hurriedGrace)
	}
	return time.UnixMilli(d.Since).Add(grace)
}
