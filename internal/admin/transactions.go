package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
)

// Transaction is the state of a transactional id at its coordinator.
type Transaction struct {
	ID            string `json:"transactionalId"`
	State         string `json:"state"`
	Coordinator   int32  `json:"coordinator"`
	ProducerID    int64  `json:"producerId"`
	ProducerEpoch int16  `json:"producerEpoch"`
	TimeoutMillis int32  `json:"timeoutMs"`
	Started       Time   `json:"started,omitzero"`
	// Partitions are those that still wait for the transaction's marker, by topic.
	Partitions map[string][]int32 `json:"partitions"`
	// Blocks lists the groups that wait for the transaction if they use read_committed. FindBlockedGroups sets it.
	Blocks []string `json:"blocks,omitempty"`
}

// Transactions describes transactional ids, or all if none is named. It returns those that it found, and an error that names
// the others.
func (c *Client) Transactions(ctx context.Context, ids ...string) ([]Transaction, error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	named := len(ids) > 0
	if !named {
		c.warnLeaderlessTopic(ctx, "transactions", model.TransactionStateTopic)
		listed, err := c.Kadm.ListTransactions(ctx, nil, nil)
		if err := c.tolerateShards("transactions", err); err != nil || len(listed) == 0 {
			return []Transaction{}, err
		}
		ids = listed.TransactionalIDs()
	}
	described, err := retryCoordinatorLookup(ctx, c.Kadm.DescribeTransactions, ids...)
	out, errs := []Transaction{}, []error{err}
	for _, t := range described.Sorted() {
		switch {
		case t.Err == nil:
			out = append(out, Transaction{
				t.TxnID, t.State, t.Coordinator, t.ProducerID, t.ProducerEpoch, t.TimeoutMillis, TimeOf(t.StartTimestamp),
				partitionLists(t.Topics), nil,
			})
		case !errors.Is(t.Err, kerr.TransactionalIDNotFound):
			errs = append(errs, Refused("transactional id "+t.TxnID, t.Err, ""))
		case named:
			errs = append(errs, fmt.Errorf("transactional id %s does not exist (%w); kbroker transaction list shows what there is",
				printable.Escape(t.TxnID), Code(kerr.TransactionalIDNotFound)))
		}
	}
	return out, errors.Join(errs...)
}

// ListTransactions returns the state, coordinator and producer id of each transactional id. It fails if one coordinator
// does. A negative minMillis selects transactions of any duration, and a nil pattern all ids.
func (c *Client) ListTransactions(ctx context.Context, minMillis int64, pattern *string) (map[string]Transaction, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.DurationFilterMillis, req.TransactionalIDPattern = minMillis, pattern
	found := map[string]Transaction{}
	for _, shard := range c.Kgo.RequestSharded(ctx, req) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.ListTransactionsResponse)
		if err := RefusedCode("transactions", resp.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, t := range resp.TransactionStates {
			found[t.TransactionalID] = Transaction{
				ID: t.TransactionalID, State: t.TransactionState, Coordinator: shard.Meta.NodeID, ProducerID: t.ProducerID,
			}
		}
	}
	return found, nil
}

// Producer is the state that a partition keeps of one producer.
type Producer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

// Producers returns the producers that one replica of a partition knows, or the leader if replica is nil.
func (c *Client) Producers(ctx context.Context, tp model.TopicPartition, replica kmsg.Requestor) ([]Producer, error) {
	topics := []kmsg.DescribeProducersRequestTopic{{Topic: tp.Topic, Partitions: []int32{tp.Partition}}}
	resp, err := (&kmsg.DescribeProducersRequest{Topics: topics}).RequestWith(ctx, cmp.Or(replica, c.Target()))
	if err != nil {
		return nil, err
	}
	var producers []Producer
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := RefusedCode("partition "+tp.String(), p.ErrorCode, p.ErrorMessage); err != nil {
				return nil, err
			}
			producers = append(producers, p.ActiveProducers...)
		}
	}
	return producers, nil
}

// OpenTransaction is a transaction as one partition sees it. Readers of committed records wait at its start offset.
type OpenTransaction struct {
	Topic            string `json:"topic"`
	Partition        int32  `json:"partition"`
	StartOffset      int64  `json:"startOffset"`
	ProducerID       int64  `json:"producerId"`
	ProducerEpoch    int16  `json:"producerEpoch"`
	CoordinatorEpoch int32  `json:"coordinatorEpoch"`
	LastWrite        Time   `json:"lastWrite,omitzero"`
}

// openTransactions returns the open transactions whose last record is at least minAge old. An empty set means all partitions.
func (c *Client) openTransactions(ctx context.Context, in kadm.TopicsSet, minAge time.Duration) ([]OpenTransaction, error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	described, err := c.Kadm.DescribeProducers(ctx, in)
	if err := c.tolerateShards("open transactions", err); err != nil {
		return nil, err
	}
	open, missing := []OpenTransaction{}, PartitionErrors{}
	for _, partition := range described.SortedPartitions() {
		missing.Add(partition.Topic, partition.Partition, partition.Err)
		for _, p := range partition.ActiveProducers.Sorted() {
			// Producers set the timestamps, so one in the future says nothing about the age.
			if age := time.Since(time.UnixMilli(p.LastTimestamp)); p.CurrentTxnStartOffset >= 0 && (age >= minAge || age < 0) {
				open = append(open, OpenTransaction{
					p.Topic, p.Partition, p.CurrentTxnStartOffset, p.ProducerID, p.ProducerEpoch, p.CoordinatorEpoch, TimeOf(p.LastTimestamp),
				})
			}
		}
	}
	c.WarnMissing("open transactions", missing)
	return open, nil
}

