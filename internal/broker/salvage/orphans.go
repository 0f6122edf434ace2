package salvage

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/protocol/private"
)

// orphanFile marks a folder that waits for a topic. It holds the family's name and the id that the topic is to get.
const orphanFile = "kbroker-orphan"

func (f *folder) orphanPath() string { return filepath.Join(f.Path, orphanFile) }

func (f *folder) markOrphan(name string, id model.UUID) error {
	return vfs.WriteFileAtomic(f.dir.FS(), f.orphanPath(), fmt.Appendln(nil, name, id))
}

// orphanOf returns what markOrphan wrote. The id is zero for a folder without the mark.
func (f *folder) orphanOf() (name string, id model.UUID, err error) {
	words, err := readWords(f.dir.FS(), f.orphanPath())
	if err != nil || len(words) == 0 {
		return "", id, err
	}
	if id, err = model.ParseUUID(words[len(words)-1]); err != nil {
		return "", id, fmt.Errorf("%s is damaged; remove it to leave the folder a stray: %w", f.orphanPath(), err)
	}
	return words[0], id, nil
}

// Orphans returns the topics that the controller is to make for the orphans in the directories. It lists the folders only of
// directories that have been repaired. It may run beside a broker, but not beside Begin.
func Orphans(dirs []*logdir.Dir) ([]private.OrphanTopic, error) {
	done, err := readDone(dirs)
	if err != nil || len(done) == 0 {
		return nil, err
	}
	folders, err := listFolders(dirs)
	if err != nil {
		return nil, err
	}
	var topics []private.OrphanTopic
	for _, f := range slices.DeleteFunc(folders, func(f *folder) bool { return f.State != logdir.Stray }) {
		name, id, err := f.orphanOf()
		if err != nil {
			return nil, err
		}
		if id.IsZero() {
			continue
		}
		if err := f.measure(); err != nil {
			return nil, err
		}
		i := slices.IndexFunc(topics, func(t private.OrphanTopic) bool { return t.ID == id })
		if i < 0 {
			i, topics = len(topics), append(topics, private.OrphanTopic{Name: name, ID: id})
		}
		t := &topics[i]
		t.Partitions, t.LeaderEpoch = max(t.Partitions, f.Partition+1), max(t.LeaderEpoch, f.epoch+1)
	}
	return topics, nil
}
