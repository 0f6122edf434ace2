package broker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// A dispute is a follower's claim to have committed records that its leader lacks (broker.B8).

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
	return p.Abandoned(id) || p.Recovering && !img.Policy().Incarnations
}

// Abandoned implements replication.LogOwner.
func (r *replica) Abandoned() bool {
	return isAbandoned(r.b.newest.Load(), r.partitionState(), r.b.o.NodeID)
}

// disputes settles the disputes of one leader.
type disputes struct {
	r *replica
	// claims are those over which it has yielded, the newest first and one for each follower. They change under replica.role.
	claims atomic.Pointer[[]claim]
}

// yieldedIn returns the leader epoch of the last claim. The replica must have yielded.
func (d *disputes) yieldedIn() int32 { return (*d.claims.Load())[0].leaderEpoch }

// settle returns nil if the follower may truncate.
func (d *disputes) settle(req *private.CheckRequest) error {
	img, p := d.r.b.newest.Load(), d.r.partitionState()
	follower := img.Broker(req.Replica)
	if follower == nil || p.Incarnation(req.Replica) != req.Incarnation || p.LeaderEpoch != req.LeaderEpoch {
		return fmt.Errorf("%s: broker %d has other metadata than its leader: %w", d.r.tp, req.Replica, kerr.ReplicaNotAvailable)
	}
	reason := fmt.Sprintf("broker %d has committed records from offset %d on that the log of broker %d lacks",
		req.Replica, req.Offset, d.r.b.o.NodeID)
	refusal := fmt.Errorf("%s: %s: %w", d.r.tp, reason, kerr.CorruptMessage)
	// An election would pass over a broker that is still starting, and choose this log again.
	switch rule(img, p, d.r.log().Offsets(), req) {
	case followerTruncates:
	case leaderResigns:
		d.r.resign(reason, func(p *metadata.Partition) bool { return follower.Eligible() && isElectable(p, req.Replica) })
		return refusal
	case logsAreCompared:
		if !follower.Eligible() || d.yield(claim{req.Replica, follower.Epoch, req.End, req.LeaderEpoch}, reason) {
			return refusal
		}
	case followerWaits:
		d.r.b.openDispute.Store(&openDispute{time.Now(), fmt.Sprintf("%s: %s; start one of the brokers %v, which can take over,"+
			" or accept the loss by removing them from the partition with kbroker reassign", d.r.tp, reason, p.ELR)})
		return refusal
	}
	if !d.r.role.is(leading) { // it is giving way to another follower
		return refusal
	}
	return nil
}

// claim is a dispute over which a leader has yielded.
type claim struct {
	follower                   int32
	brokerEpoch, highWatermark int64
	leaderEpoch                int32
}

// yield asks for a comparison of the logs. It returns false if this replica has already won one over the same claim.
func (d *disputes) yield(c claim, reason string) bool {
	// A comparison takes an epoch without a leader, and one for the winner.
	const comparisonEpochs = 2
	d.r.role.Lock()
	defer d.r.role.Unlock()
	claims := []claim{c}
	if earlier := d.claims.Load(); earlier != nil {
		if slices.ContainsFunc(*earlier, func(e claim) bool {
			return e.brokerEpoch == c.brokerEpoch && e.highWatermark == c.highWatermark && e.leaderEpoch+comparisonEpochs <= c.leaderEpoch
		}) {
			return false
		}
		claims = append(claims, slices.DeleteFunc(slices.Clone(*earlier), func(e claim) bool { return e.follower == c.follower })...)
	}
	if d.r.role.is(leading) && d.r.role.epoch == c.leaderEpoch {
		d.claims.Store(&claims)
		d.r.role.change(leading, yielding)
		d.r.b.log.Error("this broker gives up the leadership of a partition, so that the most complete log is elected",
			zap.Stringer("partition", d.r.tp), zap.String("reason", reason))
		d.r.b.registration.ReportDirs(d.r)
	}
	return true
}

// openDispute is the last dispute in which a follower was told to wait.
type openDispute struct {
	at      time.Time
	message string
}

// DisputeProblems names a partition whose leader lacks committed records and has no successor yet, for kbroker health.
func (b *Broker) DisputeProblems() []model.Problem {
	// The follower repeats its claim after each pause.
	c := b.Config().Replication
	if d := b.openDispute.Load(); d != nil && time.Since(d.at) < 3*(c.FetchBackoff+c.FetchWaitMax) {
		return []model.Problem{{Code: "leader-lacks-records", Check: "partitions", Message: d.message}}
	}
	return nil
}
