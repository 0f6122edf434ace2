package partition

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

// run is a sequence of batches that is appended with one write. They share a leader epoch, and their offsets fit into one segment.
type run struct {
	batches   []byte
	epoch     int32
	base, end int64 // offsets, end exclusive
	gapless   int64 // the offset from which there is no gap between them
	maxTime   int64
	thinned   bool // compaction has removed records from some
}

// AppendAsFollower appends the leader's batches unchanged and returns their offsets. Offsets must increase and may have the
// gaps that LimitGaps allows. A partial batch at the end is ignored. The append stops at a batch with an epoch above leaderEpoch:
// the sender had lost that leadership when it read the batch, and may have truncated below this log's end. A wrong checksum,
// offset or epoch is a *RefusedError; the batches before it are appended.
func (p *Partition) AppendAsFollower(recs []byte, leaderEpoch int32) (AppendResult, error) {
	return p.unstated().AppendCopied(recs, leaderEpoch, nil)
}

// AppendCopied is AppendAsFollower for a caller that knows the leader epochs of the source, which may begin in gaps. The batches
// should come from one segment of the source, as those of a fetch do, because they are not divided by time.
func (p editor) AppendCopied(recs []byte, leaderEpoch int32, source []epoch.Entry) (AppendResult, error) {
	res := AppendResult{FirstOffset: model.NoOffset, LastOffset: model.NoOffset, LogAppendTime: model.NoTimestamp, LogStartOffset: p.LogStartOffset()}
	cfg, c := p.Config(), chunk{rest: recs, source: source}
	defer p.endChunk(&c)
	for {
		r, err := nextRun(c.rest, int64(cfg.SegmentBytes)-p.log.Active().Size(), p.holes.gapLimit())
		if len(r.batches) > 0 {
			if err := p.checkSuccessor(&r, c.rest[len(r.batches):]); err != nil {
				return res, err
			}
			if r.epoch > leaderEpoch {
				return res, nil
			}
			if err := p.follow(&r, &c, cfg, &res); err != nil {
				return res, err
			}
		}
		if err != nil {
			return res, p.refuse(0, err)
		}
		if len(r.batches) == 0 {
			return res, nil
		}
		c.rest, c.begun = c.rest[len(r.batches):], true
	}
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

// endChunk takes back the epochs that were saved for batches which have not been appended after all. Another leader may have other
// epochs at those offsets.
func (p *Partition) endChunk(c *chunk) {
	if !c.holdsChanging {
		return
	}
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.epochsSavedTo > p.LogEndOffset() && p.Err() == nil {
		if err := p.epochs.save(); err != nil {
			_ = p.log.ioFailed(err) // On a full disk the next Flush saves them, and Open compares them with the batches.
		}
	}
}

// refuse returns the error for batches from the log end up to an offset.
func (p *Partition) refuse(end int64, cause error) *RefusedError {
	return &RefusedError{Offset: p.LogEndOffset(), End: max(end, p.LogEndOffset()+1), Cause: fmt.Errorf("%s: %w", p.log.name(), cause)}
}

// checkSuccessor refuses a single batch after a gap or with a new epoch if the next batch contradicts it. No checksum covers those
// fields, and once the batch is appended, the good batches after it would be the ones that do not fit.
func (p *Partition) checkSuccessor(r *run, rest []byte) error {
	if len(rest) < record.HeaderSize || record.Batch(r.batches).NextOffset() != r.end {
		return nil
	}
	next := record.Batch(rest)
	if next.Magic() != record.Magic {
		return nil // it is refused next
	}
	if r.base > p.LogEndOffset() && next.BaseOffset() < r.end { // mutant: follow-falling-offsets
		return p.refuse(r.end, fmt.Errorf("offset %d is followed by offset %d", r.end-1, next.BaseOffset()))
	}
	if next.LeaderEpoch() < r.epoch && next.LeaderEpoch() >= max(0, p.LatestEpoch()) {
		return p.refuse(r.end+1, fmt.Errorf("leader epoch %d is followed by epoch %d at offset %d", r.epoch, next.LeaderEpoch(), r.end))
	}
	return nil
}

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

func (p *Partition) follow(r *run, c *chunk, cfg *config.Topic, res *AppendResult) error {
	if o := p.Offsets(); r.base < o.LogEnd && o.LogStart == o.LogEnd && record.Batch(r.batches).LastOffset() >= o.LogEnd {
		// The leader's log start lies inside the first batch, and so does the only offset that this empty log could ask for.
		if err := p.By(removal.None()).TruncateFullyAndStartAt(r.base); err != nil {
			return err
		}
	}
	p.mu.Lock()
	// A gap that the manifest does not allow yet needs more than an append, and so does one with an epoch or a segment of its own.
	end := p.LogEndOffset()
	unlisted := r.gapless > max(end, p.GapsBelow()) || (r.thinned && r.end > p.GapsBelow())
	needsChanging := unlisted || len(p.epochs.missedBefore(r, c.source)) > 0 || exceedsSegmentSpan(r.end-1, end)
	if needsChanging && !c.holdsChanging {
		p.mu.Unlock()
		p.changing.Lock() // lock order
		c.holdsChanging = true
		p.mu.Lock()
	}
	defer p.mu.Unlock()
	return p.followLocked(r, c, cfg, res)
}

// acceptGapLocked prepares for a batch at an offset, which may lie above the log end.
func (p *Partition) acceptGapLocked(base int64) error {
	if base <= p.LogEndOffset() {
		return nil
	}
	limit := p.holes.gapLimit()
	if base > limit {
		refused := p.refuse(base, fmt.Errorf("the leader sent offset %d, and compaction cannot explain the gap", base))
		refused.Gap = true
		return refused
	}
	p.log.noteEdit()
	if base <= p.GapsBelow() {
		return nil
	}
	if err := p.manifest.weakenForGapsLocked(limit); err != nil { // at once for all that may follow, since it costs syncs
		return p.log.ioFailed(err)
	}
	return nil
}

func (p *Partition) followLocked(r *run, c *chunk, cfg *config.Topic, res *AppendResult) error {
	if err := p.Err(); err != nil {
		return err
	}
	if end := p.LogEndOffset(); r.base < end {
		return p.refuse(0, fmt.Errorf("the leader sent offset %d, the log ends at %d: %w", r.base, end, kerr.OffsetOutOfRange))
	}
	if e, ok := p.epochs.latest(); r.epoch < model.NoEpoch || ok && r.epoch < e.Epoch {
		return p.refuse(r.end, fmt.Errorf("the leader sent a batch of epoch %d for offset %d, the log has records of epoch %d",
			r.epoch, r.base, e.Epoch))
	}
	if err := p.acceptGapLocked(r.gapless); err != nil {
		return err
	}
	if limit := p.holes.gapLimit(); r.thinned && p.GapsBelow() < r.end && r.end <= limit { // see mayBeCompactedBeyond
		if err := p.manifest.weakenForGapsLocked(limit); err != nil {
			return p.log.ioFailed(err)
		}
	}
	if err := p.adoptEpochsLocked(c, r); err != nil {
		return err
	}
	if c.holdsChanging { // Otherwise writeLocked does it.
		p.manifest.ensureLocked()
	}
	p.epochs.begin(r.epoch, r.base)
	if err := p.writeLocked(r.batches, r.end-1, c.rollTime(r), cfg, res); err != nil {
		p.epochs.cutFrom(p.LogEndOffset()) // The next leader may have batches of an earlier epoch there.
		return err
	}
	known := p.producers.count()
	for rest := r.batches; len(rest) > 0; { // Batches without a producer count too: a sync marker has none.
		b, err := record.ParseBatch(rest)
		if err == nil {
			err = p.producers.addStored(b, p.log.Active())
		}
		if err != nil {
			return p.log.fail(err)
		}
		p.synced.noteBatch(b)
		rest = rest[len(b):]
	}
	p.publishEndLocked(r.end, false, known)
	if res.FirstOffset < 0 {
		res.FirstOffset = r.base
	}
	res.LastOffset = r.end - 1
	return nil
}

func (p *Partition) adoptEpochsLocked(c *chunk, r *run) error {
	entries := p.epochs.missedBefore(r, c.source)
	if len(entries) > 0 && r.end > c.epochsSavedTo {
		end, err := p.epochs.saveAhead(c.rest, c.source)
		if err != nil {
			return p.log.ioFailed(err)
		}
		c.epochsSavedTo = end
	}
	for _, e := range entries {
		p.epochs.begin(e.Epoch, e.Start)
	}
	return nil
}