// errOwnerUnknown means that a coordinator which might own a transaction did not answer.
var errOwnerUnknown = errors.New("not every transaction coordinator answers")

// owners returns the transactional id that will end each open transaction, or "" if there is none.
func (c *Client) owners(ctx context.Context, open []OpenTransaction) ([]string, error) {
	var incomplete error
	strict := *c
	strict.Warn = func(gap string) { incomplete = fmt.Errorf("%w: %s", errOwnerUnknown, gap) }
	known, err := strict.Transactions(ctx)
	if err != nil {
		return nil, err
	}
	byProducer := map[int64]Transaction{}
	for _, t := range known {
		byProducer[t.ProducerID] = t
	}
	ids := make([]string, len(open))
	for i, o := range open {
		t, ok := byProducer[o.ProducerID]
		if !ok && incomplete != nil {
			return nil, incomplete
		}
		if slices.Contains(t.Partitions[o.Topic], o.Partition) {
			ids[i] = t.ID
		}
	}
	return ids, nil
}

// HangingTransactions finds transactions that are open in a partition although no coordinator will end them (KIP-664). It
// looks at those that have been idle for minAge, in the given topics or in all. The user must be allowed to describe every
// transactional id, because a hidden one looks like a missing one.
func (c *Client) HangingTransactions(ctx context.Context, minAge time.Duration, topics ...string) ([]OpenTransaction, error) {
	found, err := MustExist(ctx, c.Kadm, topics...)
	if err != nil || len(found) == 0 {
		return []OpenTransaction{}, err
	}
	var in kadm.TopicsSet
	for _, t := range found {
		in.Add(t.Topic, t.Partitions.Numbers()...)
	}
	open, err := c.openTransactions(ctx, in, minAge)
	if err != nil || len(open) == 0 {
		return open, err
	}
	ids, err := c.owners(ctx, open)
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether the open transactions hang: %w", err)
	}
	orphans := map[OpenTransaction]bool{}
	for i, o := range open {
		orphans[o] = ids[i] == ""
	}
	// A transaction that ended between the two questions has no owner either.
	open, err = New(c.Kgo).openTransactions(ctx, in, minAge)
	return slices.DeleteFunc(open, func(o OpenTransaction) bool { return !orphans[o] }), err
}

// AbortTransaction writes an abort marker for the hanging transaction that begins at an offset. It refuses one that a
// coordinator owns, because that one could still commit in its other partitions.
func (c *Client) AbortTransaction(ctx context.Context, tp model.TopicPartition, startOffset int64) (*OpenTransaction, error) {
	in := kadm.TopicsSet{tp.Topic: {tp.Partition: {}}}
	find := func() (*OpenTransaction, error) {
		open, err := c.openTransactions(ctx, in, 0)
		if i := slices.IndexFunc(open, func(o OpenTransaction) bool { return o.StartOffset == startOffset }); i >= 0 {
			return &open[i], nil
		}
		return nil, cmp.Or(err, fmt.Errorf("no open transaction begins at offset %d of %s; kbroker transaction hanging shows them", startOffset, tp))
	}
	t, err := find()
	if err != nil {
		return nil, err
	}
	switch ids, err := c.owners(ctx, []OpenTransaction{*t}); {
	case err != nil:
		return nil, err
	case ids[0] != "":
		return nil, fmt.Errorf("the transaction at offset %d of %s does not hang; "+
			"kbroker transaction abort %s aborts it in all its partitions, and discards records that its producer may still commit",
			startOffset, tp, printable.Escape(ids[0]))
	}
	if t, err = find(); err != nil { // the marker would otherwise hit the producer's next transaction
		return nil, err
	}
	return t, c.WriteAbortMarker(ctx, t)
}

// WriteAbortMarker ends the transaction of a producer in one partition, without any check. StartOffset does not count.
func (c *Client) WriteAbortMarker(ctx context.Context, t *OpenTransaction) error {
	written, err := c.Kadm.WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, CoordinatorEpoch: max(0, t.CoordinatorEpoch),
		Topics: kadm.TopicsSet{t.Topic: {t.Partition: {}}},
	})
	written.EachPartition(func(p kadm.TxnMarkersPartitionResponse) {
		err = cmp.Or(err, Refused("partition "+PartitionName(t.Topic, t.Partition), p.Err, ""))
	})
	return err
}

// FenceProducer aborts the ongoing transaction of a transactional id by raising its epoch. The producer that used the id gets
// a fatal error.
func (c *Client) FenceProducer(ctx context.Context, t *Transaction) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &t.ID, t.TimeoutMillis
	for {
		resp, err := req.RequestWith(ctx, c.Kgo)
		if err != nil {
			return err
		}
		if resp.ErrorCode != kerr.ConcurrentTransactions.Code { // that is the answer until the markers are written
			return RefusedCode("transactional id "+t.ID, resp.ErrorCode, nil)
		}
		if err := Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// Sleep pauses between two polls. It returns the context's error if that ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// BeginTransaction begins a transaction of a producing client. It waits for the coordinator, whose topic a new cluster creates
// at the first request.
func BeginTransaction(ctx context.Context, cl *kgo.Client) error {
	for {
		_, _, err := cl.ProducerID(ctx)
		if err == nil {
			return cl.BeginTransaction()
		}
		if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable || Sleep(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
