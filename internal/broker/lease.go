package broker

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/broker/staleness"
)

// leaseWaits holds the writes with acks=1 that a leader without its lease has appended (staleness.O7). Such a write waits for its commit,
// like one with acks=all. It is answered sooner if the lease returns, so that a follower which is down or behind does not delay it.
type leaseWaits struct {
	b      *Broker
	parked loop.Hint
}

// The pauses between the heartbeats that ask for the lease.
const firstLeaseRetry, longestLeaseRetry = 5 * time.Millisecond, 50 * time.Millisecond

// mustWait reports whether the broker may have been replaced as the leader of a replica (staleness.O1). The state may be newer than the
// append, and name another leader.
func (l *leaseWaits) mustWait(r *replica) bool {
	return !l.b.o.Lease.Held() && !staleness.LeadsAlone(l.b.o.NodeID, r.partitionState())
}

func (l *leaseWaits) run(ctx context.Context) {
	b := l.b
	for b.loops.Sleep(ctx, loop.Forever, l.parked) {
		for retry := firstLeaseRetry; !b.o.Lease.Held(); retry = loop.Backoff(retry, firstLeaseRetry, longestLeaseRetry) {
			b.o.Lease.Missed()
			b.registration.HeartbeatNow()
			if !b.loops.Sleep(ctx, retry, nil) {
				return
			}
		}
		for r := range b.replicas {
			l.release(r)
		}
	}
}

// release answers the waiting writes of a replica. One that is still to be synced goes on waiting for that.
func (l *leaseWaits) release(r *replica) {
	var due []offsetWait
	r.waits.Lock()
	for _, w := range r.waits.commits.removeIf(nil, l.mayRelease) {
		produced := w.completer.(*producedWait)
		if produced.until == untilLeased || r.log().Durability().End() >= w.upTo {
			due = append(due, w)
			continue
		}
		produced.until = untilFlushed
		r.waits.flushes.push(&produced.entry)
	}
	r.waits.Unlock()
	for _, w := range due {
		w.done(nil)
	}
}

// mayRelease checks the lease again, because the broker may have paused since run has seen it.
func (l *leaseWaits) mayRelease(w offsetWait) bool {
	produced, ok := w.completer.(*producedWait)
	return ok && produced.until != untilCommitted && l.b.o.Lease.Held()
}
