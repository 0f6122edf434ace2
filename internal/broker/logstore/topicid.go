package logstore

import (
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/partition/checkpoint"
)

// repairTopicID rewrites a partition.metadata that is the replica's own except for a flipped bit. Otherwise the replica would stay
// offline, or its log would be set aside as another topic's.
func (s *Store) repairTopicID(spec *Spec, f *folder) {
	if f.Damage == nil && f.TopicID == spec.TopicID || !checkpoint.IsFlippedTopicID(f.dir.FS(), f.Path, spec.TopicID) {
		return
	}
	err := checkpoint.WriteTopicID(f.dir.FS(), f.Path, spec.TopicID) // if it fails, the next start tries again
	s.o.Logger.Error("a bit of partition.metadata is flipped, and the file is written anew; check the disk",
		zap.Stringer("partition", spec.Name), zap.String("dir", f.dir.Path()), zap.Error(err))
	s.rebuilt.Add(1)
	f.TopicID, f.Damage = spec.TopicID, nil
}
