package partition

import (
	"errors"
	"iter"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// producerState owns what the log knows about its producers at the log end: their last batches, their epochs and their open transactions.
// Package producer has the rules for one batch. This type keeps the state true through restarts, truncations and compaction. If it knows
// too little, a retry is written twice. If it knows too much, a retry is acknowledged and not written.
//
// All methods need mu, except expiredBelow.
type producerState struct {
	log       *localLog
	holes     *holeTracker
	history   *producerHistory
	snapshots *snapshotFiles
	// onAdded is Options.ProducersAdded.
	onAdded func(n int)

	state      producer.State
	expiration time.Duration
	// expiredEnd is ReadResult.ProducersExpiredBelow.
	expiredEnd atomic.Int64
}

func (ps *producerState) init(log *localLog, holes *holeTracker, history *producerHistory, snapshots *snapshotFiles, o *Options) {
	ps.log, ps.holes, ps.history, ps.snapshots = log, holes, history, snapshots
	ps.expiration, ps.onAdded = o.ProducerIDExpiration, o.ProducersAdded
}

// check says whether a leader may append a batch, or has it already. It changes nothing that the batch decides, because the write may fail.
func (ps *producerState) check(b *producer.Batch, o *AppendOptions) (original producer.Duplicate, duplicate bool, err error) {
	original, duplicate, err = ps.state.Check(b, o.Origin, o.Verification)
	if err == nil && o.Producers != nil && !ps.state.Has(b.ProducerID) {
		return original, false, o.Producers.AdmitProducer(ps.state.Len())
	}
	if !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
		return original, duplicate, err
	}
	// A producer may retry any of its last five batches, but a snapshot has only the last. Say that offsets 10 to 14 were in flight at a
	// restart, and that the batch of offset 12 comes again. If it were refused, the client would begin a new epoch and write it twice. So the
	// log is searched first.
	if below, partial := ps.state.Partial(b.ProducerID); partial { // mutant: last-batch-only
		if err := ps.recallFromDisk(b.ProducerID, below); err != nil {
			return original, false, ps.log.ioFailed(err)
		}
		original, duplicate, err = ps.state.Check(b, o.Origin, o.Verification)
		if err != nil && ps.state.MayRepeat(b) { // The rest is in the tier, which is too slow to read under the lock.
			err = &RecallError{b.ProducerID}
		}
	}
	return original, duplicate, err
}

// recallSpan is how many offsets are searched for a producer's earlier batches. Batches that it can still retry were in
// flight with its last one, so they are close to it. The bound limits how long the lock is held.
const recallSpan = 1 << 16

// recallFromDisk finds the batches of a producer that end below an offset.
func (ps *producerState) recallFromDisk(id, below int64) error {
	var earlier producer.Earlier
	from := max(ps.log.localStart(), below-recallSpan)
	for _, s := range ps.log.From(from) {
		first, ok, err := s.Find(from)
		if err != nil {
			return err
		}
		if !ok || first.Header.BaseOffset >= below {
			continue
		}
		err = s.Headers(first.Pos, func(f segment.Found) bool {
			if f.Header.BaseOffset < below && f.Header.ProducerID == id && !f.Header.IsControl() {
				earlier.Add(headerBatch(&f.Header))
			}
			return f.Header.BaseOffset < below
		})
		if err != nil {
			return err
		}
	}
	if from > max(ps.log.start(), below-recallSpan) { // A part of the span is only in the tier.
		ps.state.RecallSome(id, earlier)
	} else {
		ps.state.Recall(id, earlier)
	}
	return nil
}

// partial reports whether the batches of a producer below some offset are only in the log. recall adds them.
func (ps *producerState) partial(id int64) (below int64, partial bool) { return ps.state.Partial(id) }
func (ps *producerState) recall(id int64, earlier producer.Earlier)    { ps.state.Recall(id, earlier) }

func (ps *producerState) checkMarker(m *producer.MarkerBatch) error { return ps.state.CheckMarker(m) }

func (ps *producerState) startVerification(id int64, epoch int16, sequence int32, bump bool, now time.Time) (producer.Guard, bool, error) {
	return ps.state.StartVerification(id, epoch, sequence, bump, now.UnixMilli())
}

// These note a batch that is in the log: a leader's data, its marker, and a batch in s that is copied or scanned.
func (ps *producerState) addBatch(b *producer.Batch) { ps.state.Append(b) }
func (ps *producerState) addMarker(m *producer.MarkerBatch) {
	applyMarker(&ps.state, m, ps.log.Active())
}
func (ps *producerState) addStored(b record.Batch, s *segment.Segment) error {
	return applyBatch(&ps.state, b, s)
}

// reportAdded follows an append, before which the log had so many producers.
func (ps *producerState) reportAdded(before int) {
	if added := ps.state.Len() - before; added > 0 && ps.onAdded != nil {
		ps.onAdded(added)
	}
}

// lastStable returns the last stable offset for the high watermark of b. A transaction holds it back until its marker is below the high
// watermark, because a marker that is not replicated may still be truncated.
//
// It is never below the log start, because consumers that begin at the end would get an offset that is out of range. If a transaction is open
// since 40 and DeleteRecords moves the start to 60, the transaction stays open, and holds the last stable offset at 60.
func (ps *producerState) lastStable(b *bounds) int64 {
	return max(b.LogStart, ps.state.LastStable(b.HighWatermark))
}

