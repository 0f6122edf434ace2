package broker

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/broker/salvage"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Coordinator learns when this broker starts or stops leading a partition of its topic. Those calls come in order, one at a time, and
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
// goroutine. Only the first call, and one that salvages a lost topic, wait longer than applyPatience for logs to be opened or deleted.
func (b *Broker) Apply(d *metadata.Delta) {
	d, first := b.gate.admit(d, b.registration.RegisteredIn(d.New))
	if d == nil || b.ctx.Err() != nil {
		return
	}
	findsFolders := first || salvage.Concerns(d)
	if !findsFolders {
		b.applying.Lock()
	} else if !b.lockWithoutLogWork() {
		return
	}
	defer b.applying.Unlock()
	b.changeReplicas(d, findsFolders)
	if b.work.start() {
		b.onDisk(func() { b.AwaitLogs(b.ctx, applyPatience) })
	}
	b.publish(d, first)
}

// changeReplicas gives the hosted replicas their settings and roles. It leaves the disks to logWorkLoop, unless the logs
// have to be found among existing folders.
func (b *Broker) changeReplicas(d *metadata.Delta, findsFolders bool) {
	b.newest.Store(d.New)
	b.tiered.Stamps.MetadataChanged()
	brokerConfigChanged := b.applyBrokerConfig(d)
	syncsChanged := b.applySyncPolicy(d, brokerConfigChanged)
	b.releaseRenamed(d)
	b.dropObsolete(d)
	if findsFolders {
		b.openAssigned(d)
	} else {
		b.queueAssigned(d)
	}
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
		b.configure(h.name, h.all(), d.New)
	}
	b.passOn(&c)
}

// publish shows the image to the handlers, and tells those who wait for it.
func (b *Broker) publish(d *metadata.Delta, first bool) {
	b.image.Store(d.New)
	if first {
		b.registration.LogsOpened()
	}
	if d.HandedOver() {
		b.leaveKRaft(d.New)
	}
	if shutdownBegins(d) || b.expectsLogEndQueries(d) {
		b.registration.HeartbeatNow()
	}
	b.announceLeaderships()
	b.compactor.ImageApplied(d)
	if b.o.ImageChanged != nil {
		b.o.ImageChanged(d)
	}
}

// dropObsolete gives up the replicas of deleted topics, and those that a new incarnation replaces.
func (b *Broker) dropObsolete(d *metadata.Delta) {
	var deleted, replaced []*hosted
	drop := func(r *hosted) {
		r.retire()
		_, epoch := r.CurrentLeader()
		b.notifyCoordinator(leadership{tp: r.Name, epoch: epoch})
	}
	for i := range d.Topics {
		t := &d.Topics[i]
		if t.New == nil {
			for _, r := range b.unhostTopic(t.Old) {
				drop(r)
				deleted = append(deleted, r)
				b.notifyCoordinator(leadership{tp: r.Name, epoch: model.NoEpoch}) // a new topic of that name starts at epoch 0
			}
			continue
		}
		h, before := b.hostTopic(t.New), len(replaced)
		for _, p := range t.Partitions {
			if r := h.replica(p); r != nil && r.obsolete(d.New, t.New) {
				drop(r)
				replaced = append(replaced, r)
			}
		}
		h.update(nil, replaced[before:])
	}
	b.deleteReplicas(deleted)
	b.work.unwanted.replaced = append(b.work.unwanted.replaced, b.detach(replaced)...)
}

// releaseRenamed closes the replicas of topics that have lost their name to another, so that they are opened under the new one.
func (b *Broker) releaseRenamed(d *metadata.Delta) {
	for i := range d.Topics {
		if t := &d.Topics[i]; t.Renamed() {
			rs := b.unhostTopic(t.Old)
			for _, r := range rs {
				r.retire()
				b.notifyCoordinator(leadership{tp: r.Name, epoch: model.NoEpoch})
			}
			b.store.Release(b.detach(rs))
		}
	}
}

// deleteReplicas queues the logs of retired replicas for deletion.
func (b *Broker) deleteReplicas(rs []*hosted) {
	b.work.unwanted.deleted = append(b.work.unwanted.deleted, b.detach(rs)...)
}

// detach ends the fetching and compaction of retired replicas and returns their logs.
func (b *Broker) detach(rs []*hosted) []*logstore.Log {
	b.unfollow(rs)
	logs := make([]*logstore.Log, len(rs))
	for i, r := range rs {
		if logs[i] = r.Stored; r.compaction != nil {
			r.compaction.Remove()
		}
	}
	return logs
}

// openAssigned opens and hosts the new replicas at once. The caller has used lockWithoutLogWork, and sets their roles.
func (b *Broker) openAssigned(d *metadata.Delta) {
	start := time.Now()
	b.work.takeUnwanted().dispose(b.store)
	b.store.Repair(b.o.NodeID, d)
	b.store.FinishDeletions(d.New.DeletedTopics())
	all := b.planAssigned(d)
	b.open(b.ctx, all)
	b.activate(all)
	forEachPlan(all, func(_ *topicPlan, rs []*hosted) { rs[0].topic.update(rs, nil) })
	b.log.Debug("logs opened", zap.Int64("offset", d.New.Offset()), zap.Int("count", len(all)), zap.Duration("took", time.Since(start)))
}

// roleChanges collects the consequences of an image's roles, so that each kind is handled in one batch.
type roleChanges struct {
	leaderships []leadership
	newSource   []*hosted // their leader or leader epoch has changed
	removed     []*hosted
	dirUnknown  []registration.Replica
}

// passOn tells the fetchers and the controller of new roles. announceLeaderships must follow.
func (b *Broker) passOn(c *roleChanges) {
	b.follow(c.newSource...)
	b.registration.ReportDirs(c.dirUnknown...)
	b.unannounced = append(b.unannounced, c.leaderships...)
}

func (b *Broker) applyRoles(img *metadata.Image, t *metadata.TopicDelta, c *roleChanges) {
	b.applyTier(t, c)
	h := b.hostTopic(t.New)
	var removed []*hosted
	for _, i := range t.Partitions {
		p, r := t.New.Partitions[i], h.replica(i)
		if r == nil {
			continue
		}
		assigned := p.HasReplica(b.o.NodeID)
		if assigned && r.compaction != nil {
			r.compaction.Update(p) // before Apply lets a new replica fetch
		}
		var change replica.RoleChange
		if !r.SetProgress(p) {
			change = r.Apply(p, t.New.MirroredBy(), false)
		}
		if r.Leads() && t.Old != nil && t.Old.Partition(i) != nil {
			b.stats.countISRChange(t.Old.Partition(i).ISR, p.ISR)
		}
		if change.Leadership {
			c.leaderships = append(c.leaderships, leadership{tp: r.Name, epoch: p.LeaderEpoch, elected: r.Leads()})
		}
		if !assigned {
			r.retire()
			removed = append(removed, r)
			continue
		}
		r.updateTrust(img, p)
		r.tier.CheckDownload()
		if change.Source {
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

// announceLeaderships notifies the coordinators, unless Image does not show the leaderships yet. Apply does it then.
func (b *Broker) announceLeaderships() {
	if b.Image() != b.newest.Load() {
		return
	}
	for _, l := range b.unannounced {
		b.notifyCoordinator(l)
	}
	b.unannounced = nil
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
