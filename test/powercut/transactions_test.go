package powercut

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// transactor writes transactions over three partitions. Each also commits its own number as a group's offset. That offset tells what
// became of an unanswered commit, and the records have to agree with it.
type transactor struct {
	topic    *topic
	position position
	// oldProtocol adds partitions with requests of their own, and keeps the epoch between transactions.
	oldProtocol bool
	// offsetOnly leaves the records out.
	offsetOnly bool
	// input makes each transaction copy the record before its offset, instead of writing new ones.
	input []*kgo.Record

	// These describe the latest transaction. records is nil once they are promised.
	number     int64
	producerID int64
	epoch      int16
	records    []*kgo.Record
}

// transactional returns a producer's options. The timeout outlasts the test, so it cannot end a transaction that hangs.
func transactional(id string, oldProtocol bool) []kgo.Opt {
	opts := []kgo.Opt{kgo.TransactionalID(id), kgo.TransactionTimeout(15 * time.Minute)}
	if oldProtocol {
		opts = append(opts, kgo.MaxVersions(kversion.V3_7_0()))
	}
	return opts
}

func (c *cluster) transactionWorkloads() (workloads []workload) {
	add := func(name string, define func(*transactor, *workload)) {
		t := c.newTopic(name, 3)
		x := &transactor{topic: t, position: position{topic: t, group: name}}
		w := workload{topic: t, check: x.check, options: transactional(name, false)}
		define(x, &w)
		workloads = append(workloads, w)
	}
	add("transactions", func(x *transactor, w *workload) { w.round = x.round })
	add("old-transactions", func(x *transactor, w *workload) {
		x.oldProtocol, w.round, w.options = true, x.round, transactional(x.topic.name, true)
	})
	add("committed-last", func(x *transactor, w *workload) { w.last = inOrder(x.open, x.commit) })
	add("aborted-last", func(x *transactor, w *workload) { w.last = inOrder(x.open, x.commit, x.open, x.abort) })
	add("left-open", func(x *transactor, w *workload) { w.last = inOrder(x.open, x.commit, x.open) })
	add("committed-after-the-cut", func(x *transactor, w *workload) { w.last, w.check = x.open, inOrder(x.commitByRequest, x.check) })
	add("offset-only", func(x *transactor, w *workload) { x.offsetOnly, w.last = true, inOrder(x.open, x.commitByRequest) })
	add("mixed", func(x *transactor, w *workload) { x.unsyncRecords(w); w.round = x.round })
	add("mixed-last", func(x *transactor, w *workload) { x.unsyncRecords(w); w.last = inOrder(x.open, x.commit) })
	add("mixed-after-the-cut", func(x *transactor, w *workload) {
		x.unsyncRecords(w)
		w.last, w.check = x.open, inOrder(x.commitByRequest, x.check)
	})
	return workloads
}

// unsyncRecords sends the records to a topic without syncs. The offset still belongs to a synced topic, and joins the transaction last.
func (x *transactor) unsyncRecords(w *workload) {
	x.topic = x.topic.c.unsyncedTopic(x.topic.name+"-unsynced", len(x.topic.ledgers))
	w.prepare = x.topic.create
}

func inOrder(steps ...step) step {
	return func(ctx context.Context, cl *kgo.Client) error {
		for _, do := range steps {
			if err := do(ctx, cl); err != nil {
				return err
			}
		}
		return nil
	}
}

func (x *transactor) round(ctx context.Context, cl *kgo.Client) error {
	if x.number%3 == 2 {
		return inOrder(x.open, x.abort)(ctx, cl)
	}
	return inOrder(x.open, x.commit)(ctx, cl)
}

// identify sends InitProducerId if the client is new, which ends what its predecessor has left open.
func (x *transactor) identify(ctx context.Context, cl *kgo.Client) error {
	return retry(ctx, func() (err error) {
		x.producerID, x.epoch, err = cl.ProducerID(ctx)
		return err
	})
}

// open writes a transaction and does not end it.
func (x *transactor) open(ctx context.Context, cl *kgo.Client) error {
	x.number++
	if err := cmp.Or(x.identify(ctx, cl), cl.BeginTransaction()); err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	if x.input != nil {
		in := x.input[x.number-1]
		x.records = []*kgo.Record{{Topic: x.topic.name, Key: in.Key, Value: in.Value}}
	} else if !x.offsetOnly {
		x.records = x.topic.spread(2)
	}
	if err := cl.ProduceSync(ctx, x.records...).FirstErr(); err != nil {
		return fmt.Errorf("produce in a transaction: %w", err)
	}
	return retry(ctx, func() error { return x.sendOffset(ctx, cl) })
}

func (x *transactor) sendOffset(ctx context.Context, cl *kgo.Client) error {
	name := x.position.topic.name
	if x.oldProtocol {
		resp, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: name, ProducerID: x.producerID, ProducerEpoch: x.epoch, Group: name}).RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
	}
	resp, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: name, ProducerID: x.producerID, ProducerEpoch: x.epoch, Group: name, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: name, TopicID: x.position.topic.id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: x.number, LeaderEpoch: -1}},
		}},
	}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (x *transactor) abort(ctx context.Context, cl *kgo.Client) error {
	return cl.EndTransaction(ctx, kgo.TryAbort)
}

func (x *transactor) commit(ctx context.Context, cl *kgo.Client) error {
	x.position.sent = x.number
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return x.committed()
}

// commitByRequest commits a transaction of which the client knows nothing.
func (x *transactor) commitByRequest(ctx context.Context, cl *kgo.Client) error {
	return retry(ctx, func() error {
		resp, err := (&kmsg.EndTxnRequest{TransactionalID: x.position.topic.name, ProducerID: x.producerID, ProducerEpoch: x.epoch, Commit: true}).RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("commit: %w", err)
		}
		return x.committed()
	})
}

func (x *transactor) committed() error {
	records := x.records
	x.position.sent, x.position.acknowledged, x.records = x.number, x.number, nil
	return x.topic.promise(records...)
}

// check restarts the producer. It reads before the next transaction, whose markers would end one that hangs.
func (x *transactor) check(ctx context.Context, cl *kgo.Client) error {
	if err := x.identify(ctx, cl); err != nil {
		return fmt.Errorf("restart the producer: %w", err)
	}
	plain := x.topic.c.connect(ctx)
	if err := x.position.check(ctx, plain); err != nil {
		return err
	}
	if x.position.acknowledged == x.number {
		if err := x.committed(); err != nil {
			return err
		}
	}
	if err := x.topic.check(ctx, plain); err != nil {
		return err
	}
	return inOrder(x.open, x.commitByRequest)(ctx, cl)
}
