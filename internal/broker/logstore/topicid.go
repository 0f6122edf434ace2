package logstore

import (
	"errors"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/checkpoint"
)

// repairTopicID rewrites a partition.metadata that is certainly the replica's own. Otherwise the replica would stay offline, or its
// log would be set aside as another topic's. Kafka's format has no room for a checksum, but the cluster knows the right content.
func (s *Store) repairTopicID(spec *Spec, f *folder) {
	if f.Damage == nil && f.TopicID == spec.TopicID {
		return
	}
	if !checkpoint.IsFlippedTopicID(f.dir.FS(), f.Path, spec.TopicID) && !s.lostOwnTopicID(spec, f) {
		return
	}
	err := checkpoint.WriteTopicID(f.dir.FS(), f.Path, spec.TopicID) // if it fails, the next start tries again
	s.o.Logger.Error("partition.metadata is damaged or missing, and is written anew; check the disk",
		zap.Stringer("partition", spec.Name), zap.String("dir", f.dir.Path()), zap.Error(err))
	s.rebuilt.Add(1)
	f.dir.NoteDamagedFile(filepath.Join(spec.Name.String(), checkpoint.TopicIDFile))
	f.TopicID, f.Damage = spec.TopicID, nil
}

// lostOwnTopicID reports whether a folder with records names no topic, but is listed under the replica's incarnation. An older
// topic of the name has a lower number. That is not so under Apache Kafka's controllers, where the log is fetched anew if it can be.
func (s *Store) lostOwnTopicID(spec *Spec, f *folder) bool {
	nameless := f.Damage == nil && f.TopicID.IsZero() || errors.Is(f.Damage, checkpoint.ErrDamaged)
	n, _ := s.incarnationOf(*f)
	return nameless && n == spec.Incarnation && !spec.ReplaceLost && logdir.HasRecords(f.dir.FS(), f.Path)
}
