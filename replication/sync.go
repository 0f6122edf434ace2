package replication

import (
	"context"
	"slices"
)

// noteUnsynced must follow whatever may have moved the log end of a partition that is being fetched.
func (f *fetcher) noteUnsynced(p *followed) {
	if f.owner(p).SyncDue() {
		f.unsynced = append(f.unsynced, p)
	}
}

// syncAppends makes durable what the next request acknowledges (replication.F14). It asks for all syncs first, so that they become one.
// A partition whose sync fails backs off.
func (f *fetcher) syncAppends(ctx context.Context) {
	for _, p := range f.unsynced {
		f.owner(p).RequestSync()
	}
	for _, p := range f.unsynced {
		if p.state != fetching { // mutant: hasty-follower
			continue
		}
		if err := f.owner(p).AwaitSync(ctx); err != nil {
			f.backOff(p, err)
		}
	}
	f.unsynced = slices.Delete(f.unsynced, 0, len(f.unsynced))
}
