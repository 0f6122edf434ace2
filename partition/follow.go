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

// AppendAsFollower appends the leader's batches unchanged and returns their offsets. Offsets must increase, and may have any
// gap that LimitGaps has not ruled out. A partial batch at the end is ignored. The append stops at a batch with an epoch above
// leaderEpoch: the sender had lost that leadership when it read the batch, and may have truncated below this log's end. A wrong checksum,
// offset or epoch is a *RefusedError; the batches before it are appended.
func (p *Partition) AppendAsFollower(recs []byte, leaderEpoch int32) (AppendResult, error) {
	return p.unstated().AppendCopied(recs, leaderEpoch, nil)
}

// AppendCopied is AppendAsFollower for a caller that knows the leader epochs of the source, which may begin in gaps. The batches
// should come from one segment of the source, as those of a fetch do, because they are not divided by time.
func (p editor) AppendCopied(recs []byte, leaderEpoch int32, source []epoch.Entry) (AppendResult, error) {
	c := chunk{p: p.Partition, cfg: p.Config(), rest: recs, source: source, res: nothingAppended()}
	c.res.LogStartOffset = p.LogStartOffset()
	defer c.finish()
	for {
		r, badBatch := nextRun(c.rest, int64(c.cfg.SegmentBytes)-p.log.Active().Size(), p.holes.gapLimit())
		if len(r.batches) > 0 {
			if err := c.checkSuccessor(&r); err != nil {
				return c.res, err
			}
			if r.epoch > leaderEpoch {
				return c.res, nil
			}
			if err := c.append(&r); err != nil {
				return c.res, err
			}
		}
		if badBatch != nil {
			return c.res, c.refuse(0, badBatch)
		}
		if len(r.batches) == 0 {
			return c.res, nil
		}
		c.rest, c.begun = c.rest[len(r.batches):], true
	}
}

// chunk is what one read of another log has returned, while it is appended to this one in runs (follow_runs.go). The chunk of a compacted
// log may cover years and have thousands of gaps, so whatever costs files or syncs is done once for all its runs.
type chunk struct {
	p   *Partition
	cfg *config.Topic
	// rest has the batches that are not appended yet, and source has the leader epochs of the other log.
	rest   []byte
	source []epoch.Entry
	res    AppendResult
	// begun is set once a run is appended.
	begun bool
	// holdsChanging is set once the append has taken Partition.changing, which it keeps to its end.
	holdsChanging bool
	// epochsSavedTo is the offset up to which the epoch file was written in advance, or 0.
	epochsSavedTo int64
}

// checkSuccessor refuses a single batch after a gap or with a new epoch if the next batch contradicts it. No checksum covers those two
// fields. Say that a flipped bit has turned offset 100 into 164. Once that batch is appended, the good batch 101 would be the one that does
// not fit, and the follower would never get 101 to 163.
func (c *chunk) checkSuccessor(r *run) error {
	next := record.Batch(c.rest[len(r.batches):])
	if len(next) < record.HeaderSize || record.Batch(r.batches).NextOffset() != r.end {
		return nil
	}
	if next.Magic() != record.Magic { // It is refused next.
		return nil
	}
	if r.base > c.p.LogEndOffset() && next.BaseOffset() < r.end { // mutant: follow-falling-offsets
		return c.refuse(r.end, fmt.Errorf("offset %d is followed by offset %d", r.end-1, next.BaseOffset()))
	}
	if next.LeaderEpoch() < r.epoch && next.LeaderEpoch() >= max(0, c.p.LatestEpoch()) {
		return c.refuse(r.end+1, fmt.Errorf("leader epoch %d is followed by epoch %d at offset %d", r.epoch, next.LeaderEpoch(), r.end))
	}
	return nil
}

// append takes the locks that a run needs.
func (c *chunk) append(r *run) error {
	p := c.p
	// Say that the leader's log starts at 105, inside the batch of 100 to 109. An empty log at 105 gets that batch, and has to begin at 100.
	if o := p.Offsets(); r.base < o.LogEnd && o.LogStart == o.LogEnd && record.Batch(r.batches).LastOffset() >= o.LogEnd {
		if err := p.By(removal.None()).TruncateFullyAndStartAt(r.base); err != nil {
			return err
		}
	}
	p.mu.Lock()
	if !c.holdsChanging && c.needsChangingLocked(r) { // The lock order makes it give up mu for a moment.
		p.mu.Unlock()
		p.changing.Lock()
		c.holdsChanging = true
		p.mu.Lock()
	}
	defer p.mu.Unlock()
	return c.appendLocked(r)
}

// needsChangingLocked reports whether a run needs more than an append, as it does if the epoch file contradicts it. A gap does if the
// manifest does not allow it yet, if an epoch begins in it, or if it is too wide for one segment.
func (c *chunk) needsChangingLocked(r *run) bool {
	p := c.p
	end := p.LogEndOffset()
	if p.epochs.fileMayClaim(r) {
		return true
	}
	if !r.isCompacted(end) {
		return false
	}
	unlisted := r.gapless > max(end, p.GapsBelow()) || (r.thinned && r.end > p.GapsBelow())
	return unlisted || len(p.epochs.missedBefore(r, c.source)) > 0 || exceedsSegmentSpan(r.end-1, end)
}

