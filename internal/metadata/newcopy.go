package metadata

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// IsNewCopy reports whether a replica has not been in the ISR since it got its incarnation (rule R17 of cleaner/coord).
//
// Compaction may have gone on without the log that its broker had before. So a folder on that disk can hold deleted keys, and the
// copy that replaces it can lack keys of any age.
//
// The answer does not depend on what has caused the incarnation. A partition remembers each replica that has left the ISR, and forgets
// it when it is removed or gets a new incarnation. Only an unclean election also forgets replicas, and it lists them as abandoned.
func (img *Image) IsNewCopy(p *Partition, broker int32) bool {
	if p.Directory(broker) == model.ReleasedDirectory {
		return true
	}
	if !img.Policy().Integrity || !p.HasReplica(broker) {
		return false
	}
	if p.Abandoned(broker) {
		return p.listsPredecessor(broker)
	}
	return !p.WasInSync(broker)
}

// MayHaveReplacedLog reports whether a broker may still have the log that its new copy replaces. The first incarnation replaces
// nothing. Every replica that was taken over from Apache Kafka has that number, and no checkpoint lists its folder yet.
func (img *Image) MayHaveReplacedLog(p *Partition, broker int32) bool {
	return p.Incarnation(broker) > 1 && img.IsNewCopy(p, broker)
}

// listsPredecessor reports whether Integrity.Abandoned has an earlier incarnation of a replica.
func (p *Partition) listsPredecessor(broker int32) bool {
	return slices.ContainsFunc(p.Integrity.Value().Abandoned, func(r Replica) bool {
		return r.Broker == broker && r != p.Replica(broker)
	})
}
