package replication

import (
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// Verifiable is the stored log of a follower in a cluster that came from Apache Kafka. Its methods must be safe for concurrent use.
type Verifiable interface {
	// TrustedFrom returns the fields From and Known of coord.Trust.
	TrustedFrom() (offset int64, ok bool)
	// UnverifiedFrom returns the log end before the first gap that is not verified yet. SetUnverifiedFrom changes it without blocking, and
	// SyncUnverified makes it durable. That must be cheap if it has not changed.
	UnverifiedFrom() (offset int64, ok bool)
	SetUnverifiedFrom(offset int64, ok bool)
	SyncUnverified() error
	// BeginRewrite reserves the log until EndRewrite. It fails while the log is compacted, moved or verified.
	BeginRewrite() bool
	EndRewrite()
}

// hasGap reports whether compaction has removed a record between an offset and the end of these batches.
func hasGap(batches []byte, from int64) bool {
	for {
		h, err := record.ParseHeader(batches)
		if err != nil || h.Size() > int64(len(batches)) { // the append stops here too
			return false
		}
		if h.BaseOffset > from || int64(h.Count) <= h.LastOffset()-h.BaseOffset {
			return true
		}
		batches, from = batches[h.Size():], h.LastOffset()+1
	}
}

// mustVerify reports whether the batches may lack a tombstone or marker for a record in the log. Their own records need none that they
// lack, because an answer comes from one version of one segment.
func (p *followed) mustVerify(o partition.Offsets, batches []byte) bool {
	if p.Verifiable == nil || len(batches) == 0 {
		return false
	}
	if o.LogStart == o.LogEnd {
		p.oneLeader = true
		return false
	}
	t := coord.Trust{Incarnation: p.Incarnation, OneLeader: p.oneLeader}
	t.From, t.Known = p.Verifiable.TrustedFrom()
	return !t.MaySkip(o.LogEnd) && hasGap(batches, o.LogEnd)
}

func (p *followed) unverified() bool {
	if p.Verifiable == nil {
		return false
	}
	_, ok := p.Verifiable.UnverifiedFrom()
	return ok
}
