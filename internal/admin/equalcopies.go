package admin

import (
	"context"
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
)

// UnequalCopies is the error for a partition whose copies are different, or cannot be compared now.
type UnequalCopies struct {
	Topic     string
	Partition int32
	Equality  erasedapi.Equality
}

func (u *UnequalCopies) Error() string {
	return "partition " + PartitionName(u.Topic, u.Partition) + ": " + u.Equality.String()
}

// CompareCopies waits until the leaders have compared the copies of the partitions, wherever one of them may have been compacted.
// It fails with an *UnequalCopies unless they are equal. It skips a partition whose leader runs Apache Kafka.
func (e *Eraser) CompareCopies(ctx context.Context, q erasedapi.Comparison) error {
	q.From = maps.Clone(q.From)
	for len(q.From) > 0 {
		first := lists.SortedKeys(q.From)[0]
		var answers map[int32]erasedapi.Equality
		err := e.atLeader(ctx, q.Name, first, func(ctx context.Context, b kadm.BrokerDetail) (err error) {
			answers, err = AskOperation(ctx, e.brokers, b, erasedapi.Compare, q)
			if errors.Is(err, ErrNoRecordErasure) {
				return &Refusal{Err: err}
			}
			if _, leads := answers[first]; err == nil && !leads {
				return &Refusal{Err: kerr.NotLeaderForPartition}
			}
			return err
		})
		if errors.Is(err, ErrNoRecordErasure) {
			delete(q.From, first)
		} else if err != nil {
			return err
		}
		for _, partition := range lists.SortedKeys(answers) {
			switch answers[partition].Outcome {
			case erasedapi.Equal:
				delete(q.From, partition)
			case erasedapi.Unfinished:
			default:
				return &UnequalCopies{q.Name, partition, answers[partition]}
			}
		}
		if answers[first].Outcome == erasedapi.Unfinished && !loop.Sleep(ctx, leaderPause, nil) {
			return &UnequalCopies{q.Name, first, answers[first]}
		}
	}
	return nil
}
