package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// create makes the folder of a new log. If that fails in one directory it tries the next. No lock is held during disk access, because
// many logs are created in parallel.
func (s *Store) create(spec *Spec) (home, error) {
	candidates := slices.DeleteFunc(slices.Clone(s.dirs), (*dir).offline)
	if len(candidates) == 0 {
		return home{dir: s.dirs[0]}, fmt.Errorf("every log directory is offline: %w", s.dirs[0].Err())
	}
	if _, taken := s.leaving.Load(spec.Name); taken {
		return home{dir: candidates[0], uncreated: true}, errNameTaken
	}
	var errs []error
	for len(candidates) > 0 {
		d := s.reserve(candidates, spec.Name)
		path, err := d.createLog(spec)
		if err == nil {
			if s.cordoned(d) {
				s.o.Logger.Warn("a replica was created in a cordoned log directory because no other one can take it",
					zap.Stringer("partition", spec.Name), zap.String("dir", d.Path()))
			}
			return home{dir: d, path: path, isNew: true}, nil
		}
		d.folders.Add(-1)
		errs = append(errs, err)
		candidates = slices.DeleteFunc(candidates, func(other *dir) bool { return other == d })
	}
	return home{dir: s.dirs[0], uncreated: true}, errors.Join(errs...)
}

// createLog makes the folder of a new log, unless thousands of those could use up the reserve.
func (d *dir) createLog(spec *Spec) (string, error) {
	use := logdir.Create
	if model.IsInternalTopic(spec.Name.Topic) {
		use = use.Internal()
	}
	if err := d.Admit(use, 0); err != nil {
		return "", fmt.Errorf("its folder cannot be created in %s: %w", d.Path(), err)
	}
	return d.Create(spec.Name, spec.TopicID)
}

// reserve chooses the preferred directory of a partition, or else the one with the fewest partitions. A cordoned or full directory is the last
// resort: the replica is already assigned to this broker, and refusing it would leave the partition a copy short.
func (s *Store) reserve(candidates []*dir, tp model.TopicPartition) *dir {
	if open := slices.DeleteFunc(slices.Clone(candidates), s.cordoned); len(open) > 0 {
		candidates = open
	}
	if roomy := slices.DeleteFunc(slices.Clone(candidates), (*dir).Full); len(roomy) > 0 {
		candidates = roomy
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.mu.preferred[tp]
	delete(s.mu.preferred, tp)
	if !slices.Contains(candidates, d) {
		d = slices.MinFunc(candidates, func(a, b *dir) int { return cmp.Compare(a.folders.Load(), b.folders.Load()) })
	}
	d.folders.Add(1)
	return d
}

func (s *Store) cordoned(d *dir) bool { return s.o.Config().Log.IsCordoned(d.Path()) }

// Target is a directory that may receive replicas.
type Target struct{ dir *dir }

// Target looks up a directory by its configured or absolute path. It fails with LOG_DIR_NOT_FOUND, with KAFKA_STORAGE_ERROR if the
// directory is offline, and with INVALID_REPLICA_ASSIGNMENT if it is cordoned.
func (s *Store) Target(path string) (Target, error) {
	for _, d := range s.dirs {
		abs, err := filepath.Abs(d.Path())
		switch {
		case path != d.Path() && (err != nil || path != abs):
		case d.offline():
			return Target{}, fmt.Errorf("log directory %s is offline: %w: %w", path, kerr.KafkaStorageError, d.Err())
		case s.cordoned(d):
			return Target{}, fmt.Errorf("log directory %s is listed in cordoned.log.dirs: %w", path, kerr.InvalidReplicaAssignment)
		default:
			return Target{d}, nil
		}
	}
	return Target{}, fmt.Errorf("%s is none of log.dirs: %w", path, kerr.LogDirNotFound)
}

// maxPreferred bounds the requested directories. Their partitions may never be created.
const maxPreferred = 200_000

// Prefer chooses the directory for a replica that this broker does not have yet.
func (s *Store) Prefer(tp model.TopicPartition, to Target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.preferred[tp] == nil && len(s.mu.preferred) >= maxPreferred {
		s.o.Logger.Warn("too many directories were requested for replicas that this broker does not have; they are forgotten",
			zap.Int("requests", len(s.mu.preferred)))
		clear(s.mu.preferred)
	}
	s.mu.preferred[tp] = to.dir
}
