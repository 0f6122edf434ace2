package broker

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/tier/rules"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// maxRepairBytes bounds a response to another replica's repair, except for its first batch.
const maxRepairBytes = 4 << 20

// ServeRepair implements DataPlane.
func (b *Broker) ServeRepair(q *kmsg.FetchRequest) *kmsg.FetchResponse {
	if req, ok := private.RangeRequestOf(q); ok && 0 <= req.From && req.From < req.To {
		res, err := b.readRange(&req)
		res.ErrorCode = protocol.CodeOf(err)
		return res.Answer(q)
	}
	if req, ok := private.CheckRequestOf(q); ok && req.Offset >= 0 {
		gapsBelow, err := b.checkForFollower(&req)
		return (&private.CheckResponse{ErrorCode: protocol.CodeOf(err), GapsBelow: gapsBelow}).Answer(q)
	}
	if req, ok := private.StartPointRequestOf(q); ok {
		res, err := b.startPointFor(&req)
		res.ErrorCode = protocol.CodeOf(err)
		return res.Answer(q)
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.Version, resp.ErrorCode = q.Version, kerr.InvalidRequest.Code
	return resp
}

// readRange reads for another replica's repair, whether this one leads or follows. It verifies what it sends, so it may find damage too.
func (b *Broker) readRange(req *private.RangeRequest) (res private.RangeResponse, err error) {
	r, err := b.lookup(TopicRef{ID: req.TopicID}, req.Partition)
	if err != nil {
		return res, err
	}
	if _, unverified := r.stored.UnverifiedFrom(); unverified || r.role.is(outdated) || r.stored.Incarnation() != req.Incarnation {
		return res, fmt.Errorf("%s is not the replica that is asked for, or not verified: %w", r.tp, kerr.ReplicaNotAvailable)
	}
	r.uploadForRepair(req.From, req.To)
	log, synced := r.log(), r.syncedEpoch()
	generation, o := log.Generation(), log.Offsets()
	to := min(req.To, o.LogEnd)
	if limit := r.repairableUpTo(log, req); limit > req.From { // Otherwise the read only shows whether this disk has the records.
		to = min(to, limit)
	}
	switch {
	case req.TierMayLack && req.From < log.LocalStart():
		return private.RangeResponse{Next: min(log.LocalStart(), req.To)}, kerr.OffsetOutOfRange
	case !req.TierMayLack && !mayCopy(log, req.From):
		return private.RangeResponse{Next: min(max(log.LocalStart(), log.FetchFloor()), req.To)}, kerr.OffsetOutOfRange
	case r.compaction.CatchingUp(r.partitionState(), req.From):
		return res, kerr.ReplicaNotAvailable
	case req.From >= o.LogEnd:
		return private.RangeResponse{Next: req.To}, kerr.OffsetOutOfRange
	}
	res.Batches, res.Next, err = log.ReadVerified(req.From, to, int(min(max(req.MaxBytes, 1), maxRepairBytes)))
	res.Next = min(res.Next, req.To)
	res.LastEpoch, res.SyncedEpoch = log.EpochAt(res.Next-1), synced
	r.stored.HandleError(err)
	var damaged *partition.DamageError
	switch {
	case errors.As(err, &damaged) && r.tierMayYetGet(damaged.Damage):
		return private.RangeResponse{}, kerr.ReplicaNotAvailable
	case errors.As(err, &damaged):
		return private.RangeResponse{Next: min(damaged.To, req.To)}, err
	case err != nil || log.Generation() != generation || r.syncedEpoch() != synced: // the epochs may describe other records
		return private.RangeResponse{}, kerr.ReplicaNotAvailable
	case r.repairableUpTo(log, req) >= res.Next:
		return res, nil
	case req.TierMayLack:
		return private.RangeResponse{}, errUnsafeCopy
	}
	return private.RangeResponse{}, kerr.ReplicaNotAvailable
}

// repairableUpTo returns how far a request may be served from a log (T14). Ask again after a read, because compaction may have removed a
// tombstone meanwhile.
func (r *replica) repairableUpTo(log *partition.Partition, req *private.RangeRequest) int64 {
	switch {
	case req.TierMayLack && req.From >= log.LocalStart():
		damaged := rules.Disk{CleanUpTo: req.CleanUpTo, FetchFloor: req.FetchFloor}
		return damaged.RepairableUpTo(rules.Disk{CleanUpTo: r.stored.CompactedOffset(), FetchFloor: log.FetchFloor()}, req.From)
	case mayCopy(log, req.From):
		return req.To
	}
	return req.From
}
