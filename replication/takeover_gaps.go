package replication

import (
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// Apache Kafka removes a tombstone by the clock, even if a replica has not seen it:
//
//	this follower   [40 k=old] ... 119                    returns after a week, and fetches from 120
//	the leader                 ... 149, 151 ...           the tombstone of k was at 150, and offset 40 went before it
//
// The follower cannot tell what the gap has held, and would serve k=old for ever. So in a cluster that came from Apache Kafka, a gap starts a
// verification: the follower copies the rest, reads the leader's log a second time, and removes what the leader no longer has.
//
// This file decides when that is needed. takeover_verify.go has the steps, takeover_source.go the requests, and takeover_resume.go the
// stored state. The comparison itself is in the package cleaner.

// hasGap reports whether compaction has removed a record between an offset and the end of these batches.
func hasGap(batches []byte, from int64) bool {
	for b, cut := range record.Split(batches) {
		if cut != nil { // The append stops here too.
			break
		}
		if b.BaseOffset() > from || b.Count() <= b.LastOffsetDelta() {
			return true
		}
		from = b.NextOffset()
	}
	return false
}

// mustVerify reports whether the batches may lack a tombstone or marker for a record in the log. Their own records need none that they
// lack, because an answer comes from one version of one segment.
func (p *followed) mustVerify(o partition.Offsets, batches []byte) bool {
	if p.Resumable == nil || len(batches) == 0 {
		return false
	}
	if o.LogStart == o.LogEnd { // An empty log has no value that could be stale, and all its records will come from this leader.
		p.oneLeader = true
		return false
	}
	t := coord.Trust{Incarnation: p.Incarnation, OneLeader: p.oneLeader}
	t.From, t.Known = p.Resumable.TrustedFrom()
	return !t.MaySkip(o.LogEnd) && hasGap(batches, o.LogEnd)
}

func (p *followed) unverified() bool {
	if p.Resumable == nil {
		return false
	}
	_, ok := p.Resumable.UnverifiedFrom()
	return ok
}
