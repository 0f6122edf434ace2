package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/replica"
)

// LogDirs implements DataPlane.
func (b *Broker) LogDirs(filter func(model.TopicPartition) bool) []logstore.DirInfo {
	dirs, img := b.store.Describe(filter), b.newest.Load()
	for i := range dirs {
		dirs[i].VerifiesCopies = img != nil && !img.Policy().TrustInSync
	}
	return dirs
}

// MoveReplica starts to move a replica to another log directory, or cancels its move if it is already there. For a replica that this
// broker does not have yet, it remembers the directory and fails with REPLICA_NOT_AVAILABLE, or with
// UNKNOWN_TOPIC_OR_PARTITION if the partition does not exist yet.
func (b *Broker) MoveReplica(tp model.TopicPartition, path string) error {
	to, err := b.store.Target(path)
	if err != nil {
		return err
	}
	r, err := b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if errors.Is(err, kerr.UnknownTopicOrPartition) && model.CheckTopicName(tp.Topic) == nil {
		b.store.Prefer(tp, to)
	}
	if errors.Is(err, kerr.NotLeaderForPartition) {
		b.store.Prefer(tp, to)
		return fmt.Errorf("%w: %w", kerr.ReplicaNotAvailable, err)
	}
	if err == nil {
		r.Stored.Move(to)
	}
	return err
}

// SwapLog implements logstore.Owner.
func (r *hosted) SwapLog(swap func() error) error {
	err := r.Swap(swap)
	if err == nil {
		r.b.registration.ReportDirs(r)
		r.b.follow(r) // fetch requests name the directory
		r.WakeReaders()
	}
	return err
}

// SegmentsChanged implements logstore.Owner.
func (r *hosted) SegmentsChanged() { r.Announce(replica.Maintained) }

// RetentionAuthority implements logstore.Owner.
func (r *hosted) RetentionAuthority() (by removal.Authority, now time.Time) {
	now = r.b.o.RetentionTime()
	if !r.AppliesRetention() {
		return removal.None(), now
	}
	return r.tier.RetentionAuthority(removal.Retention(!now.IsZero()), now), now
}

// LogFailed implements logstore.Owner.
func (r *hosted) LogFailed() { r.b.registration.ReportDirs(r) }

// dirFailed stops the replicas of a failed directory and tells the controller, which elects other leaders.
func (b *Broker) dirFailed(d *logdir.Dir) {
	var failed []*hosted
	for r := range b.replicas {
		if r.Stored.Dir() != d || r.Log() == nil || r.Log().Err() == nil {
			continue
		}
		failed = append(failed, r)
		r.FailWaiters(r.Log().Err())
		if p := b.newest.Load().Partition(r.Name); p != nil && p.Directory(b.o.NodeID) != d.ID() {
			b.registration.ReportDirs(r)
		}
	}
	b.follow(failed...)
	b.registration.DirFailed()
}

// FailDir takes a log directory offline until the next start. It ignores other directories.
func (b *Broker) FailDir(d *logdir.Dir, cause error) { b.store.FailDir(d, cause) }
