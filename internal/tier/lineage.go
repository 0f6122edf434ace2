package tier

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

// This file provides what a rebuild of the manifest and a restore need to know, and the batches in the tier do not show.

// Lineage returns what the footer of a new object that begins at base says of the tier. It is nil while there is no
// manifest. Call it after NewID.
func (p *Partition) Lineage(base int64) *object.Lineage {
	m := p.Current()
	if m == nil {
		return nil
	}
	l := object.LineageOf(m, base)
	start, _ := p.replica.ConfirmedLogStart()
	l.LogStart = max(l.LogStart, start)
	return l
}

// recordStart stores a log start that no upload has carried. Without it, a rebuild would bring deleted records back, and
// take expired objects for lost ones.
func (p *Partition) recordStart(t *term) error {
	m := p.Current()
	if m == nil || m.Claim.LeaderEpoch != t.Epoch || m.LogStart <= t.recordedStart.Load() {
		return nil
	}
	if err := bucket.PutStart(t.ctx, p.m.o.Store, p.id, m.LogStart); err != nil {
		return err
	}
	t.recordedStart.Store(m.LogStart)
	return nil
}

// LogEnds returns the ends of the partitions that the broker leads, for a backup.
func (m *Manager) LogEnds() (topics []tierapi.TopicEnds) {
	byTier := map[model.UUID]map[int32]tierapi.PartitionEnds{}
	for _, p := range m.open() {
		if _, err := p.leading(); err != nil {
			continue
		}
		if byTier[p.id.Topic] == nil {
			byTier[p.id.Topic] = map[int32]tierapi.PartitionEnds{}
			topics = append(topics, tierapi.TopicEnds{Tier: p.id.Topic, Partitions: byTier[p.id.Topic]})
		}
		mark, _ := p.replica.Log().TierMark()
		ends := tierapi.PartitionEnds{Uploaded: mark.End > 0}
		if o := p.replica.Log().Offsets(); o.LogEnd > o.LogStart {
			ends.Log = o.LogEnd
		}
		byTier[p.id.Topic][p.id.Partition] = ends
	}
	return topics
}
