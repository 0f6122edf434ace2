package sim

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
)

const metadataLogDir = "/meta/__cluster_metadata-0"

// damagesMetadata selects the runs in which metadata logs are damaged. They have no power failures and a static quorum.
func (w *world) damagesMetadata(seed uint64) bool {
	return w.scenario.name == "replication" && seed%4 == 1
}

func (w *world) enableMetadataDamage() {
	w.powerFails = false
	w.faults = append(w.faults, slices.Repeat([]fault{w.damageMetadata}, len(w.faults))...)
}

// metadataDamage is one course of that fault.
type metadataDamage struct {
	w *world
	// victim loses its log. It and the leader have entries that behind lacks.
	victim, leader, behind *node
}

// damageMetadata flips a bit in a voter's metadata log at the worst moment: one voter lags, and the leader fails too. The leader
// may come back just long enough to say where its log ends, and the damaged voter may restart after that.
func (w *world) damageMetadata(n *node) func() {
	d := &metadataDamage{w: w, victim: n}
	for _, other := range w.nodes {
		switch {
		case !other.isUndisturbed() || other.life.control.quorum.Refetching():
			w.faultCounts.skip("a second damaged metadata log may need the operator")
			return nil
		case other == n:
		case other.life.control.quorum.Leadership().Active:
			d.leader = other
		default:
			d.behind = other
		}
	}
	if d.leader == nil || d.behind == nil || w.damagingMetadata { // Nobody is behind if a deposed leader still takes itself for active.
		w.faultCounts.skip("the controllers did not have the roles that damage to the metadata needs")
		return nil
	}
	w.damagingMetadata = true
	w.ends = append(w.ends, d.end)
	d.isolate(true)
	d.after(3*time.Second, d.strike) // the broker that is cut off gets fenced meanwhile
	return nil
}

func (n *node) isUndisturbed() bool { return n.life != nil && !n.life.stopped && !n.life.leaving }

// after schedules the next step, which is left out once the faults have ended.
func (d *metadataDamage) after(delay time.Duration, step func()) {
	d.w.schedule(nil, delay, func() {
		if !d.w.safe {
			step()
		}
	})
}

func (d *metadataDamage) isolate(cut bool) {
	for _, other := range d.w.nodes {
		if other != d.behind {
			d.w.net.setCut(other.id, d.behind.id, cut)
		}
	}
}

func (d *metadataDamage) strike() {
	w := d.w
	if !d.victim.isUndisturbed() || !d.leader.isUndisturbed() {
		d.end()
		return
	}
	d.leader.kill()
	d.victim.kill()
	w.note(d.victim, "has a flipped bit in its metadata log")
	if err := flipMetadataBit(d.victim.meta); err != nil && !vfs.IsNoSpace(err) { // on a full disk this is only a crash
		w.fail("the metadata log of node %d cannot be damaged: %v", d.victim.id, err)
	}
	d.victim.restart()
	if w.chance(300) {
		d.isolate(false)
		d.after(6*time.Second, d.end)
		return
	}
	d.leader.restart()
	d.after(2*raftTick, func() {
		if d.leader.isUndisturbed() {
			d.leader.kill()
		}
		d.isolate(false)
		d.after(2*raftTick, d.restartVictim)
	})
}

func (d *metadataDamage) restartVictim() {
	if d.w.chance(500) && d.victim.isUndisturbed() {
		d.victim.kill()
		d.victim.restart()
	}
	d.after(6*time.Second, d.end)
}

func (d *metadataDamage) end() {
	d.w.damagingMetadata = false
	d.isolate(false)
	d.leader.restart()
	d.victim.restart()
}

// flipMetadataBit damages the first frame of the newest snapshot, or else of the oldest segment.
func flipMetadataBit(disk vfs.FS) error {
	names, err := vfs.ReadNames(disk, metadataLogDir)
	names = slices.DeleteFunc(names, func(name string) bool { return !quorum.OwnsFile(name) })
	if err != nil || len(names) == 0 {
		return errors.Join(err, errors.New("no file"))
	}
	name := names[0]
	for _, other := range names {
		if strings.HasSuffix(other, ".snapshot") {
			name = other
		}
	}
	path := metadataLogDir + "/" + name
	content, err := vfs.ReadFile(disk, path)
	if err != nil {
		return err
	}
	content[22] ^= 1
	return vfs.WriteFileAtomic(disk, path, content)
}

// verifyNothingCommittedIsLost checks that a new active controller has all the metadata that any node has applied.
func (w *world) verifyNothingCommittedIsLost(process *life) {
	q := process.control.quorum
	if l := q.Leadership(); l.Active && l.Epoch > w.image.Epoch() && q.Image().Offset() <= w.image.Offset() {
		w.fail("node %d leads in epoch %d with %d entries, but %d were committed", process.node.id, l.Epoch, q.Image().Offset(), w.image.Offset())
	}
}
