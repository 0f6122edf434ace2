package tier

import (
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/object"
)

// A manifest can be rebuilt from the objects. This file stores beside it what they would not show otherwise.

func (m *Manager) writesLineage() bool { return m.o.WritesLineage != nil && m.o.WritesLineage() }

// Lineage returns what the footer of a new object that begins at base says of the tier. It is nil until the cluster has the
// feature level for it. Call it after NewID.
func (p *Partition) Lineage(base int64) *object.Lineage {
	m := p.Current()
	if m == nil || !p.m.writesLineage() {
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
	if m == nil || m.Claim.LeaderEpoch != t.epoch || m.LogStart <= t.recordedStart.Load() || !p.m.writesLineage() {
		return nil
	}
	if err := bucket.PutStart(t.ctx, p.m.o.Store, p.id, m.LogStart); err != nil {
		return err
	}
	t.recordedStart.Store(m.LogStart)
	return nil
}
