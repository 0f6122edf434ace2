package keys

import (
	"context"
	"errors"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
)

// A search reads only the leaders. In a topic that was once compacted, another copy may have records that the leader has lost, so
// the search counts only if the brokers find the copies equal. They read nothing in a topic that was never compacted.

// searchedParts returns the question about the offsets that a search for records has covered.
func searchedParts(topic string, partitions []*PartitionErasure) erasedapi.Comparison {
	q := erasedapi.Comparison{Topic: erasedapi.Topic{Name: topic}, From: map[int32]int64{}}
	for _, p := range partitions {
		q.From[p.Partition] = p.Searched.From
	}
	return q
}

// compareSearched follows the search for an erasure. Copies that are not shown to be equal give a *RefusedError.
func (r *RecordRequest) compareSearched(ctx context.Context, q erasedapi.Comparison) error {
	err := r.Eraser.CompareCopies(ctx, q)
	if errors.As(err, new(*admin.UnequalCopies)) {
		return &RefusedError{err}
	}
	return err
}

// confirmIfEqual compares again, because a replica that was away during the search may be the only one that was compacted. A
// difference becomes the topic's Problem: once it is mended, only a new search tells what the copies have.
func (r *RecordRequest) confirmIfEqual(ctx context.Context, e *TopicErasure, receipt *copies.RecordReceipt) (compaction.Erasure, error) {
	q := searchedParts(e.Topic, e.Partitions)
	q.EveryReplica = true
	limited, cancel := admin.HalfOfDeadline(ctx)
	defer cancel()
	uncompared := r.Eraser.CompareCopies(limited, q)
	if uncompared == nil {
		return r.confirm(ctx, e, copies.RecordQuery{Receipt: receipt})
	}
	if unequal, ok := errors.AsType[*admin.UnequalCopies](uncompared); ok && unequal.Equality.Outcome == erasedapi.Different {
		e.Problem = unequal.Error()
		return compaction.Erasure{}, nil
	}
	// The brokers name an absent replica more exactly. They are asked without the receipt, which they would write to the audit log.
	state, err := r.confirm(ctx, e, copies.RecordQuery{})
	if state.Done {
		state.Done = false
		state.Obstacles = []compaction.ErasureObstacle{{Kind: copies.KindReplica, Broker: copies.None, Partition: copies.None,
			What: "the copies are not compared yet: " + uncompared.Error(), Remedy: "if that lasts, see kbroker health"}}
	}
	return state, err
}

// compareTopic follows a search of a whole topic.
func (r *Request) compareTopic(ctx context.Context, topic string) error {
	details, err := admin.MustExist(ctx, r.Client.Kadm, topic)
	if err != nil {
		return err
	}
	q := erasedapi.Comparison{Topic: erasedapi.Topic{Name: topic}, From: map[int32]int64{}}
	for _, d := range details {
		for partition := range d.Partitions {
			q.From[partition] = 0
		}
	}
	eraser := admin.NewEraser(r.Client.Kgo)
	defer eraser.Close()
	return eraser.CompareCopies(ctx, q)
}
