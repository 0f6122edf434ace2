package admin

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// RecordCount is the number of records that a read_committed consumer would get, including tombstones and superseded values.
// Count is an upper bound unless Exact is set.
type RecordCount struct {
	Count int64 `json:"count"`
	Exact bool  `json:"exact"`
}

// Plus adds two counts. Nil is an unknown one.
func (n *RecordCount) Plus(other *RecordCount) *RecordCount {
	if n == nil || other == nil {
		return nil
	}
	return &RecordCount{n.Count + other.Count, n.Exact && other.Exact}
}

// CountEffort says how much the brokers may read to make counts exact.
type CountEffort struct {
	Time time.Duration
	// Thorough includes large logs.
	Thorough bool
}

// CountRecords sets Records in the partitions that have an end offset, unless their leader cannot count. partitions is by topic ID.
func (c *Client) CountRecords(ctx context.Context, leaders *LookupBrokers, partitions map[string][]*Partition, effort CountEffort) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	led, targets := map[int32][]model.PartitionID{}, map[model.PartitionID]*Partition{}
	for topic, list := range partitions {
		topicID, err := model.ParseUUID(topic)
		for _, p := range list {
			if id := (model.PartitionID{Topic: topicID, Partition: p.Partition}); err == nil && p.End >= 0 {
				led[p.Leader], targets[id] = append(led[p.Leader], id), p
			}
		}
	}
	if len(led) == 0 {
		return
	}
	brokers, err := c.Kadm.ListBrokers(ctx)
	if err != nil {
		Lackf(c, "the numbers of records are missing: %v", err)
	}
	errs := make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() { errs[i] = leaders.count(ctx, b, led[b.NodeID], effort, targets) })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil && !errors.Is(err, peer.ErrUnsupported) {
			Lackf(c, "some numbers of records are missing: %v", NoAnswer(brokers[i], err))
		}
	}
}

func (l *LookupBrokers) count(
	ctx context.Context, b kadm.BrokerDetail, ids []model.PartitionID, effort CountEffort, into map[model.PartitionID]*Partition,
) error {
	wait := min(int32(effort.Time.Milliseconds()), TimeoutMillis(ctx)/2) / int32(1+len(ids)/private.MaxCountPartitions)
	for part := range slices.Chunk(ids, private.MaxCountPartitions) {
		resp, err := l.Ask(ctx, b, &private.CountRecordsRequest{MaxWaitMillis: wait, Thorough: effort.Thorough, Partitions: part})
		if err != nil {
			return err
		}
		for i, n := range resp.(*private.CountRecordsResponse).Counts {
			if n.ErrorCode == 0 && i < len(part) {
				into[part[i]].Records = &RecordCount{n.Records, n.Exact}
			}
		}
	}
	return nil
}
