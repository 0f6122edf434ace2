package coordinator

import "time"

// ImageObserver is a Shard whose state depends on the cluster metadata. D describes a change. The runtime only
// passes it on.
type ImageObserver[D any] interface {
	Shard
	// ImageChanged runs as an operation after the broker has applied d. A shard misses the deltas from before its election,
	// so Loaded must compare the state with the current image.
	ImageChanged(d D, now time.Time) Result
}

// ImageChanged passes a delta to every shard on this broker. A shard that is loading gets it after Loaded. Deltas must
// come in order, from one goroutine. It does not wait.
func ImageChanged[D any, S ImageObserver[D]](rt *Runtime[S], d D) {
	for _, partition := range rt.Partitions() {
		rt.Post(partition, func(s S, now time.Time) Result { return s.ImageChanged(d, now) })
	}
}

// HighWatermark returns the offset below which a partition's records are known to be committed. It covers every write that
// this shard has acknowledged. Only operations, timers and replays of that shard may call it.
func (rt *engine) HighWatermark(partition int32) int64 {
	if partition == scratchPartition {
		return 0
	}
	return rt.part(partition).committed
}
