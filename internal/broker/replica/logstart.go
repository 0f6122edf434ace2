package replica

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/replication/isr"
)

// A log start that is in doubt (logstore.Log.ConfirmedLogStart) is never passed on (replica.R5). The replica compares it with the starts
// of the others, and gets back the records that one of them still has.

// HeardLogStart implements replication.LogOwner.
func (r *Replica) HeardLogStart(leaders int64) error {
	role := r.role.viewLocked() // The caller is inside WhileFollowing.
	if _, inDoubt := r.Stored.ConfirmedLogStart(); !inDoubt || leaders < 0 || r.epochIsOver(role.Epoch) {
		return nil
	}
	r.Stored.ConfirmLogStart(leaders)
	if !r.servesRepairs(role.Leader) {
		return nil
	}
	return r.Stored.TakeBackLogStart(leaders)
}

// epochIsOver reports whether the newest image has a later leader epoch. If that is because the topic has left its tier, a log start
// of the earlier epoch includes records that no disk has.
func (r *Replica) epochIsOver(leaderEpoch int32) bool {
	_, p := r.NewestState()
	return p.LeaderEpoch > leaderEpoch
}

// DoubtLogStart implements replication.LogOwner.
func (r *Replica) DoubtLogStart(offset int64) { r.Stored.DoubtLogStart(offset) }

// servesRepairs reports whether a broker can vouch for records whose leader epochs this one does not know.
func (r *Replica) servesRepairs(id int32) bool { return r.shared.Image().RunsKbroker(id) }

// compareLogStart settles a leader's doubt with the start of a follower whose log continues into its own. Call it without locks.
func (r *Replica) compareLogStart(follower, leaderEpoch int32, start int64) {
	if _, inDoubt := r.Stored.ConfirmedLogStart(); !inDoubt || start < 0 || r.epochIsOver(leaderEpoch) {
		return
	}
	r.role.RLock()
	if r.Leads() && r.servesRepairs(follower) {
		r.Stored.HandleError(r.Stored.TakeBackLogStart(start)) // the next fetch repeats a failure
	}
	r.Stored.ConfirmLogStart(r.lowestLogStart())
	r.role.RUnlock()
	if _, inDoubt := r.Stored.ConfirmedLogStart(); !inDoubt {
		r.Announce(StartConfirmed)
	}
}

// lowestLogStart returns the offset below which no replica has records, or model.NoOffset unless all have told this leader.
func (r *Replica) lowestLogStart() int64 {
	lowest := model.NoOffset
	r.inSync.with(func(l *isr.Leader) {
		lowest = r.Log().LogStartOffset()
		for f := range l.Followers(time.Now()) {
			lowest = min(lowest, f.LogStart)
		}
	})
	return lowest
}

// LogStartFor returns the log start in a response to a follower. A follower that could take a lower one for records that it can get
// here is told none.
func (r *Replica) LogStartFor(follower int32) int64 {
	confirmed, inDoubt := r.Stored.ConfirmedLogStart()
	if inDoubt && r.servesRepairs(follower) {
		return model.NoOffset
	}
	return confirmed
}
