package broker

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A replica whose log went offline for lack of space or file descriptors is replaced by a new one on the same folder.
// That waits until the controller has taken the replica for offline. Its recovery may shorten the log, which is safe only
// if it leads again in a new epoch and rejoins the ISR by fetching.

const (
	minReopenPause = time.Second
	maxReopenPause = 8 * time.Second
	// reopenBatch is how many logs are opened at a time. Changes of the cluster image wait meanwhile.
	reopenBatch = 256
)

// reopenLoop tries to open such logs again for as long as there are any.
func (b *Broker) reopenLoop(ctx context.Context) {
	for b.loops.Sleep(ctx, loop.Forever, b.store.Interrupted()) {
		for pause := minReopenPause; b.loops.Sleep(ctx, pause, nil); pause = loop.Backoff(pause, minReopenPause, maxReopenPause) {
			offline := b.reopenable()
			if len(offline) == 0 { // mutant: no-reopen
				break
			}
			for batch := range slices.Chunk(offline, reopenBatch) {
				b.reopen(ctx, batch)
			}
		}
	}
}

func (b *Broker) reopenable() (rs []*replica) {
	for r := range b.replicas {
		if r.stored.Reopenable() {
			rs = append(rs, r)
		}
	}
	return rs
}

// knownOffline reports whether the replica is still hosted, and the controller does not count on it.
func (r *replica) knownOffline() bool {
	r.role.RLock()
	defer r.role.RUnlock()
	self, p := r.b.o.NodeID, r.partitionState()
	return !r.role.is(retired) && !r.role.leads() && (p.Directory(self) == model.LostDirectory || !slices.Contains(p.ISR, self))
}

func (b *Broker) reopen(ctx context.Context, rs []*replica) {
	b.applying.Lock()
	defer b.applying.Unlock()
	rs = slices.DeleteFunc(slices.Clone(rs), func(r *replica) bool { return !r.knownOffline() })
	img := b.Image()
	old, specs := make([]*logstore.Log, len(rs)), make([]logstore.Spec, len(rs))
	for i, r := range rs {
		old[i] = r.stored
		specs[i] = logstore.Spec{
			Name: r.tp, TopicID: r.stored.TopicID(), Incarnation: r.stored.Incarnation(), Owner: newReplica(b, r.topic, r.tp.Partition),
			Config: func() (*config.Topic, error) { return b.topicConfig(img, r.tp.Topic) },
		}
	}
	var retired, fresh []*replica
	var logs []*logstore.Log
	for i, l := range b.store.Reopen(ctx, old, specs) {
		if l != nil {
			r := specs[i].Owner.(*replica)
			r.stored = l
			rs[i].retire()
			retired, fresh, logs = append(retired, rs[i]), append(fresh, r), append(logs, l)
		}
	}
	if len(fresh) == 0 {
		return
	}
	b.detach(retired)
	b.host(img, fresh, logs)
	b.rareLog.Info("partitions that were offline on this broker have been tried again", zap.Int("count", len(fresh)))
}

// host activates replicas that replace others outside a change of the image, and gives them their roles. Replicas of one
// topic must be adjacent.
func (b *Broker) host(img *metadata.Image, fresh []*replica, logs []*logstore.Log) {
	var topics []metadata.TopicDelta
	for len(fresh) > 0 {
		h, t := fresh[0].topic, metadata.TopicDelta{New: img.TopicByID(fresh[0].stored.TopicID())}
		for _, r := range fresh {
			if r.topic != h {
				break
			}
			r.prepare(img)
			t.Partitions = append(t.Partitions, r.tp.Partition)
		}
		h.update(fresh[:len(t.Partitions)], nil)
		fresh, topics = fresh[len(t.Partitions):], append(topics, t)
	}
	b.store.Activate(logs)
	var c roleChanges
	for i := range topics {
		b.applyRoles(img, &topics[i], &c)
	}
	b.follow(c.newSource...)
	b.registration.ReportDirs(c.dirUnknown...)
}

// AdmitAppend implements replication.Admitter.
func (r *replica) AdmitAppend(n int) error { return r.stored.Admit(logdir.Replicate, n) }

// Shortages describes the logs and moves that wait for space or file descriptors.
func (b *Broker) Shortages() []model.Problem { return b.store.Shortages(b.o.NodeID) }
