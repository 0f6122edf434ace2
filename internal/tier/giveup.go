package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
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
	spare, err := p.spareBatches(ctx, l.Manifest, &o)
	if err != nil {
		return err
	} else if spare != nil {
		end = o.End
	}
	if end <= max(o.Base, l.LogStart) {
		return errors.New("the leader has the records, and uploads them again")
	}
	var names []manifest.ID
	defer func() { p.Abandon(names...) }()
	rest, err := rebuild.Salvage(ctx, p.m.o.Store, l.Manifest, &o, end, spare, func(base int64) (manifest.ID, *object.Lineage, error) {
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

// spareBatches returns nil unless damage keeps the disk from uploading its part of an object again. The object's footer then has the
// outcomes of the transactions, and the disk's intact batches stand in for its damaged blocks.
func (p *Partition) spareBatches(ctx context.Context, m *manifest.Manifest, o *manifest.Object) (spare rebuild.Spare, err error) {
	log := p.replica.Log()
	holes := slices.DeleteFunc(log.Damage(), func(d partition.Damage) bool { return !overlaps(o, d) })
	if len(holes) == 0 || p.Writable() == nil {
		return spare, nil
	}
	p.mu.Lock()
	unrepaired := holes[len(holes)-1].To <= p.mu.dropThrough
	p.mu.Unlock()
	switch needsDisk, err := p.needsWholeDisk(ctx, m, o, holes[0], damagedObjects{}); {
	case err != nil:
		return nil, err
	case needsDisk || !unrepaired:
		return nil, fmt.Errorf("the leader has the records except for damaged ones, and uploads them again without those; "+
			"run kbroker scrub %s and follow its advice", p.name.Topic)
	case !m.Compaction.MayReplaceFromDisk(o.Base, p.replica.CompactedOffset()): // It may have values that the tier has deleted.
		return nil, fmt.Errorf("%w; repeat the command later", errNotCompacted)
	}
	return func(from, to int64, add func(record.Batch) error) error {
		first := firstBatch{deletedBelow: log.LogStartOffset()}
		return visitLocal(log, max(from, first.deletedBelow), to, func(b record.Batch) error {
			b, err := first.filter(b)
			if err != nil {
				return err
			}
			return add(b)
		})
	}, nil
}
