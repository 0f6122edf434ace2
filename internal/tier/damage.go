package tier

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

const (
	// maxSuspects bounds the damaged objects that a partition remembers. The others are reported again.
	maxSuspects = 1000
	// recheckInterval is the pause before an object that cannot be replaced is looked at again. Somebody may put it back.
	recheckInterval = 10 * time.Minute
)

// suspect is a live object that somebody could not read.
type suspect struct {
	id manifest.ID
	// confirmed is nil until this replica has verified the object. It then says what is wrong, and why that remains.
	confirmed error
	checkAt   time.Time
}

// ReportDamage has a live object verified. If it is damaged or missing, the replica keeps its own copy of the records,
// and the leader uploads them again.
func (p *Partition) ReportDamage(id manifest.ID, cause error) {
	p.mu.Lock()
	isNew := len(p.mu.suspects) < maxSuspects && p.suspectIndexLocked(id) < 0
	if isNew {
		p.mu.suspects = append(p.mu.suspects, suspect{id: id})
	}
	p.mu.Unlock()
	if isNew {
		p.m.rareLog.Warn("an object in the tier cannot be read and is verified", zap.Stringer("partition", p.name), zap.Error(cause))
		p.Refresh() // it may no longer be live
	}
}

// reportPlaceholders keeps the holes of a rebuilt manifest known after a restart or an election, even if nobody reads there.
func (p *Partition) reportPlaceholders(m *manifest.Manifest) {
	for i := range m.Objects {
		if o := &m.Objects[i]; o.IsPlaceholder() {
			p.reportHole(o)
		}
	}
}

func (p *Partition) reportHole(o *manifest.Object) {
	p.ReportDamage(o.ID, fmt.Errorf("no object has the offsets %d to %d", o.Base, o.End-1))
}

func (p *Partition) suspectIndexLocked(id manifest.ID) int {
	return slices.IndexFunc(p.mu.suspects, func(s suspect) bool { return s.id == id })
}

func (p *Partition) isSuspect(id manifest.ID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.suspectIndexLocked(id) >= 0
}

// replaced reports whether an object is known to be no longer live.
func (p *Partition) replaced(id manifest.ID) bool {
	m := p.Current()
	if m == nil {
		return false
	}
	_, live := m.Find(id)
	return !live
}

func (p *Partition) hasSuspects() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.mu.suspects) > 0
}

