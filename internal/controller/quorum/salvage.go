package quorum

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Remains is what can be read of a stopped member's log.
type Remains struct {
	// Image is the state after the last entry that can be read and applied. That entry may be uncommitted.
	Image *metadata.Image
	// Voters are the nodes that have voted in the snapshot or were added after it, in no order. Some may have been removed since.
	Voters []int32
	// Damage says why the image ends before the log does, or is nil.
	Damage error
}

// Salvage reads as much as it can of the log in dir and of its damaged copies, and returns the newest state. It changes nothing.
// It fails only if a file cannot be read, or is another node's or of a later version.
func Salvage(fsys vfs.FS, dir string, nodeID int32) (Remains, error) {
	copies, err := DamagedCopies(fsys, dir)
	if err != nil {
		return Remains{}, err
	}
	best := Remains{Image: metadata.Empty()}
	var damage error
	for _, path := range append(copies, dir) {
		r := Remains{Image: metadata.Empty()}
		err := r.read(fsys, path, nodeID)
		if errors.Is(err, ErrCorrupt) {
			damage = err
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return Remains{}, err
		}
		if positionOf(r.Image).compare(positionOf(best.Image)) >= 0 {
			best = r
		}
	}
	best.Damage = damage
	return best, nil
}

func positionOf(img *metadata.Image) position {
	return position{uint64(max(0, img.Offset())), uint64(max(0, img.Epoch()))}
}

// read advances r up to the first error that it cannot get around.
func (r *Remains) read(fsys vfs.FS, dir string, nodeID int32) error {
	snap, damage := loadSnapshot(fsys, dir)
	if damage != nil && !errors.Is(damage, ErrCorrupt) {
		return damage
	}
	if snap != nil {
		r.Image, r.Voters = snap.image, nodesOf(snap.conf.GetVoters())
	}
	_, log, err := replayWAL(fsys, dir, nodeID)
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
	damage = errors.Join(damage, err)
	for _, e := range log.entries {
		switch at := positionOf(r.Image); {
		case e.GetIndex() == at.index && e.GetTerm() != at.term:
			return damage // a leader's snapshot has replaced these entries
		case e.GetIndex() <= at.index:
			continue
		case e.GetIndex() > at.index+1:
			return errors.Join(damage, fmt.Errorf("%s: the entries before %d are missing: %w", dir, e.GetIndex(), ErrCorrupt))
		}
		change, batch, err := decodeChange(e)
		if err != nil {
			return err
		}
		img, _, err := applyRecords(r.Image, batch, int64(e.GetIndex()), int32(e.GetTerm()))
		if errors.Is(err, metadata.ErrMismatch) {
			err = fmt.Errorf("%w: %w", err, ErrCorrupt)
		}
		if err != nil {
			return fmt.Errorf("%s: entry %d: %w", dir, e.GetIndex(), err)
		}
		r.Image = img
		if change != nil {
			for _, c := range change.AsV2().GetChanges() {
				r.Voters = append(r.Voters, nodeOf(c.GetNodeId()))
			}
		}
	}
	return damage
}

// lastWritten returns the newest position that the intact parts of a damaged log show, those behind the damage included.
func lastWritten(fsys vfs.FS, dir string) (end position) {
	// What cannot be read shows nothing, so errors change nothing here.
	if snapshots, _ := listSnapshots(fsys, dir); len(snapshots) > 0 {
		end = snapshots[len(snapshots)-1]
	}
	numbers, _ := listNumbered(fsys, dir, segmentSuffix)
	for _, n := range numbers {
		b, _ := vfs.ReadFile(fsys, (&wal{dir: dir}).path(n))
		_, payload, b, _ := cutFrame(b, 0)
		h, err := decodeHead(payload)
		if err != nil {
			continue
		}
		for at, found := laterFrame(b, h.salt, 0); found; at, found = laterFrame(b, h.salt, 0) {
			_, payload, b, _ = cutFrame(b[at:], h.salt)
			a, err := decodeAppended(payload)
			if err != nil || len(a.entries) == 0 {
				continue
			}
			e := a.entries[len(a.entries)-1]
			if p := (position{e.GetIndex(), e.GetTerm()}); p.compare(end) > 0 {
				end = p
			}
		}
	}
	return end
}
