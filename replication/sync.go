package replication

import (
	"context"
	"slices"
)

// In a topic that syncs its records, a request for offset 100 claims that everything below 100 is on the disk. If it went out before the
// sync had ended, the leader would acknowledge offset 99, and a power cut in all brokers could lose it (replication.F14). Other topics
// never have a sync due, and rely on their replicas as in Kafka.

// noteUnsynced must follow whatever may have moved the log end of a partition that is being fetched.
func (f *fetcher) noteUnsynced(p *followed) {
	if p.Abilities.SyncDue() {
		f.unsynced = append(f.unsynced, p)
	}
}

// syncAppends makes durable what the next request acknowledges. A partition whose sync fails backs off, so the request leaves it out.
func (f *fetcher) syncAppends(ctx context.Context) {
	for _, p := range f.unsynced { // All are requested before any is awaited, so that they become one.
		p.Abilities.RequestSync()
	}
	for _, p := range f.unsynced {
		if p.state != fetching { // mutant: hasty-follower
			continue
		}
		// A whole new copy may have gigabytes to sync. That is part of copying, and no finding. A slow disk has its own.
		if p.Abilities.AwaitsFirstSync() {
			f.detach(p, f.jobs, func(ctx context.Context, own *followed) outcome { return failure(own.Abilities.AwaitSync(ctx)) })
			continue
		}
		if err := p.Abilities.AwaitSync(ctx); err != nil {
			f.backOff(p, err)
		}
	}
	f.unsynced = slices.Delete(f.unsynced, 0, len(f.unsynced))
}
