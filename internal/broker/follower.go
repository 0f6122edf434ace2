package broker

import (
	"context"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/replication"
)

// follow passes the current roles of replicas to the fetchers.
func (b *Broker) follow(rs ...*hosted) {
	if b.fetchers == nil || len(rs) == 0 {
		return
	}
	b.assigning.Lock()
	defer b.assigning.Unlock()
	var release []model.PartitionID
	var follow []replication.Assignment
	for i, r := range rs {
		r.Hold(func(role replica.Role) {
			switch {
			case role.Kind == replica.Retired: // Its key may already belong to the next incarnation.
			case r.Log() == nil || r.Log().Err() != nil || !role.Admits(replica.Fetcher, role.Epoch):
				release = append(release, r.PartitionID())
			default:
				follow = append(slices.Grow(follow, len(rs)-i), replication.Assignment{
					Key: r.PartitionID(), Name: r.Name, Leader: role.Leader, LeaderEpoch: role.Epoch, Incarnation: r.Stored.Incarnation(),
					Directory: r.Stored.Dir().ID(), Replica: r, Abilities: r, Resumable: r.verifiable(),
				})
			}
		})
	}
	b.fetchers.Change(release, follow)
}

// unfollow stops fetching for retired replicas.
func (b *Broker) unfollow(rs []*hosted) {
	if b.fetchers == nil || len(rs) == 0 {
		return
	}
	keys := make([]model.PartitionID, len(rs))
	for i, r := range rs {
		keys[i] = r.PartitionID()
	}
	b.assigning.Lock()
	defer b.assigning.Unlock()
	b.fetchers.Change(keys, nil)
}

// Peers opens connections to other brokers.
type Peers interface {
	replication.Peers
	// Link implements replication.Options.Link.
	Link(broker int32) replication.Link
}

// hasExtendedSessions implements replication.Options.ExtendedSessions.
func (b *Broker) hasExtendedSessions() bool { return b.newest.Load().Policy().PrivateMessages }

// LogChanged implements replication.Follower.
func (r *hosted) LogChanged(c replication.LogChange) {
	r.erasure.noteFetched(r.Log().Offsets(), c.CatchUpTo)
	r.catchUpTo.Store(c.CatchUpTo)
	r.b.stats.bytesReplicated.Add(int64(c.Bytes))
	r.recordReceived(c.Bytes)
	if !c.Behind {
		r.wrote(c.Bytes)
	}
	r.Fetched(c)
}

// MatchedLeader implements replication.Follower.
func (r *hosted) MatchedLeader(leaderEpoch int32) {
	r.Matched(leaderEpoch)
	r.compaction.MatchedLeader(leaderEpoch)
}

// RunVerification implements replication.LogOwner.
func (r *hosted) RunVerification(ctx context.Context, fn func(context.Context) error) error {
	defer r.compaction.Check()
	return r.Stored.Do(ctx, logstore.Verification, fn)
}

// FollowerProblems says what keeps this broker's replicas out of the ISR, and which followers hold up its writes, for kbroker health.
func (b *Broker) FollowerProblems() []model.Problem {
	if b.fetchers == nil {
		return nil
	}
	img := b.Image()
	isRunning := func(id int32) bool { return img.Broker(id) != nil && !img.Broker(id).Fenced }
	return append(b.fetchers.Problems(), b.stats.stragglers.Problems(b.o.NodeID, isRunning, time.Now())...)
}
