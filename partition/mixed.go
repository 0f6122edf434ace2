package partition

import (
	"errors"
	"io"
	"os"
	"slices"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// A backup that is copied into a folder which is not empty leaves files of two times. If the newer manifest has survived, it shows which
// segments are outdated. Otherwise newer segments may be overwritten, and the log cannot be used.

var errMixed = errors.New("files of a backup were copied over newer ones, which can bring deleted keys back: stop the node, " +
	"move its log directory aside, and start it empty if other nodes have all its data; otherwise restore the backup into an empty " +
	"directory, which undoes the later writes and deletions that no other replica has")

// openSegments is seglog.Open without the segments that compaction has merged into another one. They would serve deleted keys,
// and hide the rest of the merged segment. m may be nil.
func (p opener) openSegments(m *manifest, ifEmpty int64) (log *seglog.Log, others []string, err error) {
	log, others, err = seglog.Open(&p.in, ifEmpty, &p.mu.Mutex)
	if err != nil || m == nil {
		return log, others, err
	}
	if err := m.refuseMixed(log, others); err != nil {
		log.Retire()
		return nil, nil, err
	}
	outdated := m.overlapping(log)
	if len(outdated) == 0 {
		return log, others, nil
	}
	log.Retire()
	for _, s := range outdated {
		if err := p.leaveOut(s, log.From(s.Base())[1].Base()); err != nil {
			return nil, nil, err
		}
	}
	if err := syncFolder(&p.in); err != nil {
		return nil, nil, err
	}
	return seglog.Open(&p.in, ifEmpty, &p.mu.Mutex)
}

// overlapping returns the segments that begin within a listed one. The files must confirm the manifest: the listed segment has its
// size, and another one begins at its end.
func (m *manifest) overlapping(log *seglog.Log) (found []*segment.Segment) {
	for _, listed := range m.Segments {
		from, after := log.From(listed.Base), log.From(listed.End)
		if from[0].Base() == listed.Base && from[0].Size() == listed.Size && after[0].Base() == listed.End && len(from) > len(after) {
			found = append(found, from[1:len(from)-len(after)]...)
		}
	}
	return found
}

// leaveOut sets a segment aside, because it may also be one that was given up as lost and has been found again.
func (p opener) leaveOut(s *segment.Segment, end int64) error {
	if p.setAside != nil && s.Size() > 0 {
		f, err := p.in.FS.Open(s.LogPath(), os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(p.setAside(s.Base(), end, io.NewSectionReader(f, 0, s.Size()), s.Size()), f.Close()); err != nil {
			return err
		}
	}
	return p.in.FS.Rename(s.LogPath(), s.Path(keptSuffix))
}

// refuseMixed fails if the log has gaps that only a second, newer summary allows. They would pass for damage, and their repair cannot
// bring back the tombstones for the older segments. A crash can leave two summaries as well, but only before there are such gaps.
func (m *manifest) refuseMixed(log *seglog.Log, names []string) error {
	summaries, gapsBelow := 0, m.GapsBelow
	for _, name := range names {
		if s, ok := seglog.ParseSummary(name); ok {
			summaries, gapsBelow = summaries+1, max(gapsBelow, s.GapsBelow)
		}
	}
	if summaries < 2 || gapsBelow == m.GapsBelow {
		return nil
	}
	isNew := func(h segment.Hole) bool {
		return h.To > m.Start && !slices.ContainsFunc(m.Damage, func(d [2]int64) bool { return d[0] < h.To && h.From < d[1] })
	}
	for segs := log.From(m.GapsBelow); len(segs) > 1 && segs[0].Base() < gapsBelow; segs = segs[1:] {
		if segs[1].Provisional() { // A power failure may have cost the segment its end.
			break
		}
		checker := segs[0].NewChecker()
		x := segment.Expect{Start: m.Start, GapsBelow: m.GapsBelow, End: segs[1].Base(), Size: segs[0].Size()}
		if _, err := checker.Run(nil, x, segment.Visitor{}); err != nil {
			return err
		}
		if slices.ContainsFunc(checker.Holes(), isNew) {
			return errMixed
		}
	}
	return nil
}
