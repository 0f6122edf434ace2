package replica

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// WhileFollowing implements replication.Follower.
func (r *Replica) WhileFollowing(leaderEpoch int32, fn func(*partition.Partition)) bool {
	r.role.RLock()
	defer r.role.RUnlock()
	if !r.role.viewLocked().Admits(Fetcher, leaderEpoch) {
		return false
	}
	fn(r.Log())
	return true
}

// Fetched announces what a fetcher has done to the log. It is called outside WhileFollowing.
func (r *Replica) Fetched(c replication.LogChange) {
	r.syncs.firstCopy.noteFetched(c, r.Log().LogEndOffset())
	m := moveOf(c)
	r.host.Moved(m)
	if m.Any(Rolled) {
		r.flushAfterRoll(c.Bytes > 0)
	}
	if m.Any(Truncated) {
		r.stopIfOutdated() // This comes before the readers, so that they see its outcome.
	}
	if m.Any(seenByReaders) {
		r.WakeReaders()
	} else {
		r.notifyReaders(replicated, nil)
	}
}

// moveOf translates the comparison that a fetcher has made for its own purposes, and so saves a second one for each response.
func moveOf(c replication.LogChange) (m Move) {
	if c.HighWatermark {
		m |= Committed
	}
	if c.FlushDue {
		m |= Rolled
	}
	if c.LogStart {
		m |= Start
	}
	if c.Truncated {
		m |= Truncated
	}
	return m
}

// Matched records that the log is a prefix of the leader's in an epoch.
func (r *Replica) Matched(leaderEpoch int32) { r.matchedIn.Store(leaderEpoch + 1) }

// SyncedEpoch returns the present leader epoch if the log is the leader's or a prefix of it, and otherwise model.NoEpoch.
func (r *Replica) SyncedEpoch() int32 {
	r.role.RLock()
	defer r.role.RUnlock()
	if role := r.role.viewLocked(); role.Kind.Leads() || r.matchedIn.Load() == role.Epoch+1 {
		return role.Epoch
	}
	return model.NoEpoch
}

// CaughtUp implements replication.Follower. The log now has all committed records, whatever it had lost.
func (r *Replica) CaughtUp() {
	r.Stored.ResolveEndDoubt()
	r.role.RLock()
	defer r.role.RUnlock()
	if r.role.endRefillLocked() {
		r.host.Report()
	}
}

// AdmitAppend implements replication.Admitter.
func (r *Replica) AdmitAppend(n int) error { return r.Stored.Admit(logdir.Replicate, n) }

// FetchFailed implements replication.Follower.
func (r *Replica) FetchFailed(err error) { r.Stored.HandleError(err) }

// SyncLogStart implements replication.Follower.
func (r *Replica) SyncLogStart() error { return r.Stored.SyncLogStart() }

// SavedLogStart implements replication.Follower.
func (r *Replica) SavedLogStart() int64 { return r.Stored.SavedLogStart() }
