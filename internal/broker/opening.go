package broker

import (
	"context"
	"slices"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
)

// opening is a replica on its way to being hosted. It is planned, opened, activated and hosted, and only the first and the last step
// need Broker.applying. Requests do not find it before the last.
type opening struct {
	r *hosted
	*topicPlan
	// replaceLost is logstore.Spec.ReplaceLost.
	replaceLost bool
}

// topicPlan is a topic as of the image that asked for its logs.
type topicPlan struct {
	img    *metadata.Image
	topic  *metadata.Topic
	config func() (*config.Topic, error)
}

func (b *Broker) newTopicPlan(img *metadata.Image, t *metadata.Topic) *topicPlan {
	cfg, err := b.topicConfig(img, t.Name)
	return &topicPlan{img, t, func() (*config.Topic, error) { return cfg, err }}
}

func (o *opening) id() model.PartitionID {
	return model.PartitionID{Topic: o.topic.ID, Partition: o.r.Name.Partition}
}

func (o *opening) incarnation() int64 {
	return o.topic.Partitions[o.r.Name.Partition].Incarnation(o.r.b.o.NodeID)
}

// planAssigned returns the replicas and incarnations that are new on this broker. It follows dropObsolete.
func (b *Broker) planAssigned(d *metadata.Delta) (planned []*opening) {
	for i := range d.Topics {
		t := d.Topics[i].New
		if t == nil {
			continue
		}
		h := b.hostTopic(t)
		var plan *topicPlan
		for _, p := range d.Topics[i].Partitions {
			id := model.PartitionID{Topic: t.ID, Partition: p}
			if t.Partitions[p].Incarnation(b.o.NodeID) <= 0 || h.replica(p) != nil || b.work.pending[id] != nil {
				continue
			}
			if plan == nil {
				plan = b.newTopicPlan(d.New, t)
			}
			planned = append(planned, &opening{newHosted(b, h, p), plan, b.mayReplaceLostLog(d.New, t, p)})
		}
	}
	return planned
}

// queueAssigned brings the pending replicas in line with an image.
func (b *Broker) queueAssigned(d *metadata.Delta) {
	w := &b.work
	before := len(w.pending)
	for i := 0; i < len(d.Topics) && len(w.pending) > 0; i++ {
		t := &d.Topics[i]
		for p := 0; t.New == nil && p < len(t.Old.Partitions); p++ {
			delete(w.pending, model.PartitionID{Topic: t.Old.ID, Partition: int32(p)})
		}
		for _, p := range t.Partitions {
			id := model.PartitionID{Topic: t.New.ID, Partition: p}
			if o := w.pending[id]; o != nil && o.incarnation() != t.New.Partitions[p].Incarnation(b.o.NodeID) {
				delete(w.pending, id)
			}
		}
	}
	if len(w.pending) < before {
		w.queue = slices.DeleteFunc(w.queue, w.canceled)
	}
	for _, o := range b.planAssigned(d) {
		if w.pending == nil {
			w.pending = map[model.PartitionID]*opening{}
		}
		w.pending[o.id()], w.queue = o, append(w.queue, o)
	}
}

// open finds or creates the logs.
func (b *Broker) open(ctx context.Context, batch []*opening) {
	specs := make([]logstore.Spec, len(batch))
	for i, o := range batch {
		r, p := o.r, o.topic.Partitions[o.r.Name.Partition]
		specs[i] = logstore.Spec{
			Name: r.Name, TopicID: o.topic.ID, Incarnation: o.incarnation(), AssignedDir: p.Directory(b.o.NodeID), Config: o.config, Owner: r,
			ReplaceLost: o.replaceLost,
			InSync:      slices.Contains(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), b.o.NodeID),
			NewCopy:     o.img.MayHaveReplacedLog(p, b.o.NodeID),
			Lost:        b.missingFilesReporter(r.Name, p),
			EndInDoubt:  b.damagedJournalReporter(r.Name, p),
		}
	}
	for i, l := range b.store.Open(ctx, specs) {
		batch[i].r.Stored = l
	}
}

// activate completes replicas that have got their logs, and records those durably.
func (b *Broker) activate(batch []*opening) {
	logs := make([]*logstore.Log, len(batch))
	for i, o := range batch {
		r := o.r
		if logs[i] = r.Stored; r.Log() == nil {
			continue
		}
		r.compaction = b.compactor.NewReplica(r.Stored, r.Stored.CompactedOffset())
		r.erasure.noteOpened(r.Log(), r.Stored.CompactedOffset())
		r.tier.Set(o.topic.TierID)
		if r.electableThoughEmpty(o.img) {
			r.BeginRefill()
		}
	}
	b.store.Activate(logs)
}

// forEachPlan calls fn with the adjacent replicas that share a plan.
func forEachPlan(batch []*opening, fn func(*topicPlan, []*hosted)) {
	var rs []*hosted
	for i, o := range batch {
		if rs = append(rs, o.r); i+1 == len(batch) || batch[i+1].topicPlan != o.topicPlan {
			fn(o.topicPlan, rs)
			rs = nil
		}
	}
}

// host gives activated replicas the settings and roles of the newest image, which must still assign them.
func (b *Broker) host(batch []*opening) {
	d := metadata.Delta{New: b.newest.Load()}
	var c roleChanges
	forEachPlan(batch, func(plan *topicPlan, rs []*hosted) {
		t := metadata.TopicDelta{New: d.New.TopicByID(plan.topic.ID)}
		if plan.img != d.New {
			b.configure(t.New.Name, rs, d.New)
		}
		for _, r := range rs {
			if r.Log() != nil && plan.topic.TierID != t.New.TierID {
				r.tier.Set(t.New.TierID)
			}
			t.Partitions = append(t.Partitions, r.Name.Partition)
		}
		rs[0].topic.update(rs, nil)
		b.applyRoles(d.New, &t, &c)
		d.Topics = append(d.Topics, t)
	})
	b.passOn(&c)
	if b.expectsLogEndQueries(&d) {
		b.registration.HeartbeatNow()
	}
	b.announceLeaderships()
}
