package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

// The batches of a compacted log do not show where in a gap a leader epoch has begun. A replica that counted the gap to the earlier
// epoch would, as a leader, let a follower keep uncommitted records there. So it asks its own leader first (replication.F15).

var errEpochsUnknown = errors.New("a leader epoch may have begun in a gap")

// epochEndVersion is the version of OffsetForLeaderEpoch that all supported leaders have.
const epochEndVersion = 4

// leaderEpochs are the leader's epochs after the follower's last one. They do not change during an assignment.
type leaderEpochs struct {
	known   bool
	entries []epoch.Entry
}

// lacksEpochs reports whether the epoch changes across a gap in a response, and the leader has not been asked yet.
func (p *followed) lacksEpochs(a *kmsg.FetchResponseTopicPartition) bool {
	if p.epochs.known || max(a.HighWatermark, p.checks.gapsBelow) <= p.offset { // Only committed offsets are compacted.
		return false
	}
	for rest, next, last := a.RecordBatches, p.offset, max(p.lastEpoch, 0); ; {
		h, err := record.ParseHeader(rest)
		if err != nil || h.Size() > int64(len(rest)) {
			return false
		}
		if h.BaseOffset > next && h.LeaderEpoch > last {
			_, owned := p.Replica.(LogOwner) // The Peers of another program need not know the request.
			return owned
		}
		rest, next, last = rest[h.Size():], h.LastOffset()+1, h.LeaderEpoch
	}
}

// learnEpochsLater takes a request for each epoch, so the other partitions do not wait for it.
func (f *fetcher) learnEpochsLater(p *followed) {
	at := p.position
	f.detach(p, f.restarts, func(ctx context.Context, own *followed) (err error) {
		own.position = at
		p.epochs, err = f.askForEpochs(ctx, own) // The fetcher reads that only after the job.
		return err
	})
}

// askForEpochs goes backwards, because an epoch begins where the one before it ends.
func (f *fetcher) askForEpochs(ctx context.Context, p *followed) (leaderEpochs, error) {
	leader := f.m.o.Peers.Peer(p.Leader)
	defer leader.Close()
	var entries []epoch.Entry
	for e := p.LeaderEpoch; e > max(p.lastEpoch, 0); {
		before, start, err := f.askForEpochEnd(ctx, leader, p, e-1)
		if err != nil {
			return leaderEpochs{}, fmt.Errorf("ask where leader epoch %d begins: %w", e, err)
		}
		// All epochs before the leader's first one end where that begins.
		if start < 0 || before >= e || len(entries) > 0 && start >= entries[len(entries)-1].Start {
			break
		}
		entries, e = append(entries, epoch.Entry{Epoch: e, Start: start}), before
	}
	slices.Reverse(entries)
	return leaderEpochs{known: true, entries: entries}, nil
}

func (f *fetcher) askForEpochEnd(ctx context.Context, leader Peer, p *followed, e int32) (found int32, end int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, f.m.o.Config().SocketTimeout)
	defer cancel()
	resp, err := leader.Do(ctx, &kmsg.OffsetForLeaderEpochRequest{
		Version: epochEndVersion, ReplicaID: f.m.o.NodeID,
		Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: p.Name.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: p.Partition, CurrentLeaderEpoch: p.LeaderEpoch, LeaderEpoch: e},
		}}},
	})
	if err != nil {
		return 0, 0, err
	}
	r, ok := resp.(*kmsg.OffsetForLeaderEpochResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return 0, 0, errors.New("the answer is not about the partition")
	}
	a := &r.Topics[0].Partitions[0]
	return a.LeaderEpoch, a.EndOffset, kerr.ErrorForCode(a.ErrorCode)
}
