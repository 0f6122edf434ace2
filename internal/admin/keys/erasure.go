package keys

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol/private"
)

// Begin checks a plan, and writes its tombstones. Continue, Await or Compact must follow.
func (r *Request) Begin(ctx context.Context, p *Plan) error {
	if err := r.Check(p); err != nil {
		return err
	}
	for _, e := range p.Receipt.Topics {
		if !e.isPending() {
			continue
		}
		// A preview may be minutes old. Other errors are left to the requests below, which repeat themselves.
		checking, cancel := context.WithTimeout(ctx, r.Patience)
		err := e.Compaction.CheckTopic(checking, r.Client)
		cancel()
		if isTopicGone(err) {
			return refusef("nothing was erased, because the preview is out of date: %v", err)
		}
	}
	for i, e := range p.Receipt.Topics {
		if !e.isPending() {
			continue
		}
		note := private.ErasureNote{Reference: r.Reference, Hash: p.Receipt.Selector.Hash, Keys: int32(p.Receipt.Keys)}
		err := compaction.AnnounceErasure(ctx, r.Client, e.Topic, note)
		if err == nil {
			err = r.topic(e.Topic).writeTombstones(ctx, tombstonesFor(p.Findings.Topics[i].Matches), e.Below)
		}
		if r.endsRequest(err) {
			return &admin.UnfinishedError{Err: err, Advice: "not all tombstones were acknowledged, so erase the keys again"}
		} else if err != nil {
			e.Problem, e.Tombstones = "not all tombstones were acknowledged: "+err.Error(), map[int32]int{}
		}
		e.Compaction.UpTo, e.TombstonesBelow = maps.Clone(e.Below), tombstoneEnds(p.Findings.Topics[i].Matches, e)
	}
	return nil
}

// tombstoneEnds returns the offset after the last tombstone of a matching key, by partition. That includes keys that were deleted before.
func tombstoneEnds(matches []*Match, e *TopicErasure) map[int32]int64 {
	ends := map[int32]int64{}
	for _, m := range matches {
		if e.Tombstones[m.Partition] > 0 {
			ends[m.Partition] = e.Below[m.Partition]
		} else if m.Tombstone {
			ends[m.Partition] = max(ends[m.Partition], m.Offset+1)
		}
	}
	return ends
}

// compact repeats the request for compaction.
func (r *Request) compact(ctx context.Context, e *TopicErasure) (err error) {
	e.TombstonesRemovedBy, err = compaction.CompactErased(ctx, r.Client, e.Compaction, e.TombstonesBelow)
	return err
}

