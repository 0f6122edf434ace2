package cleaner

import (
	"context"
	"errors"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/record"
)

// maxRuns bounds the result of TombstoneRuns.
const maxRuns = 4096

// TombstoneRuns lists the tombstones in the offsets [from, to) that have a delete horizon. If there are thousands of
// different horizons, it merges those that are close. throttle is as in Settings. It fails with seglog.ErrChanged if the log was
// truncated or lost segments under it.
func TombstoneRuns(ctx context.Context, l Log, from, to int64, throttle func(context.Context, int) error) ([]coord.Run, error) {
	var runs []coord.Run
	w := newWorker()
	err := searchBatches(l, from, func(b record.Batch, _ int64) error {
		if b.BaseOffset() >= to {
			return errSearchDone
		}
		horizon, stamped := b.DeleteHorizon()
		if !stamped || b.IsControl() || b.Count() == 0 {
			return throttle(ctx, len(b))
		}
		err := w.records.Scan(b, func(records []record.Outline) {
			for i := range records {
				if r := &records[i]; r.Tombstone && r.Offset >= from && r.Offset < to {
					runs = extendRuns(runs, coord.Run{End: r.Offset + 1, DueMs: horizon})
				}
			}
		})
		if err != nil {
			return err
		}
		return throttle(ctx, len(b))
	})
	return runs, err
}

func extendRuns(runs []coord.Run, next coord.Run) []coord.Run {
	if n := len(runs); n > 0 && runs[n-1].DueMs == next.DueMs {
		runs[n-1].End = next.End
		return runs
	}
	if len(runs) >= maxRuns {
		runs = coord.Thin(runs, maxRuns/2)
	}
	return append(runs, next)
}

// searchBatches visits the batches from the one that holds an offset, until visit returns errSearchDone.
func searchBatches(l Log, from int64, visit func(record.Batch, int64) error) error {
	generation, segs := l.Generation(), l.Segments()
	for _, s := range segs[firstReaching(segs, from):] {
		first, ok, err := s.Find(from)
		if err == nil && ok {
			_, err = s.Scan(first.Pos, nil, visit)
		}
		switch {
		case s.Retired() || l.Generation() != generation:
			return seglog.ErrChanged
		case errors.Is(err, errSearchDone):
			return nil
		case err != nil:
			return err
		}
	}
	return nil
}
