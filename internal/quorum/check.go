package quorum

import "go.uber.org/zap"

// snapshotUnreadable runs in the loop when the snapshot could not be read for a follower. Raft asks again.
func (q *Quorum) snapshotUnreadable(err error) {
	q.rare.Warn("the snapshot of the cluster metadata cannot be read for another controller; trying again", zap.Error(err))
}
