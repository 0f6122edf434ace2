package controller

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"go.uber.org/zap"
)

// An absent replica blocks the removal of tombstones and markers on all others, because it must not miss them.
// compaction.coordination.replica.timeout.ms bounds that. After the timeout the replica gets a new incarnation, and its broker
// sets the old log aside when it returns. The same applies to a replica on a live broker whose directory has failed or whose log is
// damaged; it starts again at once in a working directory. An absence that outlasts a session is recorded in the image, so the
// timeout survives a controller failover.
//
// If no timeout is set, users' topics wait. The coordinators' topics cannot afford that, because each failover reads all that has
// collected there. Their leaders tell when a new copy has become cheaper than what they keep for the replica.

const cleanupPolicyKey = "cleanup.policy"

// releaseInterval is the time between two checks of an absent broker. A replica that was spared may have left the ELR since, or
// its topic may have become compacted.
const releaseInterval = time.Minute

// compacted reports whether a topic's cleanup.policy includes compact.
func (v *view) compacted(topic string) bool {
	if text, ok := v.topicSetting(topic, cleanupPolicyKey); ok {
		return slices.Contains(strings.Split(strings.ReplaceAll(text, " ", ""), ","), "compact")
	}
	return v.topicDefaults().CleanupCompact
}

// releaseCompacted renews a broker's offline replicas of compacted topics, except those that may hold the only copy of committed
// records.
func (v *view) releaseCompacted(id int32) []metadata.Record {
	var records []metadata.Record
	b := v.img.Broker(id)
	for t := range v.img.AllTopics() {
		if !v.compacted(t.Name) {
			continue
		}
		for i, p := range t.Partitions {
			if !awaitedInVain(p, b) {
				continue
			}
			c := v.newPartitionChange(t, int32(i))
			c.released = []int32{id}
			if r := c.record(); r != nil {
				records = append(records, r)
			}
		}
	}
	return records
}

// awaitedInVain reports whether compaction waits for a broker's replica that is out of sync and cannot catch up.
func awaitedInVain(p *metadata.Partition, b *metadata.Broker) bool {
	dir := p.Directory(b.ID)
	return p.HasReplica(b.ID) && !slices.Contains(p.ISR, b.ID) && dir != model.ReleasedDirectory && (b.Fenced || offline(b, dir))
}

// releaseCostly renews the replicas of a coordinator's topic that the leader finds cheaper to rebuild than to wait for. They must have
// been absent for delete.retention.ms, and enough others must be in sync (R16).
func (c *partitionChange) releaseCostly(replicas []metadata.Replica) {
	if !c.v.cfg.Cleaner.RebuildsWhenCheaper || !model.IsInternalTopic(c.topicName) {
		return
	}
	for _, r := range replicas {
		b := c.v.img.Broker(r.Broker)
		if b == nil || r != c.old.Replica(b.ID) || !awaitedInVain(c.old, b) || !c.v.awayForDeleteRetention(b, c.topicName) {
			continue
		}
		if !coord.MayRebuild(len(c.isr), c.minISR, slices.Contains(c.old.ELR, b.ID)) {
			continue
		}
		c.released = append(c.released, b.ID)
		c.integrity.Rebuilt = append(slices.Clone(c.integrity.Rebuilt), metadata.Replica{Broker: b.ID, Incarnation: c.incarnation})
		c.v.log.Warn("the tombstones and markers that wait for an offline replica are larger than the live data: compaction goes on without it, "+
			"and its broker has to fetch it anew", zap.String("topic", c.topicName), zap.Int32("partition", c.index), zap.Int32("broker", b.ID))
	}
}

// awayForDeleteRetention reports whether the metadata record an absence that has lasted for a topic's delete.retention.ms. After a stop of
// the whole cluster, a broker still gets a full session to reach this controller.
func (v *view) awayForDeleteRetention(b *metadata.Broker, topic string) bool {
	cfg, err := v.cfg.StoredTopic(v.img.Config(metadata.ResourceTopic, topic))
	if err != nil || b.AwaySince == 0 {
		return false
	}
	if b.Fenced && v.now.Sub(v.sessions.of(b.ID, b.Epoch, v.now).lastContact) < v.sessions.timeout {
		return false
	}
	return v.now.Sub(time.UnixMilli(b.AwaySince)) >= cfg.DeleteRetention
}

// offline reports whether a replica on a live broker is unusable and is not yet marked as released or missing.
func offline(b *metadata.Broker, dir model.UUID) bool {
	return !dirOnline(b, dir) && dir != model.ReleasedDirectory && dir != model.MissingDirectory
}

// hasOffline reports whether a live broker has an offline replica.
func (v *view) hasOffline(b *metadata.Broker) bool {
	for t := range v.img.AllTopics() {
		for _, p := range t.Partitions {
			if p.HasReplica(b.ID) && offline(b, p.Directory(b.ID)) {
				return true
			}
		}
	}
	return false
}

