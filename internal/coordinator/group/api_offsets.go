package group

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
)

// The versions of TxnOffsetCommit that introduced a behavior.
const (
	txnCommitLoadInProgress = 2 // The client retries COORDINATOR_LOAD_IN_PROGRESS.
	txnCommitAbortable      = 4 // The client knows TRANSACTION_ABORTABLE.
	txnCommitImplicit       = 5 // The broker adds the group to the transaction.
)

// errVerifyAgain means that a marker has made the verification of a commit stale.
var errVerifyAgain = errors.New("the transaction may have ended")

// commitOutcome holds an error code for each item of a commit, or the error of all.
type commitOutcome struct {
	codes []int16
	err   error
}

// next returns the code of the next item.
func (o *commitOutcome) next() int16 {
	if o.err != nil {
		return coordinator.ErrorOf(o.err).Code
	}
	code := o.codes[0]
	o.codes = o.codes[1:]
	return code
}

func (c *Coordinator) commit(ctx context.Context, in *offsets.Commit, guard verificationGuard) commitOutcome {
	codes, err := coordinator.Write(ctx, c.rt, c.PartitionFor(in.Group), func(s *shard, now time.Time) (coordinator.Result, []int16, error) {
		switch {
		case guard.isStale():
			return coordinator.Result{SkipLeaderCheck: true}, nil, errVerifyAgain
		case s.checkRoomFor(in.Group) != nil:
			return coordinator.ReadOnly(), nil, kerr.InvalidCommitOffsetSize
		}
		return s.offsets.Commit(now, s.find(in.Group), in)
	})
	if errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) { // A commit is written as one batch.
		err = kerr.InvalidCommitOffsetSize
	}
	return commitOutcome{codes, err}
}

// OffsetCommit handles OffsetCommit 0-10. In every version, each topic must have its name and its id, and the partitions
// must exist. The response has the shape of the request.
func (c *Coordinator) OffsetCommit(ctx context.Context, _ identity.Caller, req *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
	in := &offsets.Commit{Group: req.Group, RetentionMs: req.RetentionTimeMillis,
		Committer: kind.Committer{MemberID: req.MemberID, InstanceID: req.InstanceID, Epoch: req.Generation, Version: req.Version}}
	for _, t := range req.Topics {
		in.Items = slices.Grow(in.Items, len(t.Partitions))
		for _, p := range t.Partitions {
			if req.Version != 1 {
				p.Timestamp = kind.NoTimestamp
			}
			in.Items = append(in.Items, offsets.Item{Topic: t.Topic, TopicID: t.TopicID, Partition: p.Partition, Offset: p.Offset,
				LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, CommitMs: p.Timestamp})
		}
	}
	outcome := c.commit(ctx, in, verificationGuard{})
	resp := &kmsg.OffsetCommitResponse{Version: req.Version}
	for _, t := range req.Topics {
		partitions := make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i].Partition, partitions[i].ErrorCode = p.Partition, outcome.next()
		}
		resp.Topics = append(resp.Topics, kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions})
	}
	return resp
}

// TxnOffsetCommit handles TxnOffsetCommit 0-6. Topics are given as for OffsetCommit.
func (c *Coordinator) TxnOffsetCommit(ctx context.Context, _ identity.Caller, req *kmsg.TxnOffsetCommitRequest) *kmsg.TxnOffsetCommitResponse {
	in := &offsets.Commit{Group: req.Group, RetentionMs: offsets.DefaultRetention,
		Committer: kind.Committer{MemberID: req.MemberID, InstanceID: req.InstanceID, Epoch: req.Generation, Version: req.Version,
			Producer: &coordinator.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}}}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			in.Items = append(in.Items, offsets.Item{Topic: t.Topic, TopicID: t.TopicID, Partition: p.Partition, Offset: p.Offset,
				LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, CommitMs: kind.NoTimestamp})
		}
	}
	outcome := c.verifyAndCommit(ctx, req.TransactionalID, in)
	if req.Version < txnCommitLoadInProgress && coordinator.ErrorOf(outcome.err) == kerr.CoordinatorLoadInProgress {
		outcome.err = kerr.CoordinatorNotAvailable
	}
	resp := &kmsg.TxnOffsetCommitResponse{Version: req.Version}
	for _, t := range req.Topics {
		partitions := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i].Partition, partitions[i].ErrorCode = p.Partition, outcome.next()
		}
		resp.Topics = append(resp.Topics, kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions})
	}
	return resp
}

