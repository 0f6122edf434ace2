package logstore

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/salvage"
	"github.com/kbroker/kbroker/internal/metadata"
)

// repair is a salvage.Repair between Store.Repair and the next Activate.
type repair struct {
	*salvage.Repair
	err   error
	homes map[model.TopicPartition]salvage.Replica
}

// Repair finds the folders of topics that the first release has lost (see internal/broker/salvage). Call it before Open, with every change
// of the image that salvage.Concerns.
func (s *Store) Repair(nodeID int32, d *metadata.Delta) {
	open := sync.OnceValue(func() map[model.UUID]bool {
		ids := map[model.UUID]bool{}
		for _, l := range s.logs() {
			ids[l.topicID] = true
		}
		return ids
	})
	r, err := salvage.Begin(salvage.Options{NodeID: nodeID, Dirs: s.o.Dirs, IsOpen: func(id model.UUID) bool { return open()[id] }, Logger: s.o.Logger}, d)
	if r == nil {
		return
	}
	s.repair = &repair{Repair: r, err: err, homes: map[model.TopicPartition]salvage.Replica{}}
	for _, replica := range r.Replicas {
		s.repair.homes[replica.TopicPartition] = replica
	}
	s.unclaimed.Lock()
	defer s.unclaimed.Unlock()
	for _, moved := range r.Vacated {
		found := s.unclaimed.live[moved.TopicPartition]
		if i := slices.IndexFunc(found, func(f folder) bool { return f.Path == moved.Path }); i >= 0 {
			found[i].dir.folders.Add(-1)
			s.unclaimed.live[moved.TopicPartition] = slices.Delete(found, i, i+1)
		}
	}
}

// findRepaired returns the folder that the repair has given a replica, or the zero value if the replica is not concerned.
func (s *Store) findRepaired(spec *Spec) (home, error) {
	r := s.repair
	if r == nil || !slices.Contains(r.Topics, spec.TopicID) {
		return home{}, nil
	}
	if r.err != nil {
		return home{dir: s.dirs[0]}, fmt.Errorf("the folders of a lost topic cannot be put back; the next start tries again: %w", r.err)
	}
	replica, ok := r.homes[spec.Name]
	if !ok {
		return home{}, nil
	}
	d := s.dirs[slices.Index(s.o.Dirs, replica.Dir)]
	if replica.Path == "" {
		return home{dir: d}, errLost
	}
	d.folders.Add(1)
	return home{dir: d, path: replica.Path, repaired: true}, nil
}

// commitRepair ends a repair. If a checkpoint cannot be written, the next start repeats it.
func (s *Store) commitRepair() {
	r := s.repair
	if s.repair = nil; r == nil {
		return
	}
	err := r.err
	for _, d := range s.dirs {
		for k := range kindCount {
			err = errors.Join(err, s.save(d, k))
		}
	}
	if err == nil {
		err = r.Commit()
	}
	if err != nil {
		s.o.Logger.Error("the repair of a lost topic's folders is not complete; the next start repeats it", zap.Error(err))
	}
}

// Release closes logs whose owners have stopped using them, and leaves their folders to the next Repair.
func (s *Store) Release(logs []*Log) {
	for _, l := range logs {
		l.giveUp()
		if p := l.Partition(); p != nil {
			l.leaveJournal()
			p.Abandon()
			l.dir().folders.Add(-1)
		}
	}
	s.forget(logs)
}
