package broker

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Apache Kafka's controllers know no replica incarnations, so under them a broker decides by itself what becomes of a lost log.

// mayReplaceLostLog reports whether an empty log may take the place of a lost one. Another broker must have the committed records, or the
// topic must allow their loss. Otherwise the replica stays offline, because its directory may come back.
func (b *Broker) mayReplaceLostLog(img *metadata.Image, t *metadata.Topic, index int32) bool {
	self, p := b.o.NodeID, t.Partitions[index]
	switch {
	case img.Policy().Incarnations:
		return false
	case p.Leader != self && p.Leader != model.NoLeader && !slices.Contains(p.ISR, self):
		return true
	case len(p.Replicas) > 1: // an unclean election must prefer a replica that has records
		return false
	}
	cfg, err := b.topicConfig(img, t.Name)
	return err == nil && cfg.UncleanLeaderElection
}

// obsolete reports whether a new log must take the place of the replica's.
func (r *hosted) obsolete(img *metadata.Image, t *metadata.Topic) bool {
	incarnation := t.Partitions[r.Name.Partition].Incarnation(r.b.o.NodeID)
	return r.Stored.Incarnation() < incarnation || incarnation > 0 && r.Stored.Lost() && r.b.mayReplaceLostLog(img, t, r.Name.Partition)
}

// electableThoughEmpty reports whether an empty log may stand in for a lost one that is still in the ELR. The controller would elect it if
// the leader failed, and the leader would then truncate everything. So its directory is reported as lost until it has caught up.
func (r *hosted) electableThoughEmpty(img *metadata.Image) bool {
	if img.Policy().Incarnations || r.Log().LogEndOffset() > 0 {
		return false
	}
	p := img.Partition(r.Name)
	return p.Leader != model.NoLeader && slices.Contains(p.ELR, r.b.o.NodeID)
}

// leaveKRaft does what waited for kbroker's own controllers.
func (b *Broker) leaveKRaft(img *metadata.Image) {
	for r := range b.replicas {
		if r.Stored.Lost() {
			b.registration.ReportDirs(r)
		}
		if r.compaction != nil {
			r.updateTrust(img, img.Partition(r.Name))
			r.compaction.Update(r.State()) // The controllers can now store its progress.
			r.compaction.Check()
		}
	}
}
