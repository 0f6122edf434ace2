package broker

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// Records go to readers without passing through this process, so a reader is often the first to meet damage. The broker never takes its
// word: it verifies that place of its own log.

// checkForFollower verifies the log where a follower has stopped. It returns the offset up to which gaps are no damage.
func (b *Broker) checkForFollower(req *private.CheckRequest) (gapsBelow int64, err error) {
	r, err := b.lookup(TopicRef{ID: req.TopicID}, req.Partition)
	if err == nil {
		err = r.checkLeaderEpoch(req.LeaderEpoch, true)
	}
	if err != nil {
		return 0, err
	}
	from, to := req.Offset, max(req.End, req.Offset+1)
	if req.Truncates { // the end of an epoch shows in the batches on both sides of it
		from, to = from-1, from+1
	}
	if err := r.damage.Check(from, to); err != nil { // mutant: leader-trusts-itself
		return 0, err
	}
	if req.Truncates { // mutant: short-leader-stays
		if err := r.disputes.settle(req); err != nil {
			return 0, err
		}
	}
	// A follower whose log ends below this one asks before it drops its records.
	dropsLog := !req.Truncates && req.Offset <= req.End && req.End <= r.log().LogStartOffset()
	if confirmed, _ := r.stored.ConfirmedLogStart(); dropsLog && confirmed < req.Offset {
		return 0, fmt.Errorf("%s may have lost the offsets below %d: %w", r.tp, req.End, kerr.OffsetNotAvailable)
	}
	return r.log().GapsBelow(), nil
}

func isElectable(p *metadata.Partition, id int32) bool {
	return slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
}

// resign has the controller elect another replica, if this one leads and has a successor. The replica is reported as offline until it
// has lost the leadership. That also works under Apache Kafka's controllers.
func (r *replica) resign(reason string, hasSuccessor func(*metadata.Partition) bool) {
	r.role.RLock()
	begins := hasSuccessor(r.partitionState()) && r.role.change(leading, resigning)
	r.role.RUnlock()
	if begins {
		r.b.log.Error("this broker gives up the leadership of a partition", zap.Stringer("partition", r.tp), zap.String("reason", reason))
		r.b.registration.ReportDirs(r)
	}
}

// damageAbove returns an error if the log has a hole that reaches an offset or lies above it. An epoch may have begun
// in it that the log does not know, so nobody is told to truncate there.
func (r *replica) damageAbove(offset int64) error {
	if holes := r.log().Damage(); len(holes) > 0 && holes[len(holes)-1].To >= offset { // mutant: truncate-at-hole
		return r.damage.ReadError(&partition.DamageError{Damage: holes[len(holes)-1]})
	}
	return nil
}

// noteRead takes note that a consumer gets the records from an offset on.
func (r *replica) noteRead(offset int64) { r.damage.NoteRead(offset) }
