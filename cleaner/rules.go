package cleaner

import (
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/protocol/record"
)

// rules decide what a pass does to each record. Their methods change nothing, and once the keys are mapped neither does anything else, so
// all goroutines of a pass share them.
type rules struct {
	config func() *config.Topic
	// decision has the limits and the time of the pass.
	decision coord.Decision

	// The pass maps the keys in the offsets [from, end), and cleans all that lies below end. That is uncleanable, the first offset which
	// must not be cleaned, unless the map becomes full before.
	from, end, uncleanable int64
	// lastOffset is the last offset that consumers can read.
	lastOffset int64
	// deletedBelow is a log start that somebody has moved on purpose, or 0.
	deletedBelow int64

	newest    *offsetMap
	aborted   abortedTxns
	producers lastBatches

	// keepTransactional is set while the partition has replicas that run Apache Kafka.
	keepTransactional bool
	// untimed is set for a tier, whose limits include the time for slow readers. Delete horizons are then neither set nor obeyed.
	untimed bool
	// noHorizons is set if the clock may be wrong, and surveying if the pass only counts. Neither leaves a new delete horizon in the log.
	noHorizons, surveying bool
}

// fate is what a pass does to a record.
type fate uint8

const (
	// keep is for a record that stays until its key is written again.
	keep fate = iota
	// keepWaiting is for a tombstone or a marker that may not go yet.
	keepWaiting
	// keepUnsettled is for another record that a later pass may remove, although no key is written again.
	keepUnsettled
	// dropObsolete is for a record that a newer one or the log start has made obsolete. That needs nobody's consent.
	dropObsolete
	// dropTombstone and dropMarker are for one that nobody needs any more. Only these two can bring a deleted key back, or change the outcome
	// of a transaction, if they come too early.
	dropTombstone
	dropMarker
)

// fateOfRecord decides about a record of a batch that is not aborted. superseded is set if its key has a newer record below the end of the
// pass, or if it has no key. horizonMs is the batch's horizonToObey.
//
// For example, this pass ends at offset 7, all replicas have compacted up to offset 3, and nothing else waits for a tombstone:
//
//	offset  record      fate
//	0       a=1         dropObsolete, because offset 2 has the same key
//	1       b=1         dropObsolete, because offset 4 has the same key
//	2       a deleted   dropTombstone, because no replica has a=1 any more
//	3       c=1         dropObsolete, because offset 6 has the same key
//	4       b deleted   keepWaiting, because a replica may still have b=1, and only this record makes it lose that
//	5       c deleted   dropObsolete, although it lies above the limit, because offset 6 has the same key
//	6       c=2         keep
func (r *rules) fateOfRecord(rec *record.Outline, superseded bool, horizonMs int64) fate {
	switch {
	case rec.Offset < r.deletedBelow && !rec.Tombstone:
		// DeleteRecords or retention has moved the log start past this value, but its segment is still there. A tombstone follows the
		// usual rules even there, because a replica that is away knows neither of it nor of the new log start.
		return dropObsolete
	case rec.Key == nil && rec.Offset == r.lastOffset:
		// Records without a key were written before the topic became compacted, and go. But some clients read until they have got the
		// last offset, so this one stays until another follows.
		return keepUnsettled
	case superseded:
		// That includes a tombstone whose key was written again. A replica that misses it gets the newer record instead, which replaces
		// the old value just as well.
		return dropObsolete
	case !rec.Tombstone:
		return keep
	case rec.Offset >= r.end:
		// The pass ends inside this batch, as when its map is full. This key was not mapped, so the value that the tombstone deletes
		// may still be in this log. The tombstone stays dirty, and is left to the next pass.
		return keep
	}
	return r.fateOfTombstone(rec.Offset, horizonMs)
}