// firstSuspect returns the base offset of the first suspect object that ends above an offset.
func (p *Partition) firstSuspect(above int64) int64 {
	first, m := int64(math.MaxInt64), p.Current()
	if m == nil {
		return first
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.mu.suspects {
		// A copy of only a part is worth nothing, unless the rest lies below the log start.
		if o, live := m.Find(s.id); live && max(o.Base, p.replica.Log().LogStartOffset()) >= above {
			first = min(first, o.Base)
		}
	}
	return first
}

// dueSuspect forgets the suspects that are no longer live, and returns one that should be verified now.
func (p *Partition) dueSuspect() (o manifest.Object, ok bool) {
	m := p.Current()
	if m == nil || p.refresh.Load() {
		return o, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.suspects = slices.DeleteFunc(p.mu.suspects, func(s suspect) bool {
		_, live := m.Find(s.id)
		return !live
	})
	for _, s := range p.mu.suspects {
		if !s.checkAt.After(time.Now()) {
			return m.Find(s.id)
		}
	}
	return o, false
}

// recheckSuspectsLocked has all suspects verified again, because the replica may be able to replace them now.
func (p *Partition) recheckSuspectsLocked() {
	for i := range p.mu.suspects {
		p.mu.suspects[i].checkAt = time.Time{}
	}
}

func (p *Partition) scheduleRepair() {
	if _, due := p.dueSuspect(); due {
		p.m.transfers.Add(p)
	}
}

// repairOne verifies a suspect, and replaces it if it is damaged.
func (p *Partition) repairOne() {
	o, due := p.dueSuspect()
	if !due {
		return
	}
	defer p.Wake()
	pause := p.m.o.Config().TaskInterval
	l, err := p.reload(p.m.ctx) // the leader may have replaced it
	if err == nil {
		if _, live := l.Find(o.ID); !live {
			return
		}
		err = bucket.Verify(p.m.ctx, p.m.o.Store, p.id, &o)
	}
	var confirmed error
	if bucket.Damaged(err) {
		damage := err
		if err = p.replaceFromAnyCopy(l.Manifest, &o); errors.Is(err, errNoCopy) {
			pause = recheckInterval
		}
		confirmed = errors.Join(damage, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch i := p.suspectIndexLocked(o.ID); {
	case i < 0:
	case err == nil:
		p.mu.suspects = slices.Delete(p.mu.suspects, i, i+1)
	default:
		p.mu.suspects[i].checkAt = time.Now().Add(pause)
		if confirmed != nil {
			p.mu.suspects[i].confirmed = confirmed
		}
	}
}

var (
	errNoCopy       = errors.New("it cannot be uploaded again from here")
	errNotCompacted = errors.New("this broker's disk is not compacted as far as the tier yet")
)

// replaceFromAnyCopy tries the disk, and then the objects that a damaged one has replaced.
func (p *Partition) replaceFromAnyCopy(m *manifest.Manifest, o *manifest.Object) error {
	fromDisk := p.replace(o)
	t, err := p.leading()
	if fromDisk == nil || err != nil {
		return fromDisk
	}
	from, err := p.predecessors(t.ctx, m, o)
	if err != nil {
		return err
	}
	if done, err := p.restoreFrom(t.ctx, t, m, o, from); done || err != nil {
		return err
	}
	return fromDisk
}

// replace uploads the range of a damaged object again.
func (p *Partition) replace(o *manifest.Object) error {
	log := p.replica.Log()
	from := max(o.Base, log.LogStartOffset())
	t, err := p.leading()
	switch {
	case from >= o.End:
		return nil
	case from < log.LocalStart():
		return fmt.Errorf("%w: this broker no longer has the records", errNoCopy)
	case err != nil:
		return fmt.Errorf("%w: this broker has the records, but does not lead", errNoCopy)
	}
	return p.repairFromDisk(t, p.Current(), o, nil)
}

// repairFromDisk is replaceFromDisk for damage, which the operator has to hear of.
func (p *Partition) repairFromDisk(t *term, before *manifest.Manifest, o *manifest.Object, head []manifest.Object) error {
	err := p.replaceFromDisk(t, before, o, head)
	if err == nil {
		p.m.stats.replaced.Add(1)
		p.m.o.Logger.Warn("a damaged object in the tier was uploaded again", zap.Stringer("partition", p.name), zap.Stringer("object", o.ID))
	}
	return err
}

// replaceFromDisk replaces an object by head, which may be empty, and an upload of the rest of its range. head was made for the manifest before.
func (p *Partition) replaceFromDisk(t *term, before *manifest.Manifest, o *manifest.Object, head []manifest.Object) error {
	base := o.Base
	if len(head) > 0 {
		base = head[len(head)-1].End
	}
	compacted := p.replica.CompactedOffset() // a pass may raise it during the upload, and a repair may lower it
	clean := before != nil && o.Base < before.Compaction.CleanUpTo
	mayReplace := func(m *manifest.Manifest) error {
		if m == nil || !m.Compaction.MayReplaceFromDisk(o.Base, min(compacted, p.replica.CompactedOffset())) {
			return errNotCompacted
		}
		if !clean || len(head) > 0 {
			return requireNotCompactedSince(before, m, o)
		}
		return nil
	}
	if err := mayReplace(before); err != nil {
		return err
	}
	id, err := p.newID(t.ctx, t, base)
	if err != nil {
		return err
	}
	defer p.Abandon(id)
	from, first := max(base, p.replica.Log().LogStartOffset()), firstBatch{}
	if clean && len(head) == 0 { // An erasure may already count on the absence of these values, and no further pass is due.
		first.deletedBelow = from
	}
	entry, err := p.putFiltered(t, id, from, o.End, &first)
	if err != nil {
		return err
	}
	entry.Written = o.Written
	lossy := len(head) > 0 || from == o.Base && entry.Records < o.Records // The disk may have given records up.
	return p.swap(t.ctx, t, func(m *manifest.Manifest) error {
		return errors.Join(mayReplace(m), replaceDamaged(m, o, append(head, entry), lossy))
	})
}
