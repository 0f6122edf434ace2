package replication

import (
	"context"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

// A follower learns the leader epochs from the batches that it copies. In a compacted log, those do not show where an epoch has begun:
//
//	the leader's log   epoch 1: ... 99   (100 to 149 are compacted away)   epoch 2: 150 ...     epoch 2 really began at 120
//
// A replica that counted the whole gap to epoch 1 would, as a leader, let a follower with epoch 1 up to 140 keep its offsets 120 to 139, which
// were never committed. So it asks its own leader where the epochs begin before it appends such a response (replication.F15).

// leaderEpochs are the leader's epochs after the follower's last one. They do not change during an assignment.
type leaderEpochs struct {
	known   bool
	entries []epoch.Entry
}

// lacksEpochs reports whether the epoch changes across a gap in an answer, and the leader has not been asked yet.
func (p *followed) lacksEpochs(a *answer) bool {
	if p.epochs.known || max(a.HighWatermark, p.checks.gapsBelow) <= p.offset { // Only committed offsets are compacted.
		return false
	}
	next, last := p.offset, max(p.lastEpoch, 0)
	for b, cut := range record.Split(a.RecordBatches) {
		if cut != nil { // The append stops here too.
			break
		}
		if b.BaseOffset() > next && b.LeaderEpoch() > last {
			return true
		}
		next, last = b.NextOffset(), b.LeaderEpoch()
	}
	return false
}

// learnEpochsLater takes a request for each epoch, so the other partitions do not wait for it. The records are fetched again afterwards.
func (f *fetcher) learnEpochsLater(p *followed) {
	at := p.position
	f.detach(p, f.jobs, func(ctx context.Context, own *followed) outcome {
		own.position = at
		epochs, err := f.m.askForEpochs(ctx, own)
		p.epochs = epochs // The fetcher reads that only after the job.
		return failure(err)
	})
}

// askForEpochs goes backwards from the present epoch, because Kafka's request tells only where an epoch ends, which is where the next begins.
func (f *Fetchers) askForEpochs(ctx context.Context, p *followed) (leaderEpochs, error) {
	leader := f.o.Peers.Peer(p.Leader)
	defer leader.Close()
	var entries []epoch.Entry
	for e := p.LeaderEpoch; e > max(p.lastEpoch, 0); {
		before, start, err := f.askForEpochEnd(ctx, leader, p, e-1)
		if err != nil {
			return leaderEpochs{}, fmt.Errorf("ask where leader epoch %d begins: %w", e, err)
		}
		// All epochs before the leader's first one end where that begins.
		pastFirst := len(entries) > 0 && start >= entries[len(entries)-1].Start
		if start < 0 || before >= e || pastFirst {
			break
		}
		entries = append(entries, epoch.Entry{Epoch: e, Start: start})
		e = before
	}
	slices.Reverse(entries)
	return leaderEpochs{known: true, entries: entries}, nil
}
