package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// A replica whose disk has damaged the offsets 100 to 149 reads them again from another replica, whether that leads or not.
// internal/broker/repair finds the hole, and writes what this file has read. Two mistakes would be worse than the hole (replication.F12):
//
//   - Taking other records. A replica that has missed an election may hold uncommitted ones at those offsets.
//   - Giving the offsets up too early. A replica that is down may have the only copy, so silence never counts as "I lack them".

var (
	// ErrNoCopy means that every other replica has answered that it lacks the offsets.
	ErrNoCopy = errors.New("no other replica has these records")
	// ErrOtherHistory means that an in-sync replica has records at the offsets, but not provably the same.
	ErrOtherHistory = errors.New("its leader epochs differ from those of the damaged log")
)

// pieceBytes is how much a repair reads with one request. A larger batch comes whole.
const pieceBytes = 1 << 20

// Source is another replica of a partition.
type Source struct {
	Broker      int32
	Incarnation int64
	// InSync is set for a member of the ISR or ELR, and Down if the broker is known not to answer.
	InSync, Down bool
}

// Range is offsets that a replica needs again.
type Range struct {
	Key
	// To is the exclusive end.
	To int64
	// Sources are all other replicas, in the order in which they are asked.
	Sources []Source
	// EpochAt is that of the damaged log. SyncedEpoch is the leader epoch in which its replica leads or has matched its log with the
	// leader's, or -1.
	EpochAt     func(offset int64) int32
	SyncedEpoch int32
	// TierMayLack, CleanUpTo and FetchFloor are as in private.RangeRequest.
	TierMayLack           bool
	CleanUpTo, FetchFloor int64
	// CompactedUpTo is how far a source must have compacted, or 0.
	CompactedUpTo int64
	// Incomplete is set by Read when a source was asked and has not said what it has.
	Incomplete bool
	// SourceBehind is set by Read when a source has the records, but has not confirmed CompactedUpTo. SourceCompacting is set too
	// if it is on its way there.
	SourceBehind, SourceCompacting bool
}

// Piece is the beginning of a Range.
type Piece struct {
	// Next is the exclusive end of the piece. It is also set beside an error, as the first offset that a source may have.
	Next int64
	// Batches are all that the source has in the piece. They are valid until the next Read.
	Batches []byte
	// With Range.TierMayLack, Source is also set beside an error that names a broker.
	Source int32
}

// RangeReader reads the records that a repair needs from any replica that has them, leader or follower. It serves one round of repairs,
// and does not ask a broker again that has failed to answer. One goroutine uses it.
type RangeReader struct {
	peers   Peers
	timeout time.Duration
	open    map[int32]Peer
	silent  map[int32]error
}

// NewRangeReader returns a reader whose requests take at most timeout. The caller must close it.
func NewRangeReader(peers Peers, timeout time.Duration) *RangeReader {
	return &RangeReader{peers: peers, timeout: timeout, open: map[int32]Peer{}, silent: map[int32]error{}}
}

// Close closes the connections.
func (r *RangeReader) Close() {
	for _, p := range r.open {
		p.Close()
	}
}

// Read returns the piece that begins at from. The error is ErrNoCopy only if every source has said that it lacks the piece.
func (r *RangeReader) Read(ctx context.Context, want *Range, from int64) (Piece, error) {
	missing, obstacle := Piece{Next: want.To}, ErrNoCopy
	for _, s := range want.Sources {
		piece, err := r.readFrom(ctx, s, want, from)
		switch {
		case err == nil:
			return piece, nil
		case errors.Is(err, ErrNoCopy): // It may have later offsets of the range.
			missing.Next = min(missing.Next, piece.Next)
		default:
			if want.TierMayLack {
				missing.Source = s.Broker
			}
			obstacle, want.Incomplete = fmt.Errorf("broker %d may have the records, but %w", s.Broker, err), true // mutant: silence-means-lost
		}
	}
	return missing, obstacle
}

