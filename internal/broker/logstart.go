package broker

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
)

// A log start that is in doubt (logstore.Log.ConfirmedLogStart) is never passed on (broker.B7). The replica compares it with the starts
// of the others, and gets back the records that one of them still has.

// HeardLogStart implements replication.LogOwner.
func (r *replica) HeardLogStart(leaders int64) error {
	if _, inDoubt := r.stored.ConfirmedLogStart(); !inDoubt || leaders < 0 || r.epochIsOver(r.role.epoch) {
		return nil
	}
	r.stored.ConfirmLogStart(leaders)
	if !r.b.servesRepairs(r.role.leader) {
		return nil
	}
	return r.stored.TakeBackLogStart(leaders)
}

// epochIsOver reports whether the newest image has a later leader epoch. If that is because the topic has left its tier, a log start
// of the earlier epoch includes records that no disk has.
func (r *replica) epochIsOver(leaderEpoch int32) bool {
	_, p := r.newestState()
	return p.LeaderEpoch > leaderEpoch
}

// DoubtLogStart implements replication.LogOwner.
func (r *replica) DoubtLogStart(offset int64) { r.stored.DoubtLogStart(offset) }

// servesRepairs reports whether a broker can vouch for records whose leader epochs this one does not know.
func (b *Broker) servesRepairs(id int32) bool {
	return b.newest.Load().RunsKbroker(id)
}

// compareLogStart settles a leader's doubt with the start of a follower whose log continues into its own. Call it without locks.
func (r *replica) compareLogStart(follower, leaderEpoch int32, start int64) {
	if _, inDoubt := r.stored.ConfirmedLogStart(); !inDoubt || start < 0 || r.epochIsOver(leaderEpoch) {
		return
	}
	r.role.RLock()
	if r.role.leads() && r.b.servesRepairs(follower) {
		r.stored.HandleError(r.stored.TakeBackLogStart(start)) // the next fetch repeats a failure
	}
	r.stored.ConfirmLogStart(r.lowestLogStart())
	r.role.RUnlock()
	if _, inDoubt := r.stored.ConfirmedLogStart(); !inDoubt {
		r.wakeReaders(anything)
		r.wakeTier()
	}
}

// lowestLogStart returns the offset below which no replica has records, or model.NoOffset unless all have told this leader.
func (r *replica) lowestLogStart() int64 {
	r.insync.Lock()
	defer r.insync.Unlock()
	if r.insync.leader == nil {
		return model.NoOffset
	}
	lowest := r.log().LogStartOffset()
	for f := range r.insync.leader.Followers(time.Now()) {
		lowest = min(lowest, f.LogStart)
	}
	return lowest
}

// logStartFor returns the log start in a response to a follower. A follower that could take a lower one for records that it can get
// here is told none.
func (r *replica) logStartFor(follower int32) int64 {
	confirmed, inDoubt := r.stored.ConfirmedLogStart()
	if inDoubt && r.b.servesRepairs(follower) {
		return model.NoOffset
	}
	return confirmed
}
