package broker

import (
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/replication"
)

// verifiableLog implements replication.Resumable.
type verifiableLog struct {
	*logstore.Log
	r *hosted
}

var _ replication.Resumable = verifiableLog{}

// verifiable returns nil unless Apache Kafka may have compacted a log of this cluster.
func (r *hosted) verifiable() replication.Resumable {
	if !r.b.newest.Load().Policy().VerifyLogs {
		return nil
	}
	return verifiableLog{r.Stored, r}
}

// TrustedFrom knows no offset under KRaft. A stored one is from before the cluster went back to Apache Kafka.
func (l verifiableLog) TrustedFrom() (offset int64, ok bool) {
	offset, ok = l.Log.TrustedFrom()
	return offset, ok && l.r.b.newest.Load().Policy().TrustInSync
}

// IncarnationOn implements replication.Resumable.
func (l verifiableLog) IncarnationOn(broker int32) int64 {
	if p := l.r.b.newest.Load().Partition(l.r.Name); p != nil {
		return p.Incarnation(broker)
	}
	return 0
}

// updateTrust follows Replica.Apply. A replica that is in sync under kbroker's controllers holds everything that Apache Kafka can have compacted
// (rule M4 of cleaner/coord).
func (r *hosted) updateTrust(img *metadata.Image, p *metadata.Partition) {
	self := r.b.o.NodeID
	if !img.Policy().VerifyLogs || r.Log() == nil || !slices.Contains(p.ISR, self) {
		return
	}
	if from, unverified := r.Stored.UnverifiedFrom(); unverified && p.Leader == self {
		r.Stored.SetUnverifiedFrom(0, false) // a later leader's follower would truncate there
		if err := r.Stored.SyncUnverified(); err != nil {
			r.Log().Fail(err)
			r.Stored.HandleError(r.Log().Err())
		}
		r.b.log.Error("an unclean election has chosen a replica whose log was not verified: deleted keys and aborted data may be back",
			zap.Stringer("partition", r.Name), zap.Int64("unverified_from", from))
		r.compaction.Check()
	}
	if _, known := r.Stored.TrustedFrom(); !known && img.Policy().TrustInSync {
		r.Stored.SetTrustedFrom(r.Log().LogEndOffset())
	}
}