// Compact asks once for the compaction of the topics, for a caller who wants no proof.
func (r *Request) Compact(ctx context.Context, rc *Receipt) error {
	for _, e := range rc.Topics {
		if !e.isPending() {
			continue
		}
		if err := r.compact(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// Await repeats Continue with admin.AwaitCopies.
func (r *Request) Await(ctx context.Context, rc *Receipt, show func([]compaction.ErasureObstacle)) error {
	return compaction.AwaitCopies(ctx, func(ctx context.Context) ([]compaction.ErasureObstacle, error) {
		err := r.Continue(ctx, rc)
		return rc.Obstacles, err
	}, show)
}

// Continue takes one step, and does not wait. Unless it fails, the receipt then either has obstacles or is issued.
func (r *Request) Continue(ctx context.Context, rc *Receipt) error {
	if err := r.checkReceipt(rc); err != nil {
		return err
	}
	done, err := r.eachPending(ctx, rc, func(e *TopicErasure) ([]compaction.ErasureObstacle, error) {
		if e.awaitsHidden() {
			if obstacles, err := r.confirmHidden(ctx, e); !e.ErasedBeforeConfirmed || !e.isPending() {
				return obstacles, err
			}
		}
		if obstacles, err := r.advance(ctx, e); err != nil || len(obstacles) > 0 {
			return obstacles, err
		}
		return r.confirm(ctx, rc, e)
	})
	if done {
		rc.issue(time.Now(), r.Selector.Exact())
	}
	return err
}

// eachPending takes a step for each topic that is not confirmed, puts the obstacles into the receipt, and reports whether all are
// confirmed now.
func (r *Request) eachPending(ctx context.Context, rc *Receipt, step func(*TopicErasure) ([]compaction.ErasureObstacle, error)) (done bool, _ error) {
	all := []compaction.ErasureObstacle{}
	isOpen := func(e *TopicErasure) bool { return e.isPending() || e.awaitsHidden() }
	for _, e := range rc.Topics {
		if !isOpen(e) {
			continue
		}
		obstacles, err := step(e)
		if err != nil {
			return false, err
		}
		for _, o := range obstacles {
			if r.Topic == "" {
				o.What += " (topic " + e.Topic + ")"
			}
			all = append(all, o)
		}
	}
	if isOver(ctx) && len(rc.Obstacles) > 0 && len(all) > 0 {
		return false, context.DeadlineExceeded // A question that was cut short would replace the real obstacle by a silent broker.
	}
	rc.Obstacles = all
	return !slices.ContainsFunc(rc.Topics, isOpen), nil
}

// isOver does not use ctx.Err, which may lag behind the deadline of a connection.
func isOver(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// advance repeats the request for compaction, and returns what is in the way.
func (r *Request) advance(ctx context.Context, e *TopicErasure) ([]compaction.ErasureObstacle, error) {
	run := e.Compaction
	if err := r.compact(ctx, e); err != nil {
		return nil, err
	}
	state, err := compaction.ConfirmErasure(ctx, r.Client, e.Topic, e.Below, e.Starts, nil)
	if err != nil {
		return nil, err
	}
	if state.Done { // A broker of release 0.4.0 reports records below the log start only in its answer to Compact.
		return run.Obstacles, nil
	}
	uncompacted := func(o compaction.ErasureObstacle) bool { return o.Kind == copies.KindCompaction }
	if !slices.ContainsFunc(state.Obstacles, uncompacted) {
		return state.Obstacles, nil
	}
	if waits := slices.DeleteFunc(slices.Clone(run.Obstacles), func(o compaction.ErasureObstacle) bool { return !uncompacted(o) }); len(waits) > 0 {
		return append(slices.DeleteFunc(state.Obstacles, uncompacted), waits...), nil // These say why.
	}
	// A replica that has restarted or caught up counts only once it is compacted up to its log end of that moment.
	further, _, err := compaction.Plan(ctx, r.Client, e.Topic)
	for _, o := range state.Obstacles {
		if err == nil && uncompacted(o) {
			run.UpTo[o.Partition] = further.UpTo[o.Partition]
		}
	}
	return state.Obstacles, err
}

// confirm searches a compacted topic again, and has the receipt written to the audit log if no old value is left. It repeats the
// whole search, because a producer may have written a key that matches but did not exist before, such as that of a new window.
func (r *Request) confirm(ctx context.Context, rc *Receipt, e *TopicErasure) ([]compaction.ErasureObstacle, error) {
	f, err := r.search(ctx, e.Topic, r.newRoom(), toErase)
	if err != nil {
		return nil, err
	}
	if f.err != nil {
		return nil, f.err
	}
	keepWarnings(f.Doubts, e)
	if left := leftOver(f, e.Below); left != "" {
		return []compaction.ErasureObstacle{{Kind: copies.KindReplica, Broker: copies.None, Partition: copies.None, NeedsOperator: true,
			What: left, Remedy: "erase the key again"}}, nil
	}
	// A later tombstone counts too, because it may hide a value that no pass has reached.
	again := valuesOf(slices.DeleteFunc(f.Matches, func(m *Match) bool { return m.Offset < e.Below[m.Partition] }), 0)
	state, err := compaction.ConfirmErasure(ctx, r.Client, e.Topic, e.Below, e.Starts, &copies.Receipt{ID: rc.ID, Keys: rc.Keys, NotFound: e.NotFound,
		WrittenAgain: len(again), Reference: rc.Reference, Hash: rc.Selector.Hash})
	if err != nil || !state.Done {
		return state.Obstacles, err
	}
	rc.noteConfirmed(e, state)
	// The compaction has removed the mentions in overwritten values.
	e.Mentions, e.Warnings = f.Mentions, slices.DeleteFunc(e.Warnings, func(kind DoubtKind) bool { return kind == DoubtMention })
	rc.noteDoubts(e, slices.DeleteFunc(f.Doubts, func(d Doubt) bool { return d.ofAbsence }))
	for value := range again {
		rc.WrittenAgain = append(rc.WrittenAgain, value+1)
	}
	lists.Sort(rc.WrittenAgain)
	rc.WrittenAgain = slices.Compact(rc.WrittenAgain)
	return nil, nil
}

func (rc *Receipt) noteConfirmed(e *TopicErasure, state compaction.Erasure) {
	e.Confirmed, e.Brokers = true, state.Brokers
	if !state.NoStore {
		rc.addLimits(copies.LimitBucket, copies.LimitOtherTiers)
	}
	rc.addLimits(state.NotCovered...)
}

// leftOver says why there must be no receipt for a topic that is compacted below some offsets, or is empty.
func leftOver(f *TopicFindings, below map[int32]int64) string {
	for _, m := range f.Matches {
		if m.Values > 0 && m.firstValueOffset < below[m.Partition] {
			return fmt.Sprintf("%s-%d has a value at offset %d, which was written during the search or has lost its tombstone",
				f.Topic, m.Partition, m.firstValueOffset)
		}
	}
	if i := slices.IndexFunc(f.Doubts, Doubt.standsAfterErasure); i >= 0 {
		return fmt.Sprintf("the last search of %s has left a doubt (%s)", f.Topic, f.Doubts[i].Kind)
	}
	return ""
}