func (c *chunk) appendLocked(r *run) error {
	p := c.p
	if err := p.Err(); err != nil {
		return err
	}
	if end := p.LogEndOffset(); r.base < end {
		return c.refuse(0, fmt.Errorf("the leader sent offset %d, the log ends at %d: %w", r.base, end, kerr.OffsetOutOfRange))
	}
	if e, ok := p.epochs.latest(); r.epoch < model.NoEpoch || (ok && r.epoch < e.Epoch) {
		return c.refuse(r.end, fmt.Errorf("the leader sent a batch of epoch %d for offset %d, the log has records of epoch %d",
			r.epoch, r.base, e.Epoch))
	}
	if p.epochs.fileMayClaim(r) {
		if err := p.epochs.saveWithoutUnreached(); err != nil {
			return p.log.ioFailed(err)
		}
	}
	if r.isCompacted(p.LogEndOffset()) {
		if err := c.allowGapsLocked(r); err != nil {
			return err
		}
		if err := c.adoptEpochsLocked(r); err != nil {
			return err
		}
	}
	if c.holdsChanging { // Otherwise writeLocked does it.
		p.manifest.ensureLocked()
	}
	p.epochs.begin(r.epoch, r.base)
	if err := p.writeLocked(r.batches, r.end-1, c.rollTime(r), c.cfg, &c.res); err != nil {
		p.epochs.cutFrom(p.LogEndOffset()) // The next leader may have batches of an earlier epoch there.
		return err
	}
	// The leader has checked the sequences, so a follower only notes them. It needs them once it leads.
	known := p.producers.count()
	for rest := r.batches; len(rest) > 0; {
		b, err := record.ParseBatch(rest)
		if err == nil {
			err = p.producers.addStored(b, p.log.Active())
		}
		if err != nil { // The batch is written, and the producers do not know it.
			return p.log.fail(err)
		}
		p.synced.noteBatch(b)
		rest = rest[len(b):]
	}
	p.publishEndLocked(r.end, false, known)
	if c.res.FirstOffset < 0 {
		c.res.FirstOffset = r.base
	}
	c.res.LastOffset = r.end - 1
	return nil
}

// allowGapsLocked accepts the gaps of a run as far as the source may be compacted. Say that the log ends at 100, and the run begins at 200.
// If the source is compacted only below 50, it has lost those records, and a follower that took the gap would copy the loss. If it is
// compacted below 500, the manifest must say so before the write, or after a crash the gap would be a hole. That costs syncs, so it allows
// all gaps below 500 at once. The caller says through LimitGaps how far the source is compacted; a follower's rule is in
// replication/check.go.
func (c *chunk) allowGapsLocked(r *run) error {
	p, limit := c.p, c.p.holes.gapLimit()
	hasGap := r.gapless > p.LogEndOffset()
	if hasGap && r.gapless > limit {
		refused := c.refuse(r.gapless, fmt.Errorf("the leader sent offset %d, and compaction cannot explain the gap", r.gapless))
		refused.Gap = true
		return refused
	}
	if hasGap {
		p.log.noteEdit()
	}
	newGap := hasGap && r.gapless > p.GapsBelow()
	// A thinned batch has no gap around it, but a later truncation has to know that it is compacted; see mayBeCompactedBeyond.
	newlyThinned := r.thinned && p.GapsBelow() < r.end && r.end <= limit
	if !newGap && !newlyThinned {
		return nil
	}
	if err := p.manifest.weakenForGapsLocked(limit); err != nil {
		return p.log.ioFailed(err)
	}
	return nil
}

// adoptEpochsLocked takes over the epochs that begin in the gap before a run (epochs_copy.go). They must be durable before the run is
// written, because a recovery cannot read them from it. The first such gap saves those of the whole chunk.
func (c *chunk) adoptEpochsLocked(r *run) error {
	p := c.p
	missed := p.epochs.missedBefore(r, c.source)
	if len(missed) > 0 && r.end > c.epochsSavedTo {
		end, err := p.epochs.saveAhead(c.rest, c.source)
		if err != nil {
			return p.log.ioFailed(err)
		}
		c.epochsSavedTo = end
	}
	for _, e := range missed {
		p.epochs.begin(e.Epoch, e.Start)
	}
	return nil
}

// finish takes back the epochs that were saved for batches which have not been appended after all. Another leader may have other
// epochs at those offsets.
func (c *chunk) finish() {
	if !c.holdsChanging {
		return
	}
	p := c.p
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.epochsSavedTo > p.LogEndOffset() && p.Err() == nil {
		if err := p.epochs.save(); err != nil {
			p.epochs.distrustFile()
			_ = p.log.ioFailed(err) // On a full disk, the next append or Flush saves them.
		}
	}
}

// rollTime returns the timestamp by which the age of the active segment is judged before the next run. As in Kafka, only the first
// run can roll by time, and it does so for the newest record of the whole chunk.
//
// For example, with a segment.ms of one day and an active segment from January 1, a chunk from January 1 to June 30 gets one new
// segment. The source has those records in one segment too, so they expire no later here than there.
func (c *chunk) rollTime(r *run) int64 {
	if c.begun {
		return ignoreAge
	}
	newest := max(r.maxTime, model.NoTimestamp)
	for h := range wholeBatches(c.rest[len(r.batches):]) {
		newest = max(newest, h.MaxTimestamp)
	}
	return newest
}

// refuse returns the error for batches from the log end up to an offset.
func (c *chunk) refuse(end int64, cause error) *RefusedError {
	from := c.p.LogEndOffset()
	return &RefusedError{Offset: from, End: max(end, from+1), Cause: fmt.Errorf("%s: %w", c.p.log.name(), cause)}
}
