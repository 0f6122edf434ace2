package tiered

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
)

// Search finds offsets of one log, whether they are in the tier or on the disk. While the store has not answered, it fails with
// reader.ErrPending, and is to be repeated.
type Search struct {
	r *Replica
	// upper is the exclusive end of what the requester may see.
	upper int64
	// searched keeps how far the tier was searched, from one repetition to the next.
	searched *reader.TimeSearch
}

// Search returns a search below upper.
func (r *Replica) Search(upper int64, searched *reader.TimeSearch) Search {
	return Search{r, upper, searched}
}

// Manifest returns a manifest that holds all that the disk lacks. It is nil if the replica has no tier.
func (q Search) Manifest() (*manifest.Manifest, error) {
	src, tiered := q.r.Source()
	var end int64
	if local := q.r.core.Log().LocalStart(); local > q.r.core.Log().LogStartOffset() {
		end = local
	}
	switch {
	case tiered:
		return q.r.s.Reader.Manifest(src, end)
	case end > 0:
		return nil, q.r.Missing()
	}
	return nil, nil //nolint:nilnil // A replica without a tier has no manifest.
}

// TierOffset returns the last offset in the tier or, with next, the first that is still to be uploaded. It is -1 if there
// is none.
func (q Search) TierOffset(next bool) (int64, error) {
	m, err := q.Manifest()
	if m == nil {
		return model.NoOffset, err
	}
	start := q.r.core.Log().LogStartOffset()
	switch pending := max(m.End, start); {
	case next && pending < q.upper:
		return pending, nil
	case !next && len(m.Objects) > 0 && m.End > start:
		return m.End - 1, nil
	}
	return model.NoOffset, nil
}

// searchBoth runs a search over the tier and the disk again if segments were dropped meanwhile, which it would have missed.
// search gets the offsets that are only in the tier.
func (q Search) searchBoth(search func(src Source, from, below int64) error) error {
	gate := q.r.core.Stored.SearchGate()
	gate.Enter()
	defer gate.Leave()
	for {
		from, below := q.r.core.Log().LogStartOffset(), q.r.core.Log().LocalStart()
		src, tiered := q.r.Source()
		if !tiered && from < below && q.r.core.Log().LogStartOffset() < below {
			return q.r.Missing()
		}
		if !tiered {
			from = below
		}
		if err := search(src, from, below); err != nil || q.r.core.Log().LocalStart() == below {
			return err
		}
	}
}

// findInTier continues the search of earlier attempts.
func (q Search) findInTier(src Source, ms, from, below int64) (partition.TimedOffset, bool, error) {
	if from >= below {
		return partition.TimedOffset{}, false, nil
	}
	if q.searched.Time == ms {
		from = max(from, q.searched.From)
	}
	*q.searched = reader.TimeSearch{Time: ms, From: from, Below: below}
	return q.r.s.Reader.FindTime(src, q.searched)
}

// OffsetForTime returns the first record below upper whose time is at least ms.
func (q Search) OffsetForTime(ms int64) (found partition.TimedOffset, ok bool, err error) {
	err = q.searchBoth(func(src Source, from, below int64) (err error) {
		if found, ok, err = q.findInTier(src, ms, from, min(below, q.upper)); !ok && err == nil {
			found, ok, err = q.r.core.Log().OffsetForTime(ms, q.upper)
		}
		return err
	})
	return found, ok, err
}

// MaxTimestamp returns the first record with the largest time. Its offset is -1 if there is none.
func (q Search) MaxTimestamp() (found partition.TimedOffset, err error) {
	err = q.searchBoth(func(src Source, from, below int64) (err error) {
		if found, err = q.r.core.Log().MaxTimestamp(); err != nil || from >= below {
			return err
		}
		largest, err := q.r.s.Reader.LargestTime(src, from, below, found.Timestamp)
		if err != nil || largest < 0 {
			return err
		}
		older, ok, err := q.findInTier(src, largest, from, below)
		if ok {
			found = older
		}
		return err
	})
	return found, err
}
