package compaction

import (
	"time"

	"github.com/kbroker/kbroker/internal/tier/sift"
)

// The tier of a topic that is not compacted has one kind of work: its small objects are merged. The same driver runs that, so
// it never overlaps a pass after the policy has changed.

// examineUncompacted is Replica.examine for such a topic.
func (r *Replica) examineUncompacted(now time.Time) {
	t := r.tier.Load()
	if t == nil || !t.Active() {
		return
	}
	if d := r.decide(now); d.Paused {
		r.checkAt(now.Add(maxRetry))
	} else {
		t.examine(d, now)
	}
}

func (t *tiered) mergeOptions(p *plan) sift.MergeOptions {
	log := t.r.log.Partition()
	return sift.MergeOptions{Config: log.Config(), Below: log.LocalStart(), Now: p.now, Throttle: t.guard(p, t.r.c.pace())}
}

func (t *tiered) assessMerge(p *plan) {
	p.passive = true
	if o := t.mergeOptions(p); !o.Config.Tier.CopyDisabled && !o.Config.Tier.Leaving() && sift.NeedsMerge(p.manifest, o) {
		p.add(smallObjects, p.notBefore)
	}
}
