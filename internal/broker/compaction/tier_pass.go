package compaction

import (
	"context"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/internal/broker/compaction/passes"
	"github.com/kbroker/kbroker/internal/broker/compaction/schedule"
	"github.com/kbroker/kbroker/internal/tier/sift"
)

// This file makes a tier a target, whose passes package sift performs. The tier of a topic that is not compacted has only its small objects
// merged. The same driver does that, so a merge never overlaps a pass after the policy has changed.

// checkUncompactedTier is Replica.check for a topic that is not compacted.
func (r *Replica) checkUncompactedTier(now time.Time) {
	t := r.tier.Load()
	if t == nil || !t.ours() {
		return
	}
	decided := r.decide(now)
	if decided.removal.Paused { // clockLoop wakes only compacted topics.
		r.checkAt(now.Add(passes.MaxRetry))
		return
	}
	t.driver.check(&decided, now)
}

func (t *tiered) ours() bool { return t.store.Writable() != nil && t.r.tier.Load() == t }

// reserve needs no job of the log, because the manifest is changed by compare-and-swap.
func (t *tiered) reserve(ctx context.Context, fn func(context.Context) error) error {
	if err := fn(ctx); err != nil {
		return fmt.Errorf("tiered storage: %w", err)
	}
	return nil
}

func (t *tiered) assess(f *schedule.Facts, decided *decision) error {
	m := decided.manifest
	if m == nil || !t.ours() {
		f.Kind = schedule.ReadOnlyTier
		f.Cleanable.End.Why = cleaner.NotUploaded
		return nil
	}
	f.Tier.NotBefore = f.History.LastPass.Add(t.r.c.o.Config().Cleaner.Backoff)
	if !decided.premises.compact {
		f.Kind = schedule.UncompactedTier
		o := t.mergeOptions(decided, f.Now)
		f.Tier.HasSmallObjects = !o.Config.Tier.CopyDisabled && !o.Config.Tier.Leaving() && sift.NeedsMerge(m, o)
		return nil
	}
	c, limits, rolledTo := &m.Compaction, decided.removal.Limits, f.History.Goals.RolledTo
	f.Kind = schedule.Tier
	f.Cleanable = sift.Assess(m, f.Config, f.Now)
	f.UnsealedFrom = max(m.End, rolledTo, t.r.log.Partition().LogStartOffset())
	f.LogStart, f.PurgedBelow = m.LogStart, t.purgedBelow()
	f.Tier.CleanUpTo = c.CleanUpTo
	f.Tier.Uploading = rolledTo > m.End
	f.Tier.Retains = len(c.Tombstones)+len(c.Markers) > 0
	f.Tier.HasRemovable = c.Tombstones.AnyBelow(limits.TombstonesBelow) || c.Markers.AnyBelow(limits.MarkersBelow)
	return nil
}

// roll asks for an upload, because a pass over the tier can reach only what is in it.
func (t *tiered) roll() (int64, error) {
	end := t.r.log.Partition().LogEndOffset()
	t.store.UploadNow(end)
	return end, nil
}

func (t *tiered) pass(ctx context.Context, j *job) (err error) {
	var res sift.Result
	if j.plan.Due.Action() == schedule.Merge {
		res, err = sift.Merge(ctx, t.store, j.decided.manifest, t.mergeOptions(j.decided, j.facts.Now))
	} else {
		res, err = t.compact(ctx, j)
	}
	t.r.c.counters.Tiers.Add(res.BytesRead, res.BytesWritten)
	t.driver.passEnded(j, passResult{copy: "tier", read: res.BytesRead, written: res.BytesWritten, freed: res.Freed, err: err})
	return err
}

func (t *tiered) compact(ctx context.Context, j *job) (sift.Result, error) {
	c := t.r.c
	cfg := &c.o.Config().Cleaner
	res, err := sift.Run(ctx, t.store, j.decided.manifest, sift.Options{
		Config:     t.r.log.Partition().Config(),
		UpTo:       j.cleanable().End.Offset,
		Limits:     j.decided.removal.Limits,
		Delays:     j.decided.premises.delays,
		Throttle:   t.driver.guard(j.decided, c.pacer.Throttle()),
		MapBytes:   cfg.DedupeBuffer / int64(max(cfg.Threads, 1)),
		LoadFactor: cfg.LoadFactor,
	})
	m := t.store.Current()
	if err != nil || m == nil || len(m.Objects) == 0 {
		return res, err
	}
	purged := purge{below: min(j.facts.LogStart, m.Compaction.CleanUpTo), object: m.Objects[0].ID}
	return res, t.driver.store(ctx, func() { t.driver.state.purged = purged })
}

func (t *tiered) mergeOptions(decided *decision, now time.Time) sift.MergeOptions {
	log := t.r.log.Partition()
	return sift.MergeOptions{Config: log.Config(), Below: log.LocalStart(), Now: now, Throttle: t.driver.guard(decided, t.r.c.pacer.Throttle())}
}

func (t *tiered) purgedBelow() int64 {
	m := t.store.Writable()
	switch {
	case m == nil:
		return 0
	case len(m.Objects) == 0:
		return t.r.log.Partition().LogStartOffset()
	}
	below := sift.PurgedBelow(m)
	t.r.locked(func() {
		if last := t.driver.state.purged; last.object == m.Objects[0].ID {
			below = max(below, last.below)
		}
	})
	return below
}
