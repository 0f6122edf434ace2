package broker

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/replica"
)

// DeleteRecords moves the log starts of partitions and waits for their low watermarks, the lowest log starts among the live replicas.
// Success means that the new start is durable on each of those: a follower reports its start only after saving it. A broker that is down
// drops the records when it follows again.
func (b *Broker) DeleteRecords(ctx context.Context, timeout time.Duration, ps []DeleteRecordsPartition) []DeletedRecords {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var answered commitWaits
	for _, p := range ps {
		answered.add(b, p.Topic, p.Partition)
	}
	answered.await(ctx, &b.loops)
	out, deletions := make([]DeletedRecords, len(ps)), make([]*replica.Deletion, len(ps))
	for i, p := range ps {
		r, err := b.lookup(TopicRef{Name: p.Topic}, p.Partition)
		if err == nil {
			deletions[i], err = r.BeginDeletion(p.Offset)
		}
		out[i] = DeletedRecords{Err: err, LowWatermark: model.NoOffset}
	}
	for i, d := range deletions { // The first sync in a directory covers the others.
		if d != nil {
			out[i].LowWatermark, out[i].Err = d.Finish(ctx, &b.loops)
		}
	}
	return out
}
