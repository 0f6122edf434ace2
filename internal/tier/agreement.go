package tier

import (
	"context"
	"errors"
	"slices"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/scan"
	"github.com/kbroker/kbroker/protocol/record"
)

// This file compares the batches of a log and the tier. Two histories that have parted stay apart, so a common batch vouches for all
// before it, including those that compaction has removed. The tier keeps the header of its last batch (sift.F5), which a log that reaches
// its end usually has too. A shorter one may end where no batch is left, and then neither the epochs nor the mark prove anything.

// conflict returns an ErrConflict unless the shorter one of the leader's log and the tier is the beginning of the other.
func (k *comparer) conflict(ctx context.Context, t *term, m *manifest.Manifest) error {
	f := t.facts(k.replica.Log(), m)
	k.addBatches(ctx, f)
	return conflictIn(f)
}

// addBatches adds the comparison of the last common batches to some facts, unless the verdict does not depend on it.
func (k *comparer) addBatches(ctx context.Context, f *continuity.Facts) {
	if !f.Overlap() || conflictIn(f) != nil {
		return
	}
	if _, err := k.compareLast(ctx, f.Tier); errors.Is(err, ErrConflict) {
		f.BatchConflict = err
	} else {
		f.Failure = err
	}
}

// compareLast compares the last block that the disk and the tier share. common reports whether the tier has the disk's last batch
// below the end of the tier, if there is one.
func (k *comparer) compareLast(ctx context.Context, m *manifest.Manifest) (common bool, err error) {
	log := k.replica.Log()
	end, local := min(m.End, log.LogEndOffset()), log.LocalStart()
	if end <= max(m.LogStart, local) {
		return end <= local, nil
	}
	o := &m.From(end - 1)[0]
	footer, err := k.readFooter(ctx, m, o)
	if err == nil {
		from := end
		for _, b := range footer.Blocks {
			if b.Base < end {
				from = b.Base
			}
		}
		c := k.newComparison(o, footer)
		err = c.run(ctx, from, end)
		if err == nil && end == m.End {
			err = k.compareOutcomes(ctx, m, o, footer, local)
		}
		common = err == nil && c.commonEnd >= end
	}
	lastBatchCompacted := err == nil && !common && k.compactedBeyond(m)
	if bucket.Damaged(err) || lastBatchCompacted {
		return false, k.compareEarlier(ctx, m, end)
	}
	return common, err
}

// compactedBeyond reports whether the log was compacted beyond the end of the tier, which only happens before a topic is tiered.
// A replica that has copied such a log knows it only by the gap.
func (k *comparer) compactedBeyond(m *manifest.Manifest) bool {
	log := k.replica.Log()
	return k.replica.CompactedOffset() > m.End ||
		m.End < min(log.LogEndOffset(), log.GapsBelow()) && !hasBatchAt(log, m.End-1) && !hasBatchAt(log, m.End)
}

// compareEarlier goes back to a common batch, if damage or a gap prevents a comparison at end.
func (k *comparer) compareEarlier(ctx context.Context, m *manifest.Manifest, end int64) error {
	log := k.replica.Log()
	from := max(m.LogStart, log.LocalStart())
	var compared []manifest.Object
	var unmatchedDamage bool
	for _, o := range slices.Backward(scan.Objects(m, from, end)) {
		footer, err := bucket.ReadFooter(ctx, k.store, k.id, &o)
		c := k.newComparison(&o, footer)
		if err == nil {
			err = c.run(ctx, o.Base, end)
		}
		if err == nil && o.Flags&manifest.GivenUp == 0 {
			compared = append(compared, o)
		}
		if bucket.Damaged(err) {
			c.commonEnd, err = compareTime(ctx, log, &o)
			unmatchedDamage = unmatchedDamage || c.commonEnd == 0 && !o.IsPlaceholder()
		}
		if err != nil {
			return err
		}
		if c.commonEnd > 0 {
			from = c.commonEnd
			break
		}
	}
	switch {
	case from >= end || m.End < m.WholeFrom || !k.compactedBeyond(m) || len(log.Damage()) > 0:
		return nil
	case unmatchedDamage: // Its records may have replaced earlier values, which a repair from the disk would not bring back.
		return continuity.ConflictAt(from)
	case len(compared) == 0:
		return nil
	}
	return k.checkUnmatched(from, compared)
}

// checkUnmatched judges the range after the last common batch, on a disk that is compacted further than the tier. With one history, the
// objects would have each of its records. And tombstones go only after all replicas have compacted, so the uploader would have noted gaps.
func (k *comparer) checkUnmatched(from int64, objects []manifest.Object) error {
	if k.replica.ReleasedOffset() > from {
		return continuity.ConflictAt(from)
	}
	for _, o := range objects {
		err := scan.Disk(k.replica.Log(), max(from, o.Base), o.End, func(own record.Batch) error {
			if own.Count() > 0 && !own.IsControl() {
				return continuity.ConflictAt(own.BaseOffset())
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// replacesDisk reports whether a leader may give up its log for a longer tier without setting it aside.
func (k *comparer) replacesDisk(ctx context.Context, m *manifest.Manifest) (bool, error) {
	if common, err := k.compareLast(ctx, m); !common || m.End < m.WholeFrom {
		return false, err
	}
	log := k.replica.Log()
	for _, o := range scan.Objects(m, log.LocalStart(), log.LogEndOffset()) {
		switch err := bucket.Exists(ctx, k.store, k.id, &o); {
		case bucket.Damaged(err), o.Flags&manifest.GivenUp != 0:
			return false, nil
		case err != nil:
			return false, err
		}
	}
	return true, nil
}

// SkippableBelow returns the offset below which another replica may leave the leader's log to the tier. The mark says only how far
// the tier reaches. So until the two are known to agree, a replica copies all that it may.
func (p *Partition) SkippableBelow() (int64, error) {
	log, m := p.replica.Log(), p.Current()
	if mark, _ := log.TierMark(); m != nil && m.End >= m.WholeFrom && p.standing() == continuity.Continues && p.local.verifiedConflict() == nil {
		return mark.End, nil
	}
	return batchEndAt(log, log.FetchFloor())
}
