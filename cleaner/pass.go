package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/storage/keysummary"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Settings are the resources of a pass.
type Settings struct {
	// MapBytes bounds the memory for the map of keys, LoadFactor how full it may become at that size. A large map grows with its keys.
	MapBytes   int64
	LoadFactor float64
	// Helpers is the number of extra goroutines. With any, swaps also overlap with the rewrite of the next segments. With none, the pass is
	// sequential.
	Helpers int
	// Throttle is called with the bytes that were read or written and may wait. It returns an error when the pass is to end. It must not be nil.
	Throttle func(ctx context.Context, n int) error
	// Wrote is called with the bytes that were written, before Throttle. It returns an error when the pass is to end. It may be nil.
	Wrote func(n int) error
	// GivingWay reports whether the pass gives way to other work. New segments then go to the disk as they grow, not in one burst at their
	// swap. It may be nil.
	GivingWay func() bool
	// KeepTransactional leaves the transactional bits set, because a follower that runs Apache Kafka refuses a cleared batch inside a
	// transaction (M6). Those batches still need their markers, so Limits.MarkersBelow must not exceed this log's own TxnFreeUpTo then.
	KeepTransactional bool
	// SwapBytes is the size up to which the segments of several groups are replaced in one swap. The new segments of at most two swaps
	// take disk space at a time. With 0, each group has a swap of its own.
	SwapBytes int64
	// ReadOnly makes the pass change no segment. It counts the tombstones and markers of the clean part, and writes the key summaries
	// that are missing. Its Result has no progress.
	ReadOnly bool
	// DeletedBelow is the log start if DeleteRecords or retention has set it, and not the loss of the first files. Otherwise it is 0.
	// The values below it go even if nothing supersedes them. Tombstones and markers follow the usual rules.
	DeletedBelow int64
	// NoHorizons is for a broker whose clock may be wrong. The pass sets no delete horizon and removes no tombstone or marker for its
	// age. Retained.LacksHorizons then tells whether a later pass has to set some.
	NoHorizons bool
}

// Result is what a pass has done.
type Result struct {
	// Progress is how far the log is compacted now. It is on the disk, so the caller may report it to the leader.
	coord.Progress
	// Retained describes the tombstones and markers that the pass has left.
	Retained
	// Keys counts the mapped keys. BytesRead and BytesWritten count batches and key summaries, and Freed is the decrease in the log's size.
	Keys, BytesRead, BytesWritten, Freed int64
}

// pass is one run over one log.
type pass struct {
	log      Log
	settings Settings
	rules    rules
	pipeline *pipeline
	// generation is the log's at the assessment, and segs are its segments when the pass began.
	generation uint64
	segs       []*segment.Segment
	// segmentBytes is the size that new segments should have.
	segmentBytes int64

	// dirty describes the segments that were mapped.
	dirty map[*segment.Segment]dirtiness
	// skippedBelow is the end of the last segment that has left the log before the pass was done with it.
	skippedBelow int64
	summary      keysummary.Writer
	swaps        swaps
	result       Result
}

// Run cleans a log up to the end of the assessment, or until the map is full. limits and now are those of a coord.Decision. It blocks
// neither appends nor reads, and begins no swap after ctx has ended.
//
// After an error, some segments may have been replaced, but the result's Progress must not be reported. The log has lost nothing, and the
// next pass goes over the same offsets again. seglog.ErrChanged means that the log was truncated, or that somebody else has replaced
// segments.
func Run(ctx context.Context, l Log, a Assessment, limits coord.Limits, now time.Time, s Settings) (Result, error) {
	p := &pass{log: l, settings: s, generation: a.generation, segs: l.Segments(), pipeline: newPipeline(s.Helpers)}
	defer p.close()
	p.rules = newRules(l, a, limits, now, s)
	p.segmentBytes = segmentBytes(size(p.segs), l.Config().SegmentBytes)

	err := p.run(ctx)
	switch {
	case err != nil && l.Generation() != p.generation: // The truncation is the likely cause, whichever error it has led to.
		err = errors.Join(err, seglog.ErrChanged)
	case l.Segments()[0].Base() < p.skippedBelow: // A skipped segment was only shortened, so its rest is not clean.
		err = errors.Join(err, seglog.ErrChanged)
	case s.ReadOnly:
		p.result.Progress = coord.Progress{}
	case err == nil:
		p.result.CleanUpTo = p.rules.end
	}
	return p.result, err
}

