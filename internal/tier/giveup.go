package tier

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
)

// GiveUp replaces a damaged or missing object by what is left of its records, in the object itself and on the leader's disk.
// The caller vouches that no other replica has more of them.
func (p *Partition) GiveUp(ctx context.Context, id manifest.ID) error {
	t, err := p.leading()
	if err != nil {
		return err
	}
	l, err := p.reload(ctx)
	if err != nil {
		return err
	}
	o, live := l.Find(id)
	if !live {
		return errors.New("the object has been replaced or has expired meanwhile")
	}
	if err := rebuild.Confirm(func() error { return bucket.Verify(ctx, p.m.o.Store, p.id, &o) }); err == nil {
		return errors.New("the object is intact")
	} else if !bucket.Damaged(err) {
		return err
	}
	end := min(o.End, p.replica.Log().LocalStart())
	if end <= max(o.Base, l.LogStart) {
		return errors.New("the leader has the records, and uploads them again")
	}
	var names []manifest.ID
	defer func() { p.Abandon(names...) }()
	rest, err := rebuild.Salvage(ctx, p.m.o.Store, l.Manifest, &o, end, func(base int64) (manifest.ID, *object.Lineage, error) {
		id, err := p.newID(ctx, t, base)
		names = append(names, id)
		return id, p.Lineage(base), err
	})
	switch {
	case err != nil:
	case end < o.End:
		err = p.repairFromDisk(t, &o, rest)
	default:
		err = p.swap(ctx, t, func(m *manifest.Manifest) error { return m.Replace([]manifest.ID{id}, rest, time.Now().UnixMilli()) })
	}
	if err == nil {
		p.m.o.Logger.Warn("unreadable records in the tier were given up", zap.Stringer("partition", p.name),
			zap.Int64("first_offset", o.Base), zap.Int64("last_offset", end-1))
	}
	return err
}
