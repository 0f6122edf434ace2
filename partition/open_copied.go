package partition

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"github.com/kbroker/kbroker/partition/segment"
)

// These steps of Open are for files that an operator has copied into the folder.

// openSegments is localLog.openSegments, with the checks of manifest_backups.go. It leaves out the segments that compaction has merged into
// another one. Say that segment 0 now reaches to offset 200, and that the old segment 100 is back. That would serve deleted keys, and hide the
// rest of segment 0.
func (o *opener) openSegments() (err error) {
	log, m := &o.p.log, o.manifest
	_, ifEmpty := o.findStarts(0)
	o.otherFiles, err = log.openSegments(ifEmpty, &o.p.mu)
	if err != nil || m == nil {
		return err
	}
	if err := cmp.Or(m.refuseOlderSegments(log), m.refuseNewerSegments(log, o.otherFiles)); err != nil {
		return err
	}
	outdated := m.overlapping(log)
	if len(outdated) == 0 {
		return nil
	}
	log.release()
	for _, s := range outdated {
		if err := o.leaveOut(s, log.From(s.Base())[1].Base()); err != nil {
			return err
		}
	}
	if err := log.syncFolder(); err != nil {
		return err
	}
	o.otherFiles, err = log.openSegments(ifEmpty, &o.p.mu)
	return err
}

// leaveOut sets a segment aside, because it may also be one that was given up as lost and has been found again.
func (o *opener) leaveOut(s *segment.Segment, end int64) error {
	files := o.p.log.fs()
	if o.SetAside != nil && s.Size() > 0 {
		f, err := files.Open(s.LogPath(), os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(o.SetAside(s.Base(), end, io.NewSectionReader(f, 0, s.Size()), s.Size()), f.Close()); err != nil {
			return err
		}
	}
	return files.Rename(s.LogPath(), s.Path(keptSuffix))
}

// adoptPutBack finds batches where the manifest has damage. Indexes and producers were derived without them, so it corrects those
// as a repair does. The manifest changes only afterwards, so a crash repeats this.
func (o *opener) adoptPutBack(ctx context.Context) error {
	var last *segment.Segment
	for _, d := range o.knownDamage {
		for _, s := range o.p.log.From(d[0]) {
			if s.Base() >= d[1] {
				break
			}
			found, ok, err := s.Find(d[0])
			if ok && found.Header.BaseOffset < d[1] && s != last {
				last, err = s, o.deriveAgain(ctx, s)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *opener) deriveAgain(ctx context.Context, s *segment.Segment) error {
	p := o.p
	producers, err := p.history.producersAt(s.Base())
	if err != nil {
		return err
	}
	x, _ := p.holes.expect(s) // Nothing else changes the log yet.
	r := repair{p: p, want: offsetRange{s.Base(), x.End}, end: x.End, generation: p.Generation(), producers: producers}
	return r.correctFrom(ctx, s.Base())
}
