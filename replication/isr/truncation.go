package isr

// These two rules are applied on the follower.

// FollowerHighWatermark is a follower's own high watermark after a fetch: the leader's, as far as its log goes.
func FollowerHighWatermark(leaders, logEnd int64) int64 { return min(leaders, logEnd) }

// CommonEnd returns the offset to which a log must be truncated if the log that it copies ends a leader epoch at end, and has no
// later epoch in common with it. Say that the leader ends epoch 1 at 100, and that this log has it only up to 80, followed by an epoch 2 that
// the leader lacks. The offsets from 80 on differ, so the lower end counts.
func CommonEnd(log interface {
	LogEndOffset() int64
	EpochEnd(epoch int32) (int32, int64)
}, epoch int32, end int64) int64 {
	if _, own := log.EpochEnd(epoch); own >= 0 {
		end = min(end, own)
	}
	return min(end, log.LogEndOffset())
}
