package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// step is something that clients do in a scenario.
type step func(ctx context.Context, s *stage) error

// elsewhere is a topic that no scenario examines. It has no replica on the broker that goes away.
const elsewhere = "elsewhere"

// recordOf makes a record of "key=value", or a tombstone of "key".
func recordOf(topic, text string) *kgo.Record {
	key, value, ok := strings.Cut(text, "=")
	r := &kgo.Record{Topic: topic, Key: []byte(key)}
	if ok {
		r.Value = []byte(value)
	}
	return r
}

// write writes "key=value" records, and tombstones for texts that are only a key.
func write(records ...string) step {
	return func(ctx context.Context, s *stage) error {
		for _, r := range records {
			if err := s.client.ProduceSync(ctx, recordOf(s.name, r)).FirstErr(); err != nil {
				return fmt.Errorf("write %s: %w", r, err)
			}
			if strings.Contains(r, "=") {
				s.tell("a producer writes %s", r)
			} else {
				s.tell("a producer deletes %s", r)
			}
		}
		return nil
	}
}

// transact writes records in the open transaction of the scenario's producer.
func transact(records ...string) step {
	return func(ctx context.Context, s *stage) error {
		if err := s.begin(ctx); err != nil {
			return err
		}
		for _, text := range records {
			r := recordOf(s.name, text)
			if err := s.producer.ProduceSync(ctx, r).FirstErr(); err != nil {
				return fmt.Errorf("write %s in a transaction: %w", text, err)
			}
			s.tell("a transaction writes %s", text)
			if s.began < 0 {
				s.began = r.Offset
			}
		}
		return nil
	}
}

// begin makes sure that the scenario's producer is in a transaction.
func (s *stage) begin(ctx context.Context) (err error) {
	if s.producer != nil {
		return nil
	}
	s.producer, err = s.connect(kgo.TransactionalID(s.name), kgo.TransactionTimeout(15*time.Minute))
	if err != nil {
		return err
	}
	return s.beginElsewhere(ctx)
}

// beginElsewhere opens a transaction in an unrelated topic. That keeps the transactional id from expiring, so the next
// transaction has the same producer id.
func (s *stage) beginElsewhere(ctx context.Context) error {
	s.began = -1
	if err := s.producer.BeginTransaction(); err != nil {
		return err
	}
	if err := s.producer.ProduceSync(ctx, recordOf(elsewhere, s.name+"=begins")).FirstErr(); err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	return nil
}

func commit(ctx context.Context, s *stage) error {
	if s.began >= 0 {
		s.committed = append(s.committed, s.began)
	}
	if err := s.producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	s.tell("the transaction commits")
	return s.beginElsewhere(ctx)
}

func abort(ctx context.Context, s *stage) error {
	if err := s.producer.EndTransaction(ctx, kgo.TryAbort); err != nil {
		return fmt.Errorf("abort: %w", err)
	}
	s.tell("the transaction aborts")
	return s.beginElsewhere(ctx)
}

// retire ends the open transaction and never uses its transactional id again.
func retire(ctx context.Context, s *stage) error {
	return s.producer.EndTransaction(ctx, kgo.TryCommit)
}

// rememberProducers keeps brokers from forgetting producers that write no more.
func rememberProducers(ctx context.Context, s *stage) error {
	return s.configureBrokers(ctx, kadm.AlterConfig{Op: kadm.SetConfig, Name: "producer.id.expiration.ms", Value: kadm.StringPtr("3600000")})
}

// commitOffset has the scenario's consumer group commit an offset.
func commitOffset(offset int64) step {
	return func(ctx context.Context, s *stage) error { return s.commitOffset(ctx, s.name, offset) }
}

func (c *cluster) commitOffset(ctx context.Context, group string, offset int64) error {
	offsets := kadm.Offsets{}
	offsets.AddOffset(elsewhere, 0, offset, -1)
	return c.admin.CommitAllOffsets(ctx, group, offsets)
}

// deleteGroup deletes the scenario's consumer group, with its offsets. The client may still take the broker that has gone away for its
// coordinator.
func deleteGroup(ctx context.Context, s *stage) error {
	return s.until(ctx, "the group is deleted", func() error {
		resp, err := s.admin.DeleteGroups(ctx, s.name)
		if err == nil {
			err = resp.Error()
		}
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil // the answer to the first request was lost
		}
		return err
	})
}

// transactOffset has a group commit an offset in the open transaction of the scenario's producer.
func transactOffset(group string, offset int64) step {
	return func(ctx context.Context, s *stage) error {
		if err := s.begin(ctx); err != nil {
			return err
		}
		id, epoch, err := s.producer.ProducerID(ctx)
		if err != nil {
			return err
		}
		add := kmsg.NewPtrAddOffsetsToTxnRequest()
		add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = s.name, id, epoch, group
		added, err := add.RequestWith(ctx, s.producer)
		if err == nil {
			err = kerr.ErrorForCode(added.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("add group %s to the transaction: %w", group, err)
		}
		return s.commitInTransaction(ctx, group, offset, id, epoch)
	}
}

func (s *stage) commitInTransaction(ctx context.Context, group string, offset, id int64, epoch int16) error {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = s.name, id, epoch, group
	t, p := kmsg.NewTxnOffsetCommitRequestTopic(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = offset
	t.Topic, t.Partitions = elsewhere, append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, s.producer)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("commit offset %d of group %s in a transaction: %w", offset, group, err)
	}
	return nil
}

// askOffsets fetches the committed offsets of groups. Groups without offsets are left out.
func askOffsets(groups ...string) func(ctx context.Context, s *stage) (values, error) {
	return func(ctx context.Context, s *stage) (values, error) {
		v := values{}
		for _, g := range groups {
			offsets, err := s.admin.FetchOffsets(ctx, g)
			if err != nil {
				return nil, err
			}
			if o, ok := offsets.Lookup(elsewhere, 0); ok && o.At >= 0 {
				v[g] = fmt.Sprint(o.At)
			}
		}
		return v, nil
	}
}

// askTransactionalID fetches the state of the scenario's transactional id, if the coordinator knows it.
func askTransactionalID(ctx context.Context, s *stage) (values, error) {
	listed, err := s.admin.ListTransactions(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	v := values{}
	if t, ok := listed[s.name]; ok {
		v[s.name] = t.State
	}
	return v, nil
}
