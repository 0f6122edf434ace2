package controller

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// evictionCounts are read by any goroutine.
type evictionCounts struct {
	byEvidence  [silence + 1]atomic.Int64
	returns     atomic.Int64
	impairments [model.DiskSlow + 1]atomic.Int64
}

// Evictions returns how often this controller has acted on a suspicion, by evidence, and how many of those brokers came back in the
// same process.
func (c *Controller) Evictions() (byEvidence map[string]int64, returns int64) {
	counts, byEvidence := &c.loop.sessions.counts, map[string]int64{}
	for _, e := range []evidence{refusedConnections, silence} {
		byEvidence[e.String()] = counts.byEvidence[e].Load()
	}
	return byEvidence, counts.returns.Load()
}

func evictionDue(v *view, _ time.Time) (at time.Time) {
	for _, x := range v.verdicts() {
		at = earliest(at, x.at)
	}
	return at
}

// evictSuspect carries out one verdict. The next one is weighed again, because the evicted broker may have been a witness.
func (c *Controller) evictSuspect(ctx context.Context) (more bool, err error) {
	v := c.taskView()
	v.sessions.applyContacts(&c.contacts, v.overdueAfter())
	d, err := v.evictNext()
	if len(d.records) > 0 {
		_, err = c.submit(ctx, d)
	}
	return false, err
}

// evictNext takes the first broker whose verdict is due out of every partition that can do without it (controller.C8). It fences the broker if that
// is all of them. Otherwise the broker keeps the rest until its session ends.
func (v *view) evictNext() (decision, error) {
	verdicts := v.verdicts()
	i := slices.IndexFunc(verdicts, func(x verdict) bool { return !x.at.After(v.now) })
	if i < 0 {
		return decision{}, nil
	}
	x, b := verdicts[i], v.img.Broker(verdicts[i].broker)
	e := v.sessions.of(b.ID, b.Epoch, v.now)
	e.evicted = x.evidence
	v.sessions.counts.byEvidence[x.evidence].Add(1)
	kept, suspects := 0, v.suspects(verdicts)
	records, err := v.afterBroker(brokerChange(b, true, false), func(after *view, t *metadata.Topic, index int32) *partitionChange {
		p := t.Partitions[index]
		if !slices.Contains(p.ISR, b.ID) && !slices.Contains(p.ELR, b.ID) {
			return nil
		}
		c := after.newPartitionChange(t, index)
		c.isr = lists.Without(p.ISR, []int32{b.ID})
		// A silent leader may only be paused, and may have acknowledged records that no follower has.
		mayLose := x.evidence == silence && p.Leader == b.ID && b.AcksEarly(t.ID)
		if p.Leader == model.NoLeader || mayLose || !c.survives(suspects) {
			kept++
			return nil
		}
		return c
	})
	if err != nil {
		return decision{}, &taskError{zap.Int32("broker", b.ID), err}
	}
	v.log.Warn("a broker seems to have failed: its partitions go on without it", zap.Int32("broker", b.ID), zap.Stringer("evidence", x.evidence),
		zap.Int32s("witnesses", x.witnesses), zap.Int("partitions", len(records)-1), zap.Int("partitions_that_wait", kept))
	if kept > 0 {
		return e.replace(records[1:]), nil
	}
	v.logFencing(b, "other brokers cannot reach it")
	return e.replace(records), nil
}

// suspects returns the brokers that have a verdict or are evicted. An evicted broker that has kept partitions is not fenced, and would
// otherwise pass for a healthy replica.
func (v *view) suspects(verdicts []verdict) map[int32]bool {
	suspects := map[int32]bool{}
	for id, e := range v.sessions.byID {
		suspects[id] = e.evicted != noEvidence
	}
	for _, x := range verdicts {
		suspects[x.broker] = true
	}
	return suspects
}

// survives reports whether the wanted ISR could commit writes without any of the suspects. It then has a clean leader too.
func (c *partitionChange) survives(suspects map[int32]bool) bool {
	healthy := 0
	for _, r := range c.isr {
		if c.mayLead(r) && !suspects[r] {
			healthy++
		}
	}
	return healthy >= max(1, min(c.minISR, len(c.replicas)))
}
