package broker

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/replica"
)

// A replica whose log went offline for lack of space or file descriptors is replaced by a new one on the same folder.
// That waits until the controller has taken the replica for offline. Its recovery may shorten the log, which is safe only
// if it leads again in a new epoch and rejoins the ISR by fetching.

const (
	minReopenPause = time.Second
	maxReopenPause = 8 * time.Second
	// reopenBatch is how many logs are opened at a time. New logs wait meanwhile.
	reopenBatch = 256
)

// reopenLoop hands such logs to logWorkLoop for as long as there are any.
func (b *Broker) reopenLoop(ctx context.Context) {
	for b.loops.Sleep(ctx, loop.Forever, b.store.Interrupted()) {
		for pause := minReopenPause; b.loops.Sleep(ctx, pause, nil); pause = loop.Backoff(pause, minReopenPause, maxReopenPause) {
			offline := b.reopenable()
			if len(offline) == 0 { // mutant: no-reopen
				break
			}
			b.applying.Lock()
			if len(b.work.offline) == 0 { // otherwise the last ones might never have their turn
				b.work.offline = offline
			}
			b.applying.Unlock()
			b.work.added.Wake()
		}
	}
}

func (b *Broker) reopenable() (rs []*hosted) {
	for r := range b.replicas {
		if r.Stored.Reopenable() {
			rs = append(rs, r)
		}
	}
	return rs
}

// knownOffline reports whether the replica is still hosted, and the controller does not count on it.
func (r *hosted) knownOffline() (known bool) {
	r.Hold(func(role replica.Role) {
		self, p := r.b.o.NodeID, r.State()
		known = role.Kind != replica.Retired && !role.Kind.Leads() && (p.Directory(self) == model.LostDirectory || !slices.Contains(p.ISR, self))
	})
	return known
}

// reopen replaces the replicas whose logs can be opened again. The caller holds Broker.applying.
func (b *Broker) reopen(ctx context.Context, rs []*hosted) {
	if rs = slices.DeleteFunc(rs, func(r *hosted) bool { return !r.knownOffline() }); len(rs) == 0 {
		return
	}
	old, successors := b.openSuccessors(ctx, rs)
	if len(old) == 0 {
		return
	}
	led := make([]bool, len(old)) // an election may have been under way
	for i, r := range old {
		led[i] = r.Leads()
		r.retire()
	}
	b.detach(old)
	b.onDisk(func() { b.activate(successors) })
	var wanted []*opening
	for i, o := range successors {
		if led[i] {
			b.resignUnlessLeading(old[i])
		}
		if b.hosts(old[i].Stored) {
			wanted = append(wanted, o)
		} else {
			o.r.retire()
			b.work.unwanted.substitute(old[i].Stored, b.detach([]*hosted{o.r})[0])
		}
	}
	b.host(wanted)
	b.rareLog.Info("partitions that were offline on this broker have been tried again", zap.Int("count", len(wanted)))
}

// resignUnlessLeading tells the coordinator if a replica has lost its leadership after it was retired, which Replica.Apply does not notice.
func (b *Broker) resignUnlessLeading(r *hosted) {
	if _, p := r.NewestState(); p != replica.Unassigned && p.Leader != b.o.NodeID {
		b.unannounced = append(b.unannounced, leadership{tp: r.Name, epoch: p.LeaderEpoch})
	}
}

// openSuccessors returns the replicas whose folders have got a new log, and the owners of those logs.
func (b *Broker) openSuccessors(ctx context.Context, rs []*hosted) (old []*hosted, successors []*opening) {
	img := b.newest.Load()
	logs, specs, planned := make([]*logstore.Log, len(rs)), make([]logstore.Spec, len(rs)), make([]*opening, len(rs))
	var plan *topicPlan
	for i, r := range rs {
		if t := img.TopicByID(r.Stored.TopicID()); plan == nil || plan.topic != t {
			plan = b.newTopicPlan(img, t)
		}
		logs[i], planned[i] = r.Stored, &opening{r: newHosted(b, r.topic, r.Name.Partition), topicPlan: plan}
		specs[i] = logstore.Spec{Name: r.Name, TopicID: plan.topic.ID, Incarnation: r.Stored.Incarnation(), Owner: planned[i].r, Config: plan.config}
	}
	b.onDisk(func() { logs = b.store.Reopen(ctx, logs, specs) })
	for i, l := range logs {
		if l != nil {
			planned[i].r.Stored = l
			old, successors = append(old, rs[i]), append(successors, planned[i])
		}
	}
	return old, successors
}

// Shortages describes the logs and moves that wait for space, file descriptors or a slow disk.
func (b *Broker) Shortages() []model.Problem {
	return append(b.store.Shortages(b.o.NodeID), b.work.problems(b.o.NodeID)...)
}
