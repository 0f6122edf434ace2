package replica

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// A dispute is a follower's claim to have committed records that its leader lacks (replica.R6).

// ruling is what a leader does about a dispute.
type ruling int

const (
	// followerTruncates deletes the records after an unclean election, and sets them aside otherwise.
	followerTruncates ruling = iota
	// leaderResigns lets the controller elect a member of the ISR or ELR.
	leaderResigns
	// logsAreCompared has the controller dissolve the ISR and elect the most complete log.
	logsAreCompared
	// followerWaits keeps it out of the ISR, because its entry would empty the ELR, whose members can still settle the dispute.
	followerWaits
)

// rule decides a dispute for a leader with these offsets. The follower has the committed offsets from req.Offset up to req.End.
func rule(img *metadata.Image, p *metadata.Partition, o partition.Offsets, req *private.CheckRequest) ruling {
	switch id := req.Replica; {
	case isAbandoned(img, p, id):
	case slices.Contains(p.ELR, id) && img.Policy().Integrity: // it can be elected only once the ISR is empty
		return logsAreCompared
	case isElectable(p, id) && p.Directory(id) != model.LostDirectory:
		// No election leaves such a replica with committed records that the leader lacks. Whichever of the two logs is wrong, the
		// follower's holds everything that was committed, so it is safe to let it lead.
		return leaderResigns
	case img.Policy().Integrity:
		// Once the leader has used the offsets again, one side loses records. A replica that was never in sync must not win that.
		if req.Offset >= o.LogEnd || (p.WasInSync(id) && req.End > o.HighWatermark) {
			return logsAreCompared
		}
	case len(lists.Without(p.ELR, append([]int32{id}, p.Removing...))) > 0 && req.Offset >= o.HighWatermark:
		return followerWaits
	}
	return followerTruncates
}

// isAbandoned reports whether the metadata record an unclean election that has given up a replica's records. Apache Kafka's controllers
// record one only until the ISR grows.
func isAbandoned(img *metadata.Image, p *metadata.Partition, id int32) bool {
	return p.Abandoned(id) || (p.Recovering && !img.Policy().Incarnations)
}

// Abandoned implements replication.LogOwner.
func (r *Replica) Abandoned() bool {
	return isAbandoned(r.shared.Image(), r.State(), r.shared.NodeID)
}

// disputes has the claims over which a leader has yielded, the newest first and one for each follower. They change under the role's lock.
type disputes struct{ claims atomic.Pointer[[]claim] }

// YieldedIn returns the leader epoch of the last claim. The replica must have yielded.
func (r *Replica) YieldedIn() int32 { return (*r.disputes.claims.Load())[0].leaderEpoch }

// SettleDispute returns nil if the follower may truncate.
func (r *Replica) SettleDispute(req *private.CheckRequest) error {
	img, p := r.shared.Image(), r.State()
	follower := img.Broker(req.Replica)
	if follower == nil || p.Incarnation(req.Replica) != req.Incarnation || p.LeaderEpoch != req.LeaderEpoch {
		return fmt.Errorf("%s: broker %d has other metadata than its leader: %w", r.Name, req.Replica, kerr.ReplicaNotAvailable)
	}
	reason := fmt.Sprintf("broker %d has committed records from offset %d on that the log of broker %d lacks",
		req.Replica, req.Offset, r.shared.NodeID)
	refusal := fmt.Errorf("%s: %s: %w", r.Name, reason, kerr.CorruptMessage)
	// An election would pass over a broker that is still starting, and choose this log again.
	switch rule(img, p, r.Log().Offsets(), req) {
	case followerTruncates:
	case leaderResigns:
		r.Resign(reason, func(p *metadata.Partition) bool { return follower.Eligible() && isElectable(p, req.Replica) })
		return refusal
	case logsAreCompared:
		if !follower.Eligible() || r.yield(claim{req.Replica, follower.Epoch, req.End, req.LeaderEpoch}, reason) {
			return refusal
		}
	case followerWaits:
		r.shared.openDispute.Store(&openDispute{time.Now(), fmt.Sprintf("%s: %s; start one of the brokers %v, which can take over,"+
			" or accept the loss by removing them from the partition with kbroker reassign", r.Name, reason, p.ELR)})
		return refusal
	}
	if !r.Is(Leading) { // It is giving way to another follower.
		return refusal
	}
	return nil
}

func isElectable(p *metadata.Partition, id int32) bool {
	return slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
}

// claim is a dispute over which a leader has yielded.
type claim struct {
	follower                   int32
	brokerEpoch, highWatermark int64
	leaderEpoch                int32
}

// yield asks for a comparison of the logs. It returns false if this replica has already won one over the same claim.
func (r *Replica) yield(c claim, reason string) bool {
	// A comparison takes an epoch without a leader, and one for the winner.
	const comparisonEpochs = 2
	r.role.Lock()
	defer r.role.Unlock()
	claims := []claim{c}
	if earlier := r.disputes.claims.Load(); earlier != nil {
		if slices.ContainsFunc(*earlier, func(e claim) bool {
			return e.brokerEpoch == c.brokerEpoch && e.highWatermark == c.highWatermark && e.leaderEpoch+comparisonEpochs <= c.leaderEpoch
		}) {
			return false
		}
		claims = append(claims, slices.DeleteFunc(slices.Clone(*earlier), func(e claim) bool { return e.follower == c.follower })...)
	}
	if role := r.role.viewLocked(); role.Kind == Leading && role.Epoch == c.leaderEpoch {
		r.disputes.claims.Store(&claims)
		r.role.yieldLocked()
		r.shared.Logger.Error("this broker gives up the leadership of a partition, so that the most complete log is elected",
			zap.Stringer("partition", r.Name), zap.String("reason", reason))
		r.host.Report()
	}
	return true
}

// openDispute is the last dispute in which a follower was told to wait.
type openDispute struct {
	at      time.Time
	message string
}

// DisputeProblems names a partition whose leader lacks committed records and has no successor yet, for kbroker health.
func (s *Shared) DisputeProblems(c *config.Replication) []model.Problem {
	// The follower repeats its claim after each pause.
	if d := s.openDispute.Load(); d != nil && time.Since(d.at) < 3*(c.FetchBackoff+c.FetchWaitMax) {
		return []model.Problem{{Code: "leader-lacks-records", Check: "partitions", Message: d.message}}
	}
	return nil
}
