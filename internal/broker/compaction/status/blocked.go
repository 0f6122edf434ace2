package status

import (
	"context"
	"fmt"
	"maps"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	blockedCheckInterval = 10 * time.Minute
	// blockedWarnAfter is how long a removal may be overdue before the first warning. blockedWarnInterval spaces the later ones.
	blockedWarnAfter    = time.Hour
	blockedWarnInterval = 24 * time.Hour
)

// blockage sums up the partitions in which removal waits for one cause.
type blockage struct {
	partitions int
	longest    model.TopicPartition
	since      time.Time
	// bytes is the size of what waits for a replica, and cause is that of the longest such wait.
	bytes int64
	cause private.WaitCause
}

const consequence = "until then they grow, and slow down every read from the start and every failover of a coordinator"

// remedy says how to end the wait for a replica.
func (b *blockage) remedy() string {
	if b.cause == private.ReplicaNotCompacting {
		return "kbroker compaction run " + b.longest.Topic + " --keep-tombstones compacts it, or says what prevents that"
	}
	return "bring its broker back in sync; to stop waiting for it, either move its replicas with kbroker broker drain, or set " +
		"compaction.coordination.replica.timeout.ms, after which it has to copy those partitions again"
}

func (b *blockage) add(tp model.TopicPartition, since time.Time) {
	if b.partitions == 0 || since.Before(b.since) {
		b.since, b.longest = since, tp
	}
	b.partitions++
}

// WarnLoop logs what has long blocked the removal of tombstones and markers, until ctx ends. It writes one line for each broker or other
// cause, however many partitions wait.
func (s *Reporter) WarnLoop(ctx context.Context) {
	warned := map[int32]time.Time{}
	var permitsWarned time.Time
	for s.Loops.Sleep(ctx, blockedCheckInterval, nil) {
		now := time.Now()
		if now.Sub(permitsWarned) >= blockedWarnInterval && s.warnOfPermits(now) {
			permitsWarned = now
		}
		blockers := s.blockers(now)
		maps.DeleteFunc(warned, func(id int32, _ time.Time) bool { return blockers[id].partitions == 0 })
		for _, id := range lists.SortedKeys(blockers) {
			if last, ok := warned[id]; ok && now.Sub(last) < blockedWarnInterval {
				continue
			}
			warned[id] = now
			b := blockers[id]
			s.Logger.Warn("tombstones and transaction markers are kept because a replica has not compacted past them: "+b.remedy()+"; "+consequence,
				zap.Int32("broker", id), zap.String("state", string(b.cause)), zap.Int("partitions", b.partitions), zap.Int64("bytes", b.bytes),
				zap.Stringer("longest", b.longest), zap.Time("since", b.since))
		}
	}
}

// blockers returns, by broker id, what has waited for longer than blockedWarnAfter in the partitions led here. Apache Kafka's brokers are
// left out: they never report, and the remedies of the warning do not apply to them.
func (s *Reporter) blockers(now time.Time) map[int32]blockage {
	out := map[int32]blockage{}
	for r := range s.Replicas {
		for _, w := range blockingWaits(r, now) {
			since := time.UnixMilli(w.OverdueSince)
			if now.Sub(since) < blockedWarnAfter || !s.RunsKbroker(w.ID) {
				continue
			}
			b := out[w.ID]
			b.add(r.Name(), since)
			b.bytes += w.Bytes
			if b.longest == r.Name() {
				b.cause = w.Cause
			}
			out[w.ID] = b
		}
	}
	return out
}

// permitWaits sums up the partitions led here whose permit has been overdue for some time. obstacle is that of the longest wait.
func (s *Reporter) permitWaits(now time.Time, atLeast time.Duration) (byGroups, byObstacles blockage, obstacle string) {
	for r := range s.Replicas {
		permit := r.DelayedPermit(now)
		if permit == nil || permit.HeldSince < 0 {
			continue
		}
		since := time.UnixMilli(permit.HeldSince)
		switch {
		case now.Sub(since) < atLeast:
		case permit.Obstacle == "":
			byGroups.add(r.Name(), since)
		default:
			byObstacles.add(r.Name(), since)
			if byObstacles.longest == r.Name() {
				obstacle = permit.Obstacle
			}
		}
	}
	return byGroups, byObstacles, obstacle
}

// warnOfPermits reports whether there was anything to log.
func (s *Reporter) warnOfPermits(now time.Time) bool {
	byGroups, byObstacles, obstacle := s.permitWaits(now, blockedWarnAfter)
	if b := byGroups; b.partitions > 0 {
		s.Logger.Warn("tombstones are kept because a group in compaction.coordination.groups has not read them: resume or delete the group, or set"+
			" compaction.coordination.group.timeout.ms; kbroker compaction describe names it",
			zap.Int("partitions", b.partitions), zap.Stringer("longest", b.longest), zap.Time("since", b.since))
	}
	if b := byObstacles; b.partitions > 0 {
		s.Logger.Warn("tombstones are kept because a coordinator or the controller cannot be asked; kbroker health tells more",
			zap.Int("partitions", b.partitions), zap.Stringer("longest", b.longest), zap.Time("since", b.since), zap.String("cause", obstacle))
	}
	return byGroups.partitions+byObstacles.partitions > 0
}

// BlockedProblems is the warning of WarnLoop about replicas, for kbroker health. It examines every compacted log.
func (s *Reporter) BlockedProblems() (problems []model.Problem) {
	blockers := s.blockers(time.Now())
	for _, id := range lists.SortedKeys(blockers) {
		b := blockers[id]
		problems = append(problems, model.Problem{Code: "tombstones-wait-for-replica", Warning: true, Check: "partitions", Message: fmt.Sprintf(
			"%.1f MiB of tombstones and transaction markers in partitions (%d, such as %s) wait for the replica on broker %d, which is %s: %s; %s",
			max(float64(b.bytes)/(1<<20), 0.1), b.partitions, b.longest, id, b.cause, b.remedy(), consequence)})
	}
	return problems
}
