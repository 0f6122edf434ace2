package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/record"
)

// A verification reads its source as a follower while that leads. Otherwise it reads as a consumer, which Apache Kafka's followers
// serve too, up to their high watermark (KIP-392). Only a debug consumer may ask them for offsets.
const (
	consumerID      = -1
	debugConsumerID = -2
)

func (v *verification) source() coord.Replica { return v.comparison.Source }

func (v *verification) sourceLeads() bool { return v.source().ID == v.p.Leader }

// LogStart implements cleaner.Source.
func (v *verification) LogStart() int64 { return v.sourceStart }

// Read implements cleaner.Source.
func (v *verification) Read(ctx context.Context, from int64) ([]record.Batch, error) {
	for from = max(from, v.sourceStart); from < v.comparison.Below; from = v.sourceStart {
		a, err := v.fetchAt(ctx, from, model.NoEpoch)
		if err == nil {
			v.p.Replica.LogChanged(LogChange{Bytes: len(a.RecordBatches)}) // for the throttle
			return verifiedBatches(bytes.Clone(a.RecordBatches), from)
		}
		if !errors.Is(err, kerr.OffsetOutOfRange) {
			return nil, err
		}
		start, listErr := v.listOffset(ctx, earliest)
		if listErr != nil {
			return nil, fmt.Errorf("%w: the log start is not known: %w", kerr.OffsetNotAvailable, listErr)
		}
		if start <= from {
			return nil, err
		}
		v.sourceStart = start
	}
	return nil, nil
}

// verifiedBatches returns the batches of an answer that end after an offset. There must be one: a missing batch makes the follower remove its
// own.
func verifiedBatches(data []byte, from int64) (out []record.Batch, err error) {
	for b, cut := range record.Split(data) {
		if cut != nil {
			break // the limit of the answer may cut its last batch
		}
		if err := b.VerifyCRC(); err != nil {
			s := &suspicion{offset: b.BaseOffset(), cause: fmt.Errorf("the leader's batch at offset %d: %w", b.BaseOffset(), err)}
			return nil, s.outcome().asError()
		}
		if b.NextOffset() > from {
			out = append(out, b)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("the leader's answer for offset %d holds no whole batch", from)
	}
	return out, nil
}

// listOffset asks the source for its log start, or the leader for its log end.
func (v *verification) listOffset(ctx context.Context, which int64) (int64, error) {
	replica := v.m.o.NodeID
	if which == earliest && !v.sourceLeads() {
		replica = debugConsumerID
	}
	listed, err := v.m.listOffsets(ctx, v.peer, replica, []*followed{v.p}, which)
	return listed[v.p.Key].offset, errors.Join(err, listed[v.p.Key].err)
}

// fetchAt returns the source's records from an offset on, which must be committed (replication.F8). The source must have lastEpoch up to that
// offset, unless it is model.NoEpoch. fetchAt outlasts throttles, lost connections and restarts of the source.
func (v *verification) fetchAt(ctx context.Context, offset int64, lastEpoch int32) (*answer, error) {
	for pause := time.Duration(0); v.m.loops.Sleep(ctx, pause, nil); {
		pause = min(v.p.Replica.ThrottleDelay(), maxPause)
		if pause > 0 {
			continue
		}
		if v.stored.IncarnationOn(v.source().ID) != v.source().Incarnation {
			return nil, fmt.Errorf("%w: it was removed or is copied anew", errSourceLost)
		}
		a, err := v.fetchOnce(ctx, offset, lastEpoch)
		if err == nil {
			err = kerr.ErrorForCode(a.ErrorCode)
			if final := v.refusal(a); final != nil {
				return nil, final
			}
		}
		answered := err == nil && len(a.RecordBatches) > 0
		if err := v.account(answered); err != nil {
			return nil, err
		}
		switch {
		case answered:
			v.backoff, v.sourceStart, v.committed = 0, a.LogStartOffset, max(v.committed, a.HighWatermark)
			v.heard = time.Now()
			return a, nil
		case !v.sourceLeads() && v.effort.outwaited():
			return nil, errors.Join(fmt.Errorf("%w: it has sent nothing for %v", errSourceLost, v.effort.waited.Round(time.Second)), err)
		case err != nil && v.backoff == 0 && ctx.Err() == nil:
			v.log.Warn("the source of a verification cannot be fetched from; the verification waits", zap.Stringer("partition", v.p.Name),
				zap.Int32("source", v.source().ID), zap.Error(err))
		}
		v.backoff = v.m.nextBackoff(v.backoff)
		pause = v.backoff
	}
	return nil, ctx.Err()
}

// refusal returns the error of an answer that is not worth waiting out.
func (v *verification) refusal(a *answer) error {
	switch err := kerr.ErrorForCode(a.ErrorCode); {
	case err == nil && a.DivergingEpoch.EndOffset >= 0:
		return fmt.Errorf("%w: its leader epoch %d ends at %d", errSourceLost, a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset)
	case errors.Is(err, kerr.OffsetOutOfRange), errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("%w: %w", errSourceLost, err)
	case v.sourceLeads():
		return err
	}
	return nil
}

func (v *verification) fetchOnce(ctx context.Context, offset int64, lastEpoch int32) (*answer, error) {
	c := v.m.o.Config()
	req := v.m.newRequest(c, c.FetchWaitMax)
	req.SessionEpoch, req.MinBytes = -1, 1 // no session
	q := v.p.entry(position{offset: offset, logStart: v.p.logStart, lastEpoch: lastEpoch}, c.FetchMaxBytes)
	protocol.SetIncarnation(&q.UnknownTags, v.p.Incarnation)
	addPartition(req, v.p.Topic, q, nil)
	if !v.sourceLeads() {
		req.ReplicaID, req.ReplicaState.ID, req.ReplicaState.Epoch = consumerID, consumerID, -1
	}
	resp, err := v.m.ask(ctx, v.peer, req)
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*kmsg.FetchResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil, errors.New("the answer is not about the partition")
	}
	return &r.Topics[0].Partitions[0], kerr.ErrorForCode(r.ErrorCode)
}
