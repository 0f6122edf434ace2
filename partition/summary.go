package partition

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// Without a manifest, lost first segments would look like retention, and the other replicas would delete their copies. So the
// manifest's offsets are also kept in a seglog.Summary. It changes whenever the manifest does, and partition.P8 holds for both. The log start
// checkpoint cannot serve, because it is written only after a deletion.

// findSummary looks for the summary among the files of the log. If a crash has left several, none counts.
func (p *Partition) findSummary(names []string) (summary seglog.Summary, ok bool, err error) {
	var found []string
	for _, name := range names {
		if s, isSummary := seglog.ParseSummary(name); isSummary {
			summary, found = s, append(found, name)
		}
	}
	if len(found) == 1 {
		p.mu.manifest.summary, p.mu.manifest.mayExist = found[0], true
		return summary, true, nil
	}
	for _, name := range found {
		p.mu.manifest.mayExist = true // so that the next change syncs the removal
		err = errors.Join(err, p.in.FS.Remove(filepath.Join(p.in.Dir, name)))
	}
	return summary, false, err
}

// manifestFrom returns what is still known of a lost manifest. The epochs must have been read from their file.
func (p *Partition) manifestFrom(s seglog.Summary) *manifest {
	return &manifest{
		Version: manifestVersion, Start: s.Start, End: s.End, GapsBelow: s.GapsBelow,
		Epochs: p.epochsBelowLocked(s.End), EpochsFrom: math.MaxInt64, Damage: p.suspectGaps(s),
	}
}

// suspectGaps returns nothing if the log has as many segments as its summary counts. Otherwise one is lost, and among compacted
// segments nothing shows where. So it returns the last offset before each segment, which makes a hole of every gap there.
func (p *Partition) suspectGaps(summary seglog.Summary) (suspects [][2]int64) {
	var found int64
	for _, s := range p.log.From(summary.Start) {
		if s.Base() < summary.ListedEnd && s.Size() > 0 {
			found++
		}
		if s.Base() > summary.Start && s.Base() <= summary.GapsBelow {
			suspects = append(suspects, [2]int64{s.Base() - 1, s.Base()})
		}
	}
	if found >= summary.Listed { // mutant: uncounted-segments
		return nil
	}
	return suspects
}

func (m *manifest) summary() seglog.Summary {
	s := seglog.Summary{Start: m.Start, End: m.End, GapsBelow: m.GapsBelow, Listed: int64(len(m.Segments))}
	if s.Listed > 0 {
		s.ListedEnd = m.Segments[s.Listed-1].End
	}
	return s
}

// summarizeLocked makes the summary agree with a manifest. After an error the old one remains. The caller holds changing.
func (p *Partition) summarizeLocked(m *manifest) error {
	old, name := p.mu.manifest.summary, m.summary().FileName()
	if name == old {
		return nil
	}
	path, err := filepath.Join(p.in.Dir, name), fs.ErrNotExist
	if old != "" {
		err = p.in.FS.Rename(filepath.Join(p.in.Dir, old), path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		_ = vfs.WriteFile(p.in.FS, path, nil) // a missing summary claims nothing
	} else if err != nil {
		return err
	}
	p.mu.manifest.summary = name
	return nil
}
