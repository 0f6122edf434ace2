package partition

import "github.com/kbroker/kbroker/protocol/record"

// run is a sequence of batches that is appended with one write. They share a leader epoch, and their offsets fit into one segment.
type run struct {
	batches []byte
	epoch   int32
	// base is the first offset, and end is the one after the last. There is no gap between the batches from gapless on.
	base, gapless, end int64
	maxTime            int64
	// thinned is set if compaction has removed records from inside a batch.
	thinned bool
}

// isCompacted reports whether the run lacks some of the offsets between the end of a log and its own end.
func (r *run) isCompacted(logEnd int64) bool { return r.gapless > logEnd || r.thinned }

// nextRun returns the batches at the beginning of recs that can be written together: at least one, and not more than room
// bytes otherwise. It is empty where no whole batch is left. An error is about what follows the run.
func nextRun(recs []byte, room, gapLimit int64) (r run, err error) {
	for n := int64(0); int64(len(recs))-n >= record.HeaderSize; {
		h, err := record.ParseHeader(recs[n:])
		if err == nil && h.Size() > int64(len(recs))-n {
			return r, nil
		}
		if err == nil {
			err = record.Batch(recs[n : n+h.Size()]).VerifyCRC()
		}
		switch {
		case err != nil:
			return r, err
		case n == 0:
			r.epoch, r.base, r.gapless, r.maxTime = h.LeaderEpoch, h.BaseOffset, h.BaseOffset, h.MaxTimestamp
		case h.LeaderEpoch != r.epoch || h.BaseOffset < r.end || n+h.Size() > room || exceedsSegmentSpan(h.LastOffset(), r.base):
			return r, nil
		case h.BaseOffset > r.end:
			// A batch that will be refused begins the next run, so that those before it are appended.
			if h.BaseOffset > gapLimit || beginsBelow(recs[n+h.Size():], h.LastOffset()+1) {
				return r, nil
			}
			r.gapless = h.BaseOffset
		}
		n += h.Size()
		r.batches, r.end = recs[:n], h.LastOffset()+1
		r.maxTime = max(r.maxTime, h.MaxTimestamp)
		r.thinned = r.thinned || h.Count <= h.LastOffsetDelta
	}
	return r, nil
}

// ExpireCopiedProducers follows the append of another log's batches, and forgets the expired producers among them. A new replica
// would otherwise collect all that its source has long forgotten.
//
// below is the source's ReadResult.ProducersExpiredBelow, and producers with a batch from there on stay. A backfill writes last week's
// timestamps, so its producer looks expired. It may still retry a committed batch whose response was lost, and after an election the
// copy has to recognize that retry as its source would.
func (p *Partition) ExpireCopiedProducers(recs []byte, below int64) {
	if !beginsBelow(recs, below) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.producers.expireCopied(recs, below)
}