// since returns when this controller saw the broker fall silent or one of its replicas go offline. It is zero if nothing is
// absent.
func (e *session) since(b *metadata.Broker) time.Time {
	if b.Fenced {
		return e.lastContact
	}
	return e.offlineSince
}

// timedOut returns the brokers whose absence exceeds limit and that were not checked recently. next is when another one will be due,
// if ok. An absence that an earlier controller recorded counts, but a broker gets a full session to reach this controller.
func (s *sessions) timedOut(img *metadata.Image, limit time.Duration, now time.Time) (ids []int32, next time.Time, ok bool) {
	return s.due(img, now, func(b *metadata.Broker, e *session) time.Time {
		since := e.since(b)
		if noted := time.UnixMilli(b.AwaySince); b.AwaySince != 0 && noted.Before(since) {
			since = noted
		}
		at := latest(since.Add(limit), e.releaseAt)
		if b.Fenced {
			at = latest(at, e.lastContact.Add(s.timeout))
		}
		return at
	})
}

// unrecorded returns the absent brokers whose absence is not in the metadata yet. Its results are like those of away.
func (s *sessions) unrecorded(img *metadata.Image, now time.Time) (ids []int32, next time.Time, ok bool) {
	return s.due(img, now, func(b *metadata.Broker, e *session) time.Time {
		if b.AwaySince != 0 {
			return time.Time{}
		}
		return e.since(b).Add(s.timeout)
	})
}

// due returns the possibly absent brokers whose deadline has passed, and the next deadline. A zero deadline never passes.
func (s *sessions) due(img *metadata.Image, now time.Time, of func(*metadata.Broker, *session) time.Time) (ids []int32, next time.Time, ok bool) {
	for b := range img.Brokers() {
		e := s.of(b.ID, b.Epoch, now)
		if e.since(b).IsZero() {
			continue
		}
		switch at := of(b, e); {
		case at.IsZero():
		case !at.After(now):
			ids = append(ids, b.ID)
		case !ok || at.Before(next):
			next, ok = at, true
		}
	}
	return ids, next, ok
}

func latest(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// clearAbsence takes back what was noted of a broker.
func clearAbsence(b *metadata.Broker) []metadata.Record {
	if b.AwaySince == 0 {
		return nil
	}
	return []metadata.Record{&metadata.BrokerAwayRecord{ID: b.ID, Epoch: b.Epoch}}
}

func absenceDue(v *view, _ time.Time) time.Time {
	if v.cfg.Cleaner.ReplicaTimeout < 0 && !v.cfg.Cleaner.RebuildsWhenCheaper {
		return time.Time{}
	}
	return v.nowOrNext(v.sessions.unrecorded(v.img, v.now))
}

func releaseDue(v *view, _ time.Time) time.Time {
	if v.cfg.Cleaner.ReplicaTimeout < 0 {
		return time.Time{}
	}
	return v.nowOrNext(v.sessions.timedOut(v.img, v.cfg.Cleaner.ReplicaTimeout, v.now))
}

// nowOrNext turns the results of sessions.due into the due time of a task.
func (v *view) nowOrNext(ids []int32, next time.Time, _ bool) time.Time {
	if len(ids) > 0 {
		return v.now
	}
	return next
}

// recordAbsences writes down since when brokers are away. If controllers change often, none of them sees the whole absence.
func (v *view) recordAbsences() []metadata.Record {
	var records []metadata.Record
	ids, _, _ := v.sessions.unrecorded(v.img, v.now)
	for _, id := range ids {
		b := v.img.Broker(id)
		e := v.sessions.of(id, b.Epoch, v.now)
		if !b.Fenced && !v.hasOffline(b) {
			e.offlineSince = time.Time{} // until one of its directories or logs fails
			continue
		}
		records = append(records, &metadata.BrokerAwayRecord{ID: id, Epoch: b.Epoch, Since: e.since(b).UnixMilli()})
	}
	return records
}

// release gives new incarnations to the compacted replicas that have been offline for too long.
func (c *Controller) release(ctx context.Context) (more bool, err error) {
	l, now := &c.loop, time.Now()
	limit := l.effective.Cleaner.ReplicaTimeout
	if limit < 0 {
		return false, nil
	}
	ids, _, _ := l.sessions.timedOut(l.img, limit, now)
	for _, id := range ids {
		if records := c.taskView().releaseCompacted(id); len(records) > 0 {
			if _, err := c.submit(ctx, decision{records: records}); err != nil {
				return false, &taskError{zap.Int32("broker", id), err}
			}
			c.log.Warn("replicas are offline for too long: compaction goes on without them, and their broker has to fetch them anew",
				zap.Int32("broker", id), zap.Duration("limit", limit), zap.Int("partitions", len(records)))
		}
		b := l.img.Broker(id)
		e := l.sessions.of(id, b.Epoch, now)
		e.releaseAt = now.Add(releaseInterval)
		if !b.Fenced && !c.taskView().hasOffline(b) {
			e.offlineSince = time.Time{} // until one of its directories or logs fails
		}
	}
	return false, nil
}