// fateOfTombstone decides about a tombstone that is the newest record of its key. coord.Decide says who may still need it.
func (r *rules) fateOfTombstone(offset, horizonMs int64) fate {
	if r.decision.WaitsFor(coord.Candidate{Offset: offset, HorizonMs: horizonMs}) == coord.Nothing {
		return dropTombstone
	}
	return keepWaiting
}

// fateOfMarker decides about a COMMIT or ABORT marker, or about the empty batch that an earlier pass has left of one.
//
// By the time that a marker may go, no replica has a record that depends on it. Their passes have dropped the aborted records, and have
// cleared the transactional bit of the committed ones.
func (r *rules) fateOfMarker(b record.Batch) fate {
	if r.surveying && b.Count() == 0 { // A survey counts the markers that are left, and this one is not.
		return keepUnsettled
	}
	if r.decision.WaitsFor(coord.Candidate{Offset: b.BaseOffset(), Marker: true, HorizonMs: r.horizonToObey(b)}) == coord.Nothing {
		return dropMarker
	}
	return keepWaiting
}

// dropsAllRecords reports whether a batch of data is known to lose all its records, without a look at them.
//
// Aborted records go at once, whatever the limits are. Each replica removes its own with the help of the ABORT marker, and that does wait.
func (r *rules) dropsAllRecords(b record.Batch) bool {
	if b.Count() == 0 || r.aborted.contains(b) {
		return true
	}
	return r.newest.supersedes(b, r.end) && b.LastOffset() != r.lastOffset // The last record may have no key, and stay.
}

// appendRemnant appends what stays of a batch that has lost all its records. That is usually nothing, but its header stays in two cases:
//
//   - It is the last batch of a producer. A replica learns the producer's sequence number from the log, and would otherwise refuse its next
//     batch, or accept the same one twice.
//   - It is the last batch of the clean part. A consumer or a follower that fetches there learns from it that the offsets are used up.
func (r *rules) appendRemnant(dst []byte, b record.Batch) []byte {
	endsCleanPart := b.NextOffset() == r.uncleanable
	switch {
	case !r.producers.needs(b) && !endsCleanPart:
		return dst
	case !b.IsControl() || r.keepTransactional:
		return record.AppendRemnant(dst, b, !r.keepTransactional)
	case endsCleanPart:
		// An empty control batch would say nothing about its producer, and aiokafka and kafka-python fail on it. So an empty batch of
		// data takes its place, except beside Apache Kafka's replicas, which leave the control batch too.
		return record.AppendPlaceholder(dst, b)
	}
	return dst
}

// horizonToObey returns the delete horizon that the tombstones of a batch, or its marker, wait for in this pass.
//
// The first pass over a tombstone finds no horizon. It keeps the tombstone whatever the limits are, and writes a horizon into the batch. So
// on the first replica that compacts, the tombstone outlasts its value by delete.retention.ms, and a consumer has that long to reach it.
func (r *rules) horizonToObey(b record.Batch) int64 {
	horizonMs, stamped := b.DeleteHorizon()
	switch {
	case r.untimed || b.Count() == 0: // An empty marker has had its time.
		return 0
	case !stamped:
		return coord.NoHorizon
	}
	return horizonMs
}

// horizonAfterPass returns the delete horizon that a batch has once this pass has kept a tombstone or a marker in it. A horizon that is in
// the log never changes, even if delete.retention.ms does.
func (r *rules) horizonAfterPass(b record.Batch) int64 {
	horizonMs, stamped := b.DeleteHorizon()
	switch {
	case b.Count() == 0:
		return r.newHorizon(0)
	case stamped:
		return horizonMs
	}
	return r.newHorizon(r.config().DeleteRetention.Milliseconds())
}

func (r *rules) newHorizon(delayMs int64) int64 {
	if r.noHorizons || r.surveying {
		return missingHorizon
	}
	return r.decision.NowMs + delayMs
}

// setsHorizons reports whether a batch that lacks a delete horizon gets one.
func (r *rules) setsHorizons() bool { return !r.untimed && !r.noHorizons }