// readFrom returns ErrNoCopy if the source surely lacks the piece, and another error if it may have it.
func (r *RangeReader) readFrom(ctx context.Context, s Source, want *Range, from int64) (Piece, error) {
	a, err := r.ask(ctx, s, want, from)
	if err != nil {
		return Piece{}, err
	}
	piece := Piece{Next: a.Next, Batches: a.Batches, Source: s.Broker}
	lacks := a.ErrorCode == kerr.CorruptMessage.Code || a.ErrorCode == kerr.OffsetOutOfRange.Code
	switch {
	case a.ErrorCode != 0 && (!lacks || !a.Verified):
		return Piece{}, fmt.Errorf("it answers %w", kerr.ErrorForCode(a.ErrorCode))
	case !a.Verified: // It has taken the request for an ordinary Fetch.
		piece.Batches, piece.Next, err = gaplessPrefix(a.Batches, want, from)
		if err != nil {
			return piece, err
		}
	case a.Next <= from || a.Next > want.To:
		return Piece{}, fmt.Errorf("its response to offsets %d to %d ends at %d", from, want.To, a.Next)
	case lacks:
		return piece, ErrNoCopy
	case want.sharesHistory(&a): // This is the usual case.
	case s.InSync: // Its records are committed, so the damaged log may be the one that is wrong.
		return Piece{}, ErrOtherHistory
	case a.LastEpoch > want.EpochAt(a.Next-1): // that epoch may have begun in the hole
		return Piece{}, errors.New("it has yet to match its log with the leader's")
	default: // it has missed an election
		return Piece{Next: a.Next}, ErrNoCopy // mutant: foreign-history
	}
	if err := want.checkCompaction(&a); err != nil {
		return Piece{}, err
	}
	for b, err := range record.Split(piece.Batches) {
		if err == nil {
			err = b.VerifyCRC() // mutant: unverified-repair
		}
		if err != nil {
			return Piece{}, fmt.Errorf("they arrive damaged: %w", err)
		}
	}
	return piece, nil
}

// checkCompaction refuses the records of a source that has not compacted far enough, and notes why. The damaged log may have removed
// k=old at offset 120 and then its tombstone at 300. A source that still has offset 120 would bring k back for ever.
func (want *Range) checkCompaction(a *private.RangeResponse) error {
	if want.CompactedUpTo == 0 || a.Compacted {
		return nil
	}
	want.SourceBehind = true
	if !a.Compacting {
		return fmt.Errorf("it does not confirm that it has compacted up to offset %d, so they may include deleted keys", want.CompactedUpTo)
	}
	want.SourceCompacting = true
	return fmt.Errorf("it first compacts up to offset %d, so that no deleted key comes back", want.CompactedUpTo)
}

func (r *RangeReader) ask(ctx context.Context, s Source, want *Range, from int64) (private.RangeResponse, error) {
	if s.Down {
		return private.RangeResponse{}, errors.New("it is down")
	}
	if err := r.silent[s.Broker]; err != nil {
		return private.RangeResponse{}, err
	}
	if r.open[s.Broker] == nil {
		r.open[s.Broker] = r.peers.Peer(s.Broker)
	}
	req := private.RangeRequest{TopicID: want.Topic, Partition: want.Partition, From: from, To: want.To, MaxBytes: pieceBytes,
		Incarnation: s.Incarnation, TierMayLack: want.TierMayLack, CleanUpTo: want.CleanUpTo, FetchFloor: want.FetchFloor,
		CompactedUpTo: want.CompactedUpTo}
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	resp, err := r.open[s.Broker].Do(ctx, req.Fetch())
	if err != nil {
		r.silent[s.Broker] = fmt.Errorf("it does not answer: %w", err)
		return private.RangeResponse{}, r.silent[s.Broker]
	}
	return private.RangeResponseOf(resp)
}

// sharesHistory reports whether the source's records are those that the damaged log had (replication.F12). A replica that missed an election may
// hold others at the same offsets. Either test suffices: compaction can hide the start of an epoch from one replica, and without a leader
// no replica is synced.
func (want *Range) sharesHistory(a *private.RangeResponse) bool {
	if matchedSameLeader := a.SyncedEpoch >= 0 && a.SyncedEpoch == want.SyncedEpoch; matchedSameLeader {
		return true
	}
	// One leader writes each offset of its epoch once, so logs with the same epoch at an offset agree up to there.
	return a.LastEpoch >= 0 && a.LastEpoch == want.EpochAt(a.Next-1)
}

// gaplessPrefix returns the batches that can be trusted although their source has not verified them: an older release, or Apache Kafka.
// A gap there could be damage as well as compaction.
func gaplessPrefix(batches []byte, want *Range, from int64) (prefix []byte, next int64, err error) {
	size, next := 0, from
	for b, err := range record.Split(batches) {
		if err != nil || b.VerifyCRC() != nil || b.BaseOffset() != next || b.NextOffset() > want.To || hasGap(b, next) ||
			b.LeaderEpoch() != want.EpochAt(next) {
			break
		}
		size, next = size+len(b), b.NextOffset()
	}
	if size == 0 {
		return nil, 0, errors.New("it runs an older release or Apache Kafka, and its response has no records that can be verified")
	}
	return slices.Clip(batches[:size]), next, nil
}
