package broker

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A broker has its lease while it has had contact with the cluster so recently that it cannot have been replaced. A pause of the process
// that is long enough for an election therefore ends the lease, until the controller confirms that there was none.

// leaseWaits holds the writes with acks=1 that a leader without its lease has appended (staleness.O7). Such a write waits for its commit,
// like one with acks=all. It is answered sooner if the lease returns, so that a follower which is down or behind does not delay it.
type leaseWaits struct {
	b      *Broker
	parked loop.Hint
}

// The pauses between the heartbeats that ask for the lease.
const firstLeaseRetry, longestLeaseRetry = 5 * time.Millisecond, 50 * time.Millisecond

// mustWait reports whether the broker may have been replaced as the leader of a replica (staleness.O1). Nobody can have replaced
// the only replica in sync. The state may be newer than the append, and name another leader.
func (l *leaseWaits) mustWait(p *metadata.Partition) bool {
	return !l.b.o.Lease.Held() && !staleness.LeadsAlone(l.b.o.NodeID, p)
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
			r.LeaseReturned(b.o.Lease.Held)
		}
	}
}