// newRules returns the rules of a pass, without what it has to read from the log.
func newRules(l Log, a Assessment, limits coord.Limits, now time.Time, s Settings) rules {
	end := a.End.Offset
	if s.ReadOnly { // It maps no key, and goes only over the clean part.
		end = a.From
	}
	if s.ReadOnly || s.NoHorizons { // No tombstone or marker expires.
		limits = coord.Limits{}
	}
	return rules{
		config:            l.Config,
		decision:          coord.Decision{Limits: limits, NowMs: now.UnixMilli()},
		from:              a.From,
		end:               end,
		uncleanable:       end,
		lastOffset:        l.LastStableOffset() - 1,
		deletedBelow:      s.DeletedBelow,
		keepTransactional: s.KeepTransactional,
		noHorizons:        s.NoHorizons,
		surveying:         s.ReadOnly,
	}
}

// run learns what the rules need to know of the log, and then applies them.
func (p *pass) run(ctx context.Context) error {
	p.rules.producers = newLastBatches(p.log.DescribeProducers())
	err := lists.UseRest(p.segs, p.skipIfGone, func(rest []*segment.Segment) (err error) {
		p.rules.aborted, err = loadAborted(rest)
		return err
	})
	if err != nil {
		return err
	}
	sealed := p.segs[:len(p.segs)-1]
	if err := p.buildMap(ctx, sealed); err != nil {
		return err
	}
	p.result.TxnFreeUpTo = p.rules.end // count lowers it to the first batch that keeps its transactional bit.
	return p.replaceAll(ctx, sealed)
}

func (p *pass) close() {
	p.pipeline.close()
	if p.rules.newest != nil {
		p.rules.newest.free()
	}
}

// skipIfGone reports whether a segment has left the start of the log, and if so records that the pass goes on without it (cleaner.C10).
//
// Retention, DeleteRecords and tiering remove the oldest segments at any time. If that failed a pass, a long one might never finish. It is
// safe to go on, because the values in such a segment have left the disk as surely as if the pass had removed them. That does not hold
// for a segment that was truncated or replaced.
func (p *pass) skipIfGone(s *segment.Segment) bool {
	first := p.log.Segments()[0]
	if !s.Retired() || p.log.Generation() != p.generation {
		return false
	}
	if first.Base() <= s.Base() && !first.Retired() { // Another segment has taken its place.
		return false
	}
	p.skippedBelow = max(p.skippedBelow, p.endOf(s))
	return true
}

// endOf returns the base offset of the segment that followed s when the pass began.
func (p *pass) endOf(s *segment.Segment) int64 {
	return nextBase(p.segs, firstReaching(p.segs, s.Base()), p.rules.end)
}

// count adds what stays of a piece to the figures of its segment and of the pass.
func (p *pass) count(retained *Retained, left *remains) {
	retained.add(&left.notes.retained)
	if left.transactional {
		p.result.TxnFreeUpTo = min(p.result.TxnFreeUpTo, left.firstTransactional)
	}
}

// reads returns a function that counts and throttles the bytes read.
func (p *pass) reads(ctx context.Context) func(n int) error {
	return func(n int) error {
		p.result.BytesRead += int64(n)
		return p.settings.Throttle(ctx, n)
	}
}

// wrote counts and throttles the bytes written.
func (p *pass) wrote(ctx context.Context, n int) error {
	p.result.BytesWritten += int64(n)
	if p.settings.Wrote != nil {
		if err := p.settings.Wrote(n); err != nil {
			return err
		}
	}
	return p.settings.Throttle(ctx, n)
}
