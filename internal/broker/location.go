package broker

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Location implements registration.Replica.
func (r *hosted) Location() registration.Location {
	d := r.Stored.Dir()
	at := registration.Location{Dir: d.ID()}
	img, p := r.NewestState()
	// An outdated log is given up only while another replica leads. Until then it may be the best one that is left.
	replace := r.Is(replica.Outdated) && p.Leader != model.NoLeader && p.Leader != r.b.o.NodeID
	if d.ID().IsZero() || replace || r.Is(replica.Refilling, replica.Resigning) || d.Err() == nil && (r.Log() == nil || r.Log().Err() != nil) {
		at.Dir = model.LostDirectory
	}
	if replace || r.Stored.Lost() && img.Policy().Incarnations {
		at.LostIncarnation = r.Stored.Incarnation()
	}
	if img.Policy().Integrity && r.compaction != nil && !r.Is(replica.Retired) {
		at.Report = r.logReport(p)
	}
	return at
}

// logReport returns what the controller must know about an open log.
func (r *hosted) logReport(p *metadata.Partition) metadata.LogReport {
	if r.Is(replica.Yielding) {
		return metadata.LogReport{LeaderEpoch: r.YieldedIn(), Incomplete: true}
	}
	self := r.b.o.NodeID
	// A clean shutdown keeps a replica electable, but its files may have changed since.
	awaitsElection := slices.Contains(p.ELR, self) || p.Leader == model.NoLeader && slices.Contains(p.ISR, self)
	if awaitsElection && r.Log().LogEndOffset() < p.CommittedBelow() {
		return metadata.LogReport{LeaderEpoch: p.LeaderEpoch, Incomplete: true}
	}
	report := r.compaction.PendingRecord(metadata.Replica{Broker: self, Incarnation: r.Stored.Incarnation()})
	r.tier.AddToReport(&report, p)
	report.TierFloor = r.compaction.PendingFloor() // it comes last, because a download raises it
	return report
}

// reportLog has the Location of a replica sent to the controller.
func (b *Broker) reportLog(id model.PartitionID) {
	if r, err := b.lookup(TopicRef{ID: id.Topic}, id.Partition); err == nil {
		b.registration.ReportDirs(r)
	}
}

// dirUnknown reports whether the controller must be told the replica's location.
func (r *hosted) dirUnknown(img *metadata.Image, p *metadata.Partition) bool {
	self := r.b.o.NodeID
	known, at := p.Directory(self), r.Location()
	if at.LostIncarnation > 0 {
		return p.Incarnation(self) == at.LostIncarnation && known != model.MissingDirectory
	}
	if known == at.Dir {
		return at.Report.Incomplete
	}
	// If the recorded directory is offline, the controller already treats the replica as unusable, and should remember that directory.
	registered := img.Broker(self)
	return at.Dir != model.LostDirectory || known.IsZero() || registered != nil && slices.Contains(registered.LogDirs, known)
}
