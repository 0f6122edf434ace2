package tier

import (
	"context"
	"errors"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// A follower reads the manifest while it waits for an upload. Its segments end at other offsets than the leader's,
// so on an idle partition it may wait for ever. The pause between two reads therefore doubles, up to this limit.
const maxPollForDrop = time.Hour

// poll is a follower's wait for the leader.
type poll struct {
	// awaited is the offset that the tier should reach, and generation the manifest that was last seen.
	awaited, generation int64
	last                time.Time
	pause               time.Duration
}

// due reports whether the manifest should be read now. A new offset or a new manifest shows that the partition is not idle.
func (w *poll) due(awaited, generation int64, now time.Time, shortest time.Duration) bool {
	if awaited != w.awaited || generation != w.generation {
		w.awaited, w.generation, w.pause = awaited, generation, min(w.pause, shortest)
	}
	if now.Sub(w.last) < w.pause {
		return false
	}
	w.last, w.pause = now, loop.Backoff(w.pause, shortest, max(shortest, maxPollForDrop))
	return true
}

// follow is one round of a follower.
func (p *Partition) follow(ctx context.Context) error {
	if err := errors.Join(p.pollLeader(), p.reloadIfAsked(ctx)); err != nil {
		return err
	}
	l := p.loaded.Load()
	if l == nil {
		return nil
	}
	if l.borrowed {
		return p.readAlong(l)
	}
	p.scheduleRepair()
	if log := p.replica.Log(); l.LogStart > max(log.LogStartOffset(), log.LocalStart()) {
		return nil // After a restore the tier may have had other records there. They go when a fetch brings the leader's log start.
	}
	end := min(l.End, p.replica.Log().LogEndOffset())
	follows, err := p.followsTier(ctx, l.Manifest, end)
	if follows {
		if clean := l.Compaction.CleanUpTo; p.agreed.Swap(end) < clean && clean <= end {
			p.replica.ManifestChanged() // The disk may be compacted now.
		}
		if err = p.followLogStart(l, l.LogStart); l.End >= l.WholeFrom {
			return errors.Join(err, p.dropLocal(ctx))
		}
	}
	// The log is about to grow or be truncated, the first upload is unfinished (refill.go), or an operator will choose between the
	// two. Then the tier may change without growing.
	if time.Since(l.confirmed) >= p.m.o.Config().TaskInterval {
		p.refresh.Store(true)
	}
	return err
}

// AgreedUpTo returns how far the replica, as a follower, has found the tier's history in its log. It takes no lock.
func (p *Partition) AgreedUpTo() int64 { return p.agreed.Load() }

// pollLeader asks for a Refresh if the follower has segments to drop that may have been uploaded since. For
// compaction it needs only a first manifest, because the leader announces each later pass.
func (p *Partition) pollLeader() error {
	log := p.replica.Log()
	awaited, err := p.localExpiry(log)
	l, compacted := p.loaded.Load(), log.Config().CleanupCompact
	if l == nil {
		if compacted || awaited > log.LocalStart() {
			p.refresh.Store(true)
		}
		return err
	}
	if p.hasSuspects() && time.Since(l.confirmed) >= p.m.o.Config().TaskInterval { // the leader may have replaced them
		p.refresh.Store(true)
	}
	uploaded := max(l.End, log.LocalStart())
	p.mu.Lock()
	defer p.mu.Unlock()
	if awaited > uploaded && p.mu.poll.due(awaited, l.Generation, time.Now(), p.m.o.Config().TaskInterval) {
		p.refresh.Store(true)
	}
	return err
}
