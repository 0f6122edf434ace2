package broker

import (
	"context"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// follow passes the current roles of replicas to the fetchers.
func (b *Broker) follow(rs ...*replica) {
	if b.fetchers == nil || len(rs) == 0 {
		return
	}
	b.assigning.Lock()
	defer b.assigning.Unlock()
	var release []model.PartitionID
	var follow []replication.Assignment
	for i, r := range rs {
		r.role.RLock()
		switch {
		case r.role.is(retired): // its key may already belong to the next incarnation
		case r.log() == nil || r.log().Err() != nil || r.role.leads() || r.role.leader == model.NoLeader:
			release = append(release, r.key())
		default:
			follow = append(slices.Grow(follow, len(rs)-i), replication.Assignment{
				Key: r.key(), Name: r.tp, Leader: r.role.leader, LeaderEpoch: r.role.epoch, Incarnation: r.stored.Incarnation(),
				Directory: r.stored.Dir().ID(), Replica: r, Abilities: r, Resumable: r.verifiable(),
			})
		}
		r.role.RUnlock()
	}
	b.fetchers.Change(release, follow)
}

// unfollow stops fetching for retired replicas.
func (b *Broker) unfollow(rs []*replica) {
	if b.fetchers == nil || len(rs) == 0 {
		return
	}
	keys := make([]model.PartitionID, len(rs))
	for i, r := range rs {
		keys[i] = r.key()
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
func (b *Broker) hasExtendedSessions(int32) bool {
	return b.newest.Load().Policy().PrivateMessages
}

func (r *replica) key() model.PartitionID {
	return model.PartitionID{Topic: r.stored.TopicID(), Partition: r.tp.Partition}
}

// WhileFollowing implements replication.Follower.
func (r *replica) WhileFollowing(leaderEpoch int32, fn func(*partition.Partition)) bool {
	r.role.RLock()
	defer r.role.RUnlock()
	if r.role.leads() || r.role.leader == model.NoLeader || r.role.epoch != leaderEpoch {
		return false
	}
	fn(r.log())
	return true
}

// LogChanged implements replication.Follower.
func (r *replica) LogChanged(m replication.LogChange) {
	r.erasure.noteFetched(r.log().Offsets(), m.CatchUpTo)
	r.firstCopy.noteFetched(m, r.log().LogEndOffset())
	if m.HighWatermark {
		r.stored.HighWatermarkChanged()
		r.compaction.Committed()
	}
	if m.FlushDue {
		r.compaction.Grown()
	}
	if m.LogStart || m.Truncated {
		r.stored.BoundsChanged()
	}
	if m.FlushDue {
		r.flushAfterRoll(m.Bytes > 0)
	}
	if m.Truncated {
		r.compaction.Truncated()
		r.stopIfOutdated()
	}
	r.catchUpTo.Store(m.CatchUpTo)
	r.b.stats.bytesReplicated.Add(int64(m.Bytes))
	r.recordReceived(m.Bytes)
	if !m.Behind {
		r.wrote(m.Bytes)
	}
	if m.LogStart || m.Truncated {
		r.wakeReaders(anything)
	} else {
		r.wakeReaders(replicated)
	}
}

// MatchedLeader implements replication.Follower.
func (r *replica) MatchedLeader(leaderEpoch int32) {
	r.matchedIn.Store(leaderEpoch + 1)
	r.compaction.MatchedLeader(leaderEpoch)
}

// FetchFailed implements replication.Follower.
func (r *replica) FetchFailed(err error) { r.stored.HandleError(err) }

// SyncLogStart implements replication.Follower.
func (r *replica) SyncLogStart() error { return r.stored.SyncLogStart() }

// SavedLogStart implements replication.Follower.
func (r *replica) SavedLogStart() int64 { return r.stored.SavedLogStart() }

// RunTruncation implements replication.LogOwner.
func (r *replica) RunTruncation(fn func() error) error { return r.runJob(logstore.Truncation, fn) }

// RunTrim implements replication.LogOwner.
func (r *replica) RunTrim(fn func() error) error {
	defer r.compaction.Check() // values below the new start may be due for a pass
	return r.runJob(logstore.Trim, fn)
}

// RunVerification implements replication.LogOwner.
func (r *replica) RunVerification(ctx context.Context, fn func(context.Context) error) error {
	defer r.compaction.Check()
	return r.stored.Do(ctx, logstore.Verification, fn)
}

// runJob runs a change of the log that is too short to be canceled.
func (r *replica) runJob(kind logstore.Kind, fn func() error) error {
	return r.stored.Do(context.Background(), kind, func(context.Context) error { return fn() })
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