func (c *Coordinator) verifyAndCommit(ctx context.Context, transactionalID string, in *offsets.Commit) commitOutcome {
	if in.Group == "" {
		return commitOutcome{err: kerr.InvalidGroupID}
	}
	var guard verificationGuard
	if c.opts.Verifier == nil {
		return c.commit(ctx, in, guard)
	}
	tp := model.TopicPartition{Topic: model.GroupMetadataTopic, Partition: c.PartitionFor(in.Group)}
	implicit := in.Version >= txnCommitImplicit
	for {
		if !implicit { // Newer clients use one epoch per transaction, so the log itself refuses a late commit.
			guard = c.markers.guard(in.Producer.ID)
		}
		if err := c.opts.Verifier.Verify(ctx, tp, transactionalID, *in.Producer, implicit); err != nil {
			return commitOutcome{err: verificationError(err, in.Version)}
		}
		if outcome := c.commit(ctx, in, guard); !errors.Is(outcome.err, errVerifyAgain) {
			return outcome
		}
	}
}

// verificationError translates an error of the transaction coordinator into one that TxnOffsetCommit may return.
func verificationError(err error, version int16) *kerr.Error {
	switch e := coordinator.ErrorOf(err); {
	case e == kerr.ProducerFenced:
		return kerr.InvalidProducerEpoch
	case e == kerr.TransactionAbortable && version < txnCommitAbortable:
		return kerr.InvalidTxnState
	default:
		return e
	}
}

// WriteMarker ends a producer's transaction in a partition of the offsets topic. done is called once, when the marker is
// committed or has failed.
func (c *Coordinator) WriteMarker(partition int32, m model.Marker, done func(error)) {
	c.markers.of(m.ProducerID).Add(1)
	c.rt.WriteMarker(partition, m, done)
}

// OffsetFetch handles OffsetFetch in the form of version 9: a list of groups, with topics by name. It returns the offsets
// at the high watermark (offsets.G7).
func (c *Coordinator) OffsetFetch(ctx context.Context, who identity.Caller, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	resp := &kmsg.OffsetFetchResponse{Version: req.Version}
	for _, g := range req.Groups {
		topics, err := coordinator.Write(ctx, c.rt, c.PartitionFor(g.Group), func(s *shard, _ time.Time) (coordinator.Result, []kmsg.OffsetFetchResponseGroupTopic, error) {
			return s.offsets.Fetch(s.find(g.Group), &g, req.RequireStable)
		})
		answer := kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: topics}
		if err != nil {
			answer.Topics, answer.ErrorCode = nil, coordinator.ErrorOf(err).Code
		}
		c.opts.Readers.OffsetsFetched(reading.Client(who.ClientID, who.Host), answer.Topics)
		resp.Groups = append(resp.Groups, answer)
	}
	return resp
}

// OffsetDelete handles OffsetDelete 0. The partitions must exist.
func (c *Coordinator) OffsetDelete(ctx context.Context, _ identity.Caller, req *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse {
	if req.Group == "" {
		return &kmsg.OffsetDeleteResponse{ErrorCode: kerr.InvalidGroupID.Code}
	}
	topics, err := coordinator.Write(ctx, c.rt, c.PartitionFor(req.Group), func(s *shard, _ time.Time) (coordinator.Result, []kmsg.OffsetDeleteResponseTopic, error) {
		return s.offsets.Delete(s.find(req.Group), req)
	})
	if err != nil {
		return &kmsg.OffsetDeleteResponse{ErrorCode: coordinator.ErrorOf(err).Code}
	}
	return &kmsg.OffsetDeleteResponse{Topics: topics}
}
