package replication

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// A replica that has copied a compacted log takes the gap at the start of a leader epoch for a part of the epoch before. As a leader,
// it then sees no divergence in a former leader's uncommitted records at those offsets. So a follower that has fallen behind searches for
// the leader's last batch below its own log end, and truncates what it does not know to be committed after that (replication.F15).
// If those records were committed after all, the leader has their successors.

var errTailInDoubt = errors.New("the leader may have a gap where this log ends")

// tailSearch looks for the offset from which the leader has no batch up to the end of the follower's log.
type tailSearch struct {
	// The offset lies from low up to high. The job narrows that down, and the fetcher waits for it.
	low, high int64
	logEnd    int64
}

// checkTail reports whether a response shows that the log is a prefix of the leader's. Otherwise it takes the next step towards that.
func (f *fetcher) checkTail(p *followed, l *partition.Partition, a *kmsg.FetchResponseTopicPartition) (agrees bool, err error) {
	// Only committed offsets are compacted. A replica that lacks some cannot be elected, so nothing counts on its last records.
	end, gapsBelow := p.offset, p.gapLimit(l, a.HighWatermark)
	if p.agreement != unmatched || gapsBelow <= end {
		return true, nil
	}
	common := max(f.owner(p).CommonBelow(), l.LocalStart())
	first, err := record.ParseHeader(a.RecordBatches)
	switch laterEpoch := err == nil && first.LeaderEpoch > p.lastEpoch; {
	case common >= end:
	case len(a.RecordBatches) == 0: // The response is full or throttled.
		return false, nil
	case !laterEpoch:
	case p.tail == nil || p.tail.logEnd != end:
		p.tail = &tailSearch{low: common, high: end, logEnd: end}
		return false, errTailInDoubt
	case p.tail.low < p.tail.high:
		return false, errTailInDoubt
	case p.tail.high < end:
		return false, f.truncateToLeader(p, l, p.tail.high)
	}
	return true, nil
}

// searchTail begins with the last offset, which the leader usually has.
func (f *fetcher) searchTail(ctx context.Context, p *followed, s *tailSearch) error {
	if !p.readPosition() {
		return errNotFollowing
	}
	alone := &fetcher{m: f.m, log: f.log, peer: f.m.o.Peers.Peer(p.Leader)} // f and its session go on meanwhile
	defer alone.peer.Close()
	for pause := time.Duration(0); s.low < s.high && f.m.loops.Sleep(ctx, pause, nil); {
		at := s.low + (s.high-s.low)/2
		if s.high == s.logEnd {
			at = s.logEnd - 1
		}
		a, err := alone.fetchAlone(ctx, alone.requestAt(p, at, model.NoEpoch, 1))
		if err == nil {
			err = kerr.ErrorForCode(a.ErrorCode)
		}
		if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.OffsetMovedToTieredStorage) {
			s.low = at + 1 // These offsets are deleted, or are compared with the tier.
			continue
		}
		if err != nil {
			return err
		}
		switch first, err := record.ParseHeader(a.RecordBatches); {
		case len(a.RecordBatches) == 0: // The leader throttles.
			pause = f.nextBackoff(pause)
		case err != nil:
			return err
		case first.BaseOffset < s.logEnd:
			pause, s.low = 0, min(max(at, first.LastOffset())+1, s.high)
		default:
			pause, s.high = 0, at
		}
	}
	return ctx.Err()
}
