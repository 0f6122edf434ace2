package keys

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
)

// ErrOtherRecords means that a receipt is for other records, or that they were selected in another way.
var ErrOtherRecords = errors.New("the receipt is not for this selection")

// Verify has every broker read the erased batches of a receipt again. If the request has a selector, it first compares that with the
// receipt's hash, and also searches the receipt's topics again. It does not use the topics of the request.
func (r *RecordRequest) Verify(ctx context.Context, rc *Receipt, show func([]compaction.ErasureObstacle)) (*Verdict, error) {
	again := *r
	again.Request.Topic, again.Request.Patterns, again.Request.Decoders = "", []string{".*"}, rc.Selector.Decoders
	if err := again.checkReceipt(rc); err != nil {
		return nil, &RefusedError{err}
	}
	c, err := again.Request.catalog(ctx)
	if err != nil {
		return nil, err
	}
	if c.cluster != rc.Cluster {
		return nil, fmt.Errorf("the receipt is from cluster %s, but this is cluster %s; kbroker record find searches any cluster", rc.Cluster, c.cluster)
	}
	topics := rc.Topics
	if r.Records != nil {
		if topics, err = rc.topicsToVerify(c); err != nil {
			return nil, err
		}
	}
	verdict := &Verdict{Receipt: rc.Receipt, Reference: rc.Reference, Holds: true}
	for _, e := range topics {
		v := TopicVerdict{Topic: e.Topic, Coverage: e.Coverage, Problems: []string{},
			Ignored: e.ignoresValues() || e.warnsOfSimilar(), LacksPlace: e.LacksPlace()}
		if err := again.verifyTopic(ctx, e, &v, show); errors.Is(err, context.Canceled) {
			return nil, err
		} else if err != nil {
			v.Problems = append(v.Problems, "it cannot be checked: "+err.Error())
		}
		verdict.Topics, verdict.Holds = append(verdict.Topics, v), verdict.Holds && len(v.Problems) == 0
	}
	return verdict, nil
}

func (r *RecordRequest) verifyTopic(ctx context.Context, e *TopicErasure, v *TopicVerdict, show func([]compaction.ErasureObstacle)) error {
	now, err := admin.MustExist(ctx, r.Request.Client.Kadm, e.Topic)
	if v.Deleted = errors.Is(err, kerr.UnknownTopicOrPartition); v.Deleted {
		if e.isPending() || e.Shortfall() != "" {
			return errDeletedEarly
		}
		return nil
	} else if err != nil || len(now) == 0 {
		return cmp.Or(err, errNoLeader)
	}
	// The offsets mean nothing in a new topic of the same name, but it may have been filled from a copy of the old one.
	isReplaced := e.TopicID != "" && model.UUID(now[0].ID) != e.topicID()
	if isReplaced && (r.Records == nil || r.Records.offsets() != nil) {
		return errors.New("it was deleted, and another topic has its name; search that with kbroker record find")
	}
	if shortfall := e.Shortfall(); shortfall != "" {
		v.Problems = append(v.Problems, "the erasure did not cover it: "+shortfall)
	}
	if r.Records != nil {
		if err := r.searchAgain(ctx, e, v); err != nil {
			return err
		}
	}
	if e.TopicID == "" || e.Problem != "" || isReplaced {
		return nil
	}
	obstacles, err := r.reread(ctx, e, show)
	for _, o := range obstacles {
		v.Problems = append(v.Problems, "a copy cannot be confirmed now: "+o.String())
	}
	return err
}

func (r *RecordRequest) searchAgain(ctx context.Context, e *TopicErasure, v *TopicVerdict) error {
	f, err := r.search(ctx, e.Topic, r.newRoom(1))
	if err != nil {
		return err
	}
	v.Tally = f.Tally
	v.LacksPlace = e.Found == 0 && slices.ContainsFunc(f.absences, absence.applies)
	if v.Coverage, v.Values = f.Coverage, f.Found; f.Found > 0 {
		v.Problems = append(v.Problems, fmt.Sprintf("it has %s; run kbroker record erase again", plural(f.Found, "matching record")))
	}
	if f.err != nil {
		return f.err
	}
	ignoreDoubts(f.Doubts, slices.Concat(r.Request.Ignore, e.Ignored))
	v.addDoubts(e, f.Doubts, "kbroker record find")
	if r.Records.offsets() != nil {
		return r.Eraser.CompareCopies(ctx, searchedParts(e.Topic, e.Partitions))
	}
	return r.Request.compareTopic(ctx, e.Topic)
}

func (r *RecordRequest) reread(ctx context.Context, e *TopicErasure, show func([]compaction.ErasureObstacle)) ([]compaction.ErasureObstacle, error) {
	q := copies.RecordQuery{Reread: rand.Text()}
	return r.Request.awaitWithinPatience(ctx, func(ctx context.Context) (compaction.Erasure, error) { return r.confirm(ctx, e, q) }, show)
}

// awaitWithinPatience returns what is still in the way when the request's patience ends.
func (r *Request) awaitWithinPatience(
	ctx context.Context, ask func(context.Context) (compaction.Erasure, error), show func([]compaction.ErasureObstacle),
) (last []compaction.ErasureObstacle, _ error) {
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	err := compaction.AwaitCopies(ctx, func(ctx context.Context) ([]compaction.ErasureObstacle, error) {
		state, err := ask(ctx)
		if err == nil && (state.Done || !isOver(ctx)) {
			last = state.Obstacles
		}
		return state.Obstacles, err
	}, show)
	if len(last) > 0 && !errors.Is(err, context.Canceled) {
		err = nil
	}
	return last, err
}
