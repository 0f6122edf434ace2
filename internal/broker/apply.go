package broker

import (
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Coordinator learns when this broker starts or stops leading a partition of its topic. Those calls come in order, from one goroutine, and
// must not block.
type Coordinator interface {
	Elected(partition, leaderEpoch int32)
	Resigned(partition, leaderEpoch int32)
	// WriteMarker appends a marker to a partition of the coordinator's topic, and commits or aborts the transaction's pending state there.
	// It calls done once, when the marker is committed or has failed.
	WriteMarker(partition int32, m model.Marker, done func(error))
}

// imageGate postpones images until one holds the registration of this process (broker.B1). Only Apply uses it.
type imageGate struct {
	open      bool
	postponed *metadata.Delta
}

// admit returns the change to apply, or nil. first is set when the gate opens.
func (g *imageGate) admit(d *metadata.Delta, registered bool) (_ *metadata.Delta, first bool) {
	if g.open {
		return d, false
	}
	if g.postponed != nil {
		d = g.postponed.Merge(d)
	}
	if !registered { // mutant: old-registration
		g.postponed = d
		return nil, false
	}
	g.open, g.postponed = true, nil
	return d, true
}

// Apply makes this broker host what the new image assigns to it, and then publishes the image (broker.B2). Changes must come in order, from one
// goroutine. A call waits for the disks.
func (b *Broker) Apply(d *metadata.Delta) {
	d, first := b.gate.admit(d, b.registration.RegisteredIn(d.New))
	if d == nil || b.ctx.Err() != nil {
		return
	}
	b.applying.Lock()
	defer b.applying.Unlock()
	start := time.Now()
	b.newest.Store(d.New)
	brokerConfigChanged := b.applyBrokerConfig(d)
	syncsChanged := b.applySyncPolicy(d, brokerConfigChanged)
	b.releaseRenamed(d)
	b.dropObsolete(d)
	b.store.Repair(b.o.NodeID, d)
	opened := b.openAssigned(d)
	reconfigured := b.reconfigured(d, brokerConfigChanged || syncsChanged)
	for _, h := range reconfigured {
		b.raiseMinInSync(h, d.New)
	}
	var c roleChanges
	for i := range d.Topics {
		if t := &d.Topics[i]; t.New != nil {
			b.applyRoles(d.New, t, &c)
		}
	}
	b.deleteReplicas(c.removed)
	for _, h := range reconfigured {
		b.configure(h, d.New)
	}
	b.follow(c.newSource...)
	b.registration.ReportDirs(c.dirUnknown...)
	b.image.Store(d.New)
	if first {
		b.registration.LogsOpened()
	}
	if d.HandedOver() {
		b.leaveKRaft(d.New)
	}
	if !first && d.New.TracksIntegrity() && !d.Old.TracksIntegrity() {
		b.recordProgress()
	}
	if shutdownBegins(d) || b.expectsLogEndQueries(d) {
		b.registration.HeartbeatNow()
	}
	for _, l := range c.leaderships {
		b.notifyCoordinator(l)
	}
	b.compactor.ImageApplied(d)
	if b.o.ImageChanged != nil {
		b.o.ImageChanged(d)
	}
	if opened > 0 {
		b.log.Debug("cluster image applied", zap.Int64("offset", d.New.Offset()), zap.Int("opened", opened), zap.Duration("took", time.Since(start)))
	}
}

// dropObsolete deletes the replicas of deleted topics, and sets aside those that a new incarnation replaces. New logs may need their
// folder names.
func (b *Broker) dropObsolete(d *metadata.Delta) {
	var deleted, replaced []*replica
	drop := func(r *replica) {
		r.retire()
		_, epoch := r.currentLeader()
		b.notifyCoordinator(leadership{tp: r.tp, epoch: epoch})
	}
	for i := range d.Topics {
		t := &d.Topics[i]
		if t.New == nil {
			for _, r := range b.unhostTopic(t.Old) {
				drop(r)
				deleted = append(deleted, r)
				b.notifyCoordinator(leadership{tp: r.tp, epoch: model.NoEpoch}) // a new topic of that name starts at epoch 0
			}
			continue
		}
		h := b.hostTopic(t.New)
		for _, p := range t.Partitions {
			if r := h.replica(p); r != nil && r.obsolete(d.New, t.New) {
				drop(r)
				replaced = append(replaced, r)
			}
		}
	}
	b.deleteReplicas(deleted)
	b.store.Replace(b.detach(replaced))
}

// releaseRenamed closes the replicas of topics that have lost their name to another, so that they are opened under the new one.
func (b *Broker) releaseRenamed(d *metadata.Delta) {
	for i := range d.Topics {
		if t := &d.Topics[i]; t.Renamed() {
			rs := b.unhostTopic(t.Old)
			for _, r := range rs {
				r.retire()
				b.notifyCoordinator(leadership{tp: r.tp, epoch: model.NoEpoch})
			}
			b.store.Release(b.detach(rs))
		}
	}
}

// deleteReplicas deletes the logs of retired replicas.
func (b *Broker) deleteReplicas(rs []*replica) { b.store.Delete(b.detach(rs)) }

// detach ends the fetching and compaction of retired replicas and returns their logs.
func (b *Broker) detach(rs []*replica) []*logstore.Log {
	b.unfollow(rs)
	logs := make([]*logstore.Log, len(rs))
	for i, r := range rs {
		if logs[i] = r.stored; r.compaction != nil {
			r.compaction.Remove()
		}
	}
	return logs
}

// openAssigned opens and hosts the replicas and incarnations that are new on this broker, and returns their number.
func (b *Broker) openAssigned(d *metadata.Delta) int {
	type topicReplicas struct {
		topic *metadata.Topic
		fresh []*replica
	}
	var topics []topicReplicas
	var fresh []*replica
	for i := range d.Topics {
		t := d.Topics[i].New
		if t == nil {
			continue
		}
		h, before := b.hostTopic(t), len(fresh)
		for _, p := range d.Topics[i].Partitions {
			if old := h.replica(p); t.Partitions[p].Incarnation(b.o.NodeID) > 0 && (old == nil || old.obsolete(d.New, t)) {
				fresh = append(fresh, newReplica(b, h, p))
			}
		}
		if len(fresh) > before {
			topics = append(topics, topicReplicas{t, fresh[before:]})
		}
	}
	specs := make([]logstore.Spec, 0, len(fresh)) // growing it would take five times its size
	for _, t := range topics {
		cfg := sync.OnceValues(func() (*config.Topic, error) { return b.topicConfig(d.New, t.topic.Name) })
		for _, r := range t.fresh {
			p := t.topic.Partitions[r.tp.Partition]
			specs = append(specs, logstore.Spec{
				Name: r.tp, TopicID: t.topic.ID, Incarnation: p.Incarnation(b.o.NodeID), AssignedDir: p.Directory(b.o.NodeID), Config: cfg, Owner: r,
				ReplaceLost: b.mayReplaceLostLog(d.New, t.topic, r.tp.Partition),
				InSync:      slices.Contains(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), b.o.NodeID),
				Lost:        b.missingFilesReporter(r.tp, p),
				EndInDoubt:  b.damagedJournalReporter(r.tp, p),
			})
		}
	}
	logs := b.store.Open(b.ctx, specs)
	for i, r := range fresh {
		r.stored = logs[i]
		r.prepare(d.New)
	}
	for _, t := range topics {
		b.hostTopic(t.topic).update(t.fresh, nil)
	}
	b.store.Activate(logs)
	return len(logs)
}

