package logstore

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// saveIncarnations lists the replicas of every directory. In a full directory the replicas that are not listed yet go offline, because
// their loss would go unnoticed.
func (s *Store) saveIncarnations() {
	s.markDirty(incarnations)
	for _, d := range s.dirs {
		err := s.save(d, incarnations)
		if err == nil {
			continue
		}
		d.checkpointing.Lock()
		unlisted := slices.DeleteFunc(s.openLogsIn(d), func(l *Log) bool { return d.savedIncarnation(l.name) == l.incarnation })
		d.checkpointing.Unlock()
		for _, l := range unlisted {
			l.fail(err)
		}
	}
}

// addIncarnations is saveIncarnations after logs were added. It edits the lists in memory, because building them anew for every new topic
// costs many times as much as writing them. So after the first Activate, a reader of the lists must hold dir.checkpointing.
func (s *Store) addIncarnations(added []*Log) {
	gone := s.gone
	s.gone = nil
	if slices.ContainsFunc(s.dirs, func(d *dir) bool { return !d.offline() && !d.editIncarnations(gone, added) }) {
		s.saveIncarnations()
	}
}

// editIncarnations reports whether the file is up to date afterwards. If not, the list in memory has none of the added logs.
func (d *dir) editIncarnations(gone []goneLog, added []*Log) bool {
	d.checkpointing.Lock()
	defer d.checkpointing.Unlock()
	f, list, changed := &d.checkpoints[incarnations], d.saved(incarnations), false
	if list == nil || f.dirty.Load() {
		return false
	}
	for _, g := range slices.Backward(gone) { // a topic's list shrinks fastest from its end
		if g.dir == d {
			list.Delete(g.name)
			changed = true
		}
	}
	added = slices.DeleteFunc(slices.Clone(added), func(l *Log) bool { return l.dir() != d || !l.created() })
	for _, l := range added {
		list.Set(l.name, l.incarnation)
	}
	if !changed && len(added) == 0 {
		return true
	}
	if f.uncertain = d.WriteCheckpoint(fileNames[incarnations], list) != nil; f.uncertain { // the caller's next attempt reports it
		for _, l := range slices.Backward(added) {
			list.Delete(l.name)
		}
	}
	return !f.uncertain
}

// goneLog is a deleted log that its directory may still list.
type goneLog struct {
	dir  *dir
	name model.TopicPartition
}
