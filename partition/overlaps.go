package partition

import (
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// openSegments is seglog.Open without the segments that compaction has merged into another one. They come back when files of a backup
// are copied into the folder, and would serve deleted keys and hide the rest of the merged segment. m may be nil.
func (p opener) openSegments(m *manifest, ifEmpty int64) (log *seglog.Log, others []string, err error) {
	log, others, err = seglog.Open(&p.in, ifEmpty, &p.mu.Mutex)
	if err != nil || m == nil {
		return log, others, err
	}
	outdated := m.overlapping(log)
	if len(outdated) == 0 {
		return log, others, nil
	}
	log.Retire()
	for _, s := range outdated {
		if err := p.in.FS.Rename(s.LogPath(), p.manifest.path(segment.FileName(s.Base(), keptSuffix))); err != nil {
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