// prepare completes a new replica that has got its log.
func (r *replica) prepare(img *metadata.Image) {
	if r.log() != nil {
		r.compaction = r.b.compactor.NewReplica(r.stored, r.stored.CompactedOffset())
		r.noteRefill()
		r.setTier(img.TopicByID(r.stored.TopicID()).TierID)
		if r.electableThoughEmpty(img) {
			r.role.change(following, refilling)
		}
	}
}

// roleChanges collects the consequences of an image's roles, so that each kind is handled in one batch.
type roleChanges struct {
	leaderships []leadership
	newSource   []*replica // their leader or leader epoch has changed
	removed     []*replica
	dirUnknown  []registration.Replica
}

func (b *Broker) applyRoles(img *metadata.Image, t *metadata.TopicDelta, c *roleChanges) {
	b.applyTier(t, c)
	h := b.hostTopic(t.New)
	var removed []*replica
	for _, i := range t.Partitions {
		p, r := t.New.Partitions[i], h.replica(i)
		if r == nil {
			continue
		}
		assigned := p.HasReplica(b.o.NodeID)
		if assigned && r.compaction != nil {
			r.compaction.Update(p) // before setRole lets a new replica fetch
		}
		var change roleChange
		if !r.setProgress(p) {
			change = r.setRole(p, false)
		}
		if r.role.leads() && t.Old != nil && t.Old.Partition(i) != nil {
			b.stats.countISRChange(t.Old.Partition(i).ISR, p.ISR)
		}
		if change.leadership {
			c.leaderships = append(c.leaderships, leadership{tp: r.tp, epoch: p.LeaderEpoch, elected: r.role.leads()})
		}
		if !assigned {
			r.retire()
			removed = append(removed, r)
			continue
		}
		r.updateTrust(img, p)
		r.checkLeaving()
		if change.source {
			c.newSource = append(c.newSource, r)
		}
		if r.dirUnknown(img, p) {
			c.dirUnknown = append(c.dirUnknown, r)
		}
	}
	h.update(nil, removed)
	c.removed = append(c.removed, removed...)
}

// leadership is an election or a resignation, for a coordinator.
type leadership struct {
	tp      model.TopicPartition
	epoch   int32
	elected bool
}

func (b *Broker) notifyCoordinator(l leadership) {
	c := b.coordinators[l.tp.Topic]
	switch {
	case c == nil:
	case l.elected:
		c.Elected(l.tp.Partition, l.epoch)
	default:
		c.Resigned(l.tp.Partition, l.epoch)
	}
}

// shutdownBegins reports whether a broker starts a controlled shutdown in this change. It must wait until the heartbeats of all other
// brokers show that they know the new leaders.
func shutdownBegins(d *metadata.Delta) bool {
	leaving := func(img *metadata.Image, id int32) bool {
		b := img.Broker(id)
		return b != nil && b.InControlledShutdown
	}
	return slices.ContainsFunc(d.Brokers, func(id int32) bool { return leaving(d.New, id) && !leaving(d.Old, id) })
}