func (ps *producerState) count() int                         { return ps.state.Len() }
func (ps *producerState) get(id int64) (producer.Info, bool) { return ps.state.Get(id) }
func (ps *producerState) all() iter.Seq[producer.Info]       { return ps.state.All() }

func (ps *producerState) hasLateTransaction(now time.Time, limit time.Duration) bool {
	return ps.state.Late(now.UnixMilli(), limit.Milliseconds())
}

func (ps *producerState) expirationMs() int64 {
	if ps.expiration <= 0 {
		return math.MaxInt64
	}
	return ps.expiration.Milliseconds()
}

func (ps *producerState) expiredBelow() int64 { return ps.expiredEnd.Load() }

func (ps *producerState) expire(now time.Time, expiration time.Duration) {
	ps.expiration = expiration
	ps.state.Expire(now.UnixMilli(), ps.expirationMs())
	ps.expiredEnd.Store(ps.log.end())
}

// expireCopied forgets the expired producers of some batches, unless they have a batch from an offset on.
func (ps *producerState) expireCopied(batches []byte, below int64) {
	now := time.Now().UnixMilli()
	for h := range wholeBatches(batches) {
		ps.state.ExpireBelow(h.ProducerID, below, now, ps.expirationMs())
	}
	ps.expiredEnd.Store(min(below, ps.log.end()))
}

// takeSnapshot saves the producers at the log end, without a sync.
func (ps *producerState) takeSnapshot() error { return ps.snapshots.take(&ps.state) }

// freeze and restore move the producers to and from a point.
func (ps *producerState) freeze() *producer.Frozen { return ps.state.Freeze() }
func (ps *producerState) restore(pt *point) error  { return pt.loadProducers(&ps.state) }

// reload derives the producers at the offset end from the newest snapshot or point at or below limit, and the batches after that.
//
// limit is usually the high watermark. Say that it is 100, that a transaction began at 90, and that its marker is at 110. A snapshot at 120
// has forgotten that transaction, so the last stable offset would pass 90 although the marker may still be truncated.
//
// The replay includes deleted records that are still in a segment. Otherwise a transaction that ended among them would stay open for ever.
func (ps *producerState) reload(points *points, limit, end int64) error {
	from, err := ps.loadNewest(points, limit)
	if err != nil {
		return err
	}
	ps.expiredEnd.Store(from) // Loading a snapshot leaves the expired producers out, and a replay does not.
	if err := ps.history.replay(&ps.state, from, end); err != nil {
		return err
	}
	// A replay across a hole at 50 to 59 misses the markers there. A snapshot at 80 was taken before the damage, and knows them.
	for _, d := range slices.Backward(ps.holes.in(from, end)) {
		if behind := ps.snapshots.between(max(d.To, limit+1), end); len(behind) > 0 {
			return ps.reload(points, behind[0], end)
		}
	}
	return nil
}

// loadNewest returns the offset from which reload has to replay. It skips the snapshots below the first segment, because the markers
// of their open transactions may have been deleted since.
func (ps *producerState) loadNewest(points *points, limit int64) (int64, error) {
	ps.state.Reset()
	first := ps.log.firstBase()
	for _, at := range slices.Backward(ps.snapshots.between(first, limit)) {
		if later, ok := points.loadLocked(&ps.state, at, limit); ok {
			return later, nil
		}
		if usable, err := ps.snapshots.load(at, &ps.state, time.Now().UnixMilli(), ps.expirationMs()); usable || err != nil {
			return at, err
		}
		_ = ps.snapshots.remove(at) // It is damaged. If it stays, that is found again.
	}
	if later, ok := points.loadLocked(&ps.state, first, limit); ok {
		return later, nil
	}
	return first, nil
}

// correctForCompaction follows a reload up to the log end, and makes up for the batches that compaction has hidden from it. Say that a
// crash has left the high watermark at 100, and that the marker at 110, which fenced a producer, is compacted away. Only the snapshot at 120
// still has that producer's new epoch.
func (ps *producerState) correctForCompaction(limit, end int64) error {
	if ps.holes.gapsBelow() > ps.log.firstBase() {
		for _, at := range slices.Backward(ps.snapshots.between(limit+1, end)) {
			var later producer.State
			usable, err := ps.snapshots.load(at, &later, time.Now().UnixMilli(), ps.expirationMs())
			if err != nil {
				return err
			}
			if usable {
				ps.state.CatchUp(&later, at)
				break
			}
		}
	}
	return ps.correctOpenTxns()
}

func (ps *producerState) correctOpenTxns() error { return ps.history.correctOpenTxns(&ps.state) }

// clear and loadSnapshot are for a log that starts over.
func (ps *producerState) clear() {
	ps.state.Reset()
	ps.expiredEnd.Store(0)
}

func (ps *producerState) loadSnapshot(snapshot []byte) error {
	return ps.state.Load(snapshot, time.Now().UnixMilli(), ps.expirationMs())
}

// adopt takes the result of a replay that has reached the log end.
func (ps *producerState) adopt(replayed *producer.State) {
	ps.state.Adopt(replayed)
	ps.state.Expire(time.Now().UnixMilli(), ps.expirationMs())
}

// catchUpWith gives the copy of a log the producers that loading a snapshot has left out as expired. The caller holds the locks of both.
func (ps *producerState) catchUpWith(original *producerState) {
	ps.state.CatchUp(&original.state, original.log.end())
	ps.expiredEnd.Store(original.expiredBelow())
}
