package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	lagNotesTimeout = 3 * time.Second
	// idleTransaction is the silence after which a transaction is worth a note even if the group has not reached it yet.
	idleTransaction = time.Minute
)

// ExplainLag returns a sentence for each thing that a group's lag does not show: records that were deleted before the group read them,
// commits beyond the end, and the open transactions at which it has to wait.
func ExplainLag(ctx context.Context, c *Client, g *Group) []string {
	ctx, cancel := context.WithTimeout(ctx, lagNotesTimeout)
	defer cancel()
	return slices.Concat(deletedUnread(g), beyondTheEnd(g), blockingTransactions(ctx, c, g))
}

// deletedUnread gives an upper bound, because some of the offsets may have been markers or gaps.
func deletedUnread(g *Group) []string {
	var partitions []string
	var offsets int64
	for _, p := range g.Partitions {
		if p.Committed >= 0 && p.Committed < p.Start {
			partitions = append(partitions, PartitionName(p.Topic, p.Partition))
			offsets += p.Start - p.Committed
		}
	}
	if offsets == 0 {
		return nil
	}
	return []string{fmt.Sprintf("records of %s were deleted before the group read them (up to %d); the lag does not count them",
		AbridgePartitions(partitions), offsets)}
}

func beyondTheEnd(g *Group) []string {
	var partitions []string
	for _, p := range g.Partitions {
		if p.End >= 0 && p.Committed > p.End {
			partitions = append(partitions, PartitionName(p.Topic, p.Partition))
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the group has committed beyond the end of %s, so it will skip records or start over; "+
		"kbroker group reset moves its offsets", AbridgePartitions(partitions))}
}

func blockingTransactions(ctx context.Context, c *Client, g *Group) (notes []string) {
	stops := stopsAhead(ctx, c, g)
	if len(stops) == 0 {
		return nil
	}
	var readable kadm.TopicsSet
	for tp := range stops {
		if c.Rights.OnTopic(ctx, kadm.OpRead, tp.Topic) {
			readable.Add(tp.Topic, tp.Partition)
		}
	}
	var open []OpenTransaction
	if len(readable) > 0 {
		open, _ = New(c.Kgo).openTransactions(ctx, readable, 0) // The notes then say that the owner is unknown.
	}
	open = slices.DeleteFunc(open, func(t OpenTransaction) bool {
		stop := stops[model.TopicPartition{Topic: t.Topic, Partition: t.Partition}]
		return t.StartOffset != stop.offset || (!stop.reached && time.Since(t.LastWrite.Time) < idleTransaction)
	})
	owners := describeOwners(ctx, c, open)
	places := map[string][]string{}
	for tp, stop := range stops {
		owner, known := owners[tp]
		if !known {
			owner = "a producer that could not be looked up"
		}
		if known || stop.reached {
			places[owner] = append(places[owner], fmt.Sprintf("%s@%d", tp, stop.offset))
		}
	}
	for _, owner := range lists.SortedKeys(places) {
		notes = append(notes, fmt.Sprintf("with read_committed, the group cannot pass %s: there is an open transaction of %s",
			Abridge(lists.Sorted(places[owner])), owner))
	}
	return notes
}

// transactionStop is the first offset of a partition's oldest open transaction.
type transactionStop struct {
	offset  int64
	reached bool
}

// hasReached reports whether the group stands right before an offset. Most clients commit the offset after their last record, where the
// marker of the previous transaction may lie.
func (o *GroupOffset) hasReached(offset int64) bool {
	position := max(o.Committed, o.Start, 0)
	return position <= offset && offset <= position+1
}

// stopsAhead leaves out the transactions that the group has passed, because it then reads uncommitted records.
func stopsAhead(ctx context.Context, c *Client, g *Group) map[model.TopicPartition]transactionStop {
	var behind kadm.TopicsSet
	for _, p := range g.Partitions {
		if max(p.Committed, p.Start) < p.End {
			behind.Add(p.Topic, p.Partition)
		}
	}
	if len(behind) == 0 {
		return nil
	}
	stable, _ := c.Kadm.ListCommittedOffsets(ctx, behind.Topics()...) // DescribeGroups has warned of the leaders that do not answer.
	stops := map[model.TopicPartition]transactionStop{}
	for _, p := range g.Partitions {
		position := max(p.Committed, p.Start, 0)
		if at := OffsetOf(stable, p.Topic, p.Partition); position <= at && at < p.End {
			stops[model.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = transactionStop{offset: at, reached: p.hasReached(at)}
		}
	}
	return stops
}

// describeOwners takes at most one transaction for each partition.
func describeOwners(ctx context.Context, c *Client, open []OpenTransaction) map[model.TopicPartition]string {
	if len(open) == 0 {
		return nil
	}
	names := map[int64]string{}
	for _, t := range open {
		names[t.ProducerID] = fmt.Sprintf("producer %d, whose transactional id was not found; "+
			"either you lack the permission DESCRIBE on that id, or see kbroker transaction hanging", t.ProducerID)
	}
	listed, _ := c.Kadm.ListTransactions(ctx, lists.SortedKeys(names), nil) // The text above covers a coordinator that is silent.
	for _, t := range listed {
		names[t.ProducerID] = fmt.Sprintf("transactional id %q", t.TxnID)
	}
	owners := map[model.TopicPartition]string{}
	for _, t := range open {
		owners[model.TopicPartition{Topic: t.Topic, Partition: t.Partition}] = names[t.ProducerID]
	}
	return owners
}

// blockingAfter keeps the short transactions of a running application out of FindBlockedGroups.
const blockingAfter = 5 * time.Second

// FindBlockedGroups sets Blocks in the transactions at whose first record a group stands.
func FindBlockedGroups(ctx context.Context, c *Client, transactions []Transaction) error {
	var in kadm.TopicsSet
	byProducer := map[int64]*Transaction{}
	for i, t := range transactions {
		if t.State != "Ongoing" || time.Since(t.Started.Time) < blockingAfter {
			continue
		}
		byProducer[t.ProducerID] = &transactions[i]
		for topic, partitions := range t.Partitions {
			if c.Rights.OnTopic(ctx, kadm.OpRead, topic) {
				in.Add(topic, partitions...)
			}
		}
	}
	if len(in) == 0 {
		return nil
	}
	open, err := c.openTransactions(ctx, in, 0)
	if err != nil {
		return err
	}
	openIn := map[model.TopicPartition][]OpenTransaction{}
	for _, o := range open {
		tp := model.TopicPartition{Topic: o.Topic, Partition: o.Partition}
		openIn[tp] = append(openIn[tp], o)
	}
	listed, err := c.Groups(ctx, nil, nil)
	if err != nil {
		return err
	}
	groups, err := c.GroupPositions(ctx, c.Rights.DescribableGroups(ctx, listed))
	for _, g := range groups {
		for _, p := range g.Partitions {
			for _, o := range openIn[p.key()] {
				if t := byProducer[o.ProducerID]; t != nil && p.hasReached(o.StartOffset) && !slices.Contains(t.Blocks, g.Group) {
					t.Blocks = append(t.Blocks, g.Group)
				}
			}
		}
	}
	return err
}
