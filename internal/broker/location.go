package broker

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Location implements registration.Replica.
func (r *replica) Location() registration.Location {
	d := r.stored.Dir()
	at := registration.Location{Dir: d.ID()}
	if d.ID().IsZero() || r.role.is(refilling, resigning) || d.Err() == nil && (r.log() == nil || r.log().Err() != nil) {
		at.Dir = model.LostDirectory
	}
	if r.stored.Lost() && r.b.newest.Load().Policy().Incarnations {
		at.LostIncarnation = r.stored.Incarnation()
	}
	return at
}

// dirUnknown reports whether the controller must be told the replica's location.
func (r *replica) dirUnknown(img *metadata.Image, p *metadata.Partition) bool {
	self := r.b.o.NodeID
	known, at := p.Directory(self), r.Location()
	if at.LostIncarnation > 0 {
		return p.Incarnation(self) == at.LostIncarnation && known != model.MissingDirectory
	}
	if known == at.Dir {
		return false
	}
	// If the recorded directory is offline, the controller already treats the replica as unusable, and should remember that directory.
	registered := img.Broker(self)
	return at.Dir != model.LostDirectory || known.IsZero() || registered != nil && slices.Contains(registered.LogDirs, known)
}
