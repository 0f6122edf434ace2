package tier

import (
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// A lookup shows only an object's size. So before a leader drops a segment, it downloads the objects that hold it and
// verifies their checksums: this is the last moment at which it can replace them. Followers rely on that, or each
// object would be downloaded once for every replica. They may drop first, so a former leader keeps the duty for what
// was uploaded by the end of its term. After a restart a replica does not know whether it has led, and assumes so.

// verification is the progress of that work. Partition.mu guards it.
type verification struct {
	// The objects are intact up to doneTo, and a drop waits for those below wantedBelow.
	doneTo, wantedBelow int64
	// ledUpTo is the end of the tier when the replica last stopped leading, and at least the log end at its start.
	ledUpTo int64
	// err is why the last download has failed.
	err error
}

// verifiedBelow returns how many of the offsets below an offset may be dropped, and has the others verified.
func (p *Partition) verifiedBelow(below int64) (int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := &p.mu.verification
	v.doneTo, v.wantedBelow = max(v.doneTo, p.replica.Log().LocalStart()), below
	if p.term.Load() == nil {
		v.wantedBelow = min(below, v.ledUpTo)
	}
	if v.doneTo >= v.wantedBelow {
		return below, nil
	}
	p.m.verifications.Add(p)
	return v.doneTo, v.err
}

// nextToVerify leaves a suspect to damage.go.
func (p *Partition) nextToVerify() (o manifest.Object, ok bool) {
	m := p.Current()
	p.mu.Lock()
	defer p.mu.Unlock()
	v := &p.mu.verification
	if m == nil || v.doneTo >= v.wantedBelow {
		return o, false
	}
	rest := m.From(v.doneTo)
	if len(rest) == 0 || p.suspectIndexLocked(rest[0].ID) >= 0 {
		return o, false
	}
	return rest[0], true
}

// verifyOne verifies one object. The round that follows queues the next, so partitions take turns.
func (p *Partition) verifyOne() {
	o, ok := p.nextToVerify()
	if !ok {
		return
	}
	err := bucket.Verify(p.m.ctx, p.m.o.Store, p.id, &o)
	if bucket.Damaged(err) {
		p.ReportDamage(o.ID, err)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	v := &p.mu.verification
	if v.err = err; err == nil {
		v.doneTo = max(v.doneTo, o.End)
		p.Wake()
	}
}
