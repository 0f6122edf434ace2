package logdir

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/checkpoint"
)

var savedName = regexp.MustCompile(`^` + savedPrefix + `(.+-\d+)-\d{20}-[0-9a-f]{8}\.json$`)

// LooseCopies lists what may hold records here, apart from the entries whose names are in use. What it does not list cannot come
// back after a power loss.
func (d *Dir) LooseCopies(inUse map[string]bool) (found []copies.Loose, err error) {
	if err := d.Err(); err != nil {
		return nil, err
	}
	names, err := vfs.ReadNames(d.fs, d.path)
	if err != nil {
		return nil, err
	}
	if !d.InPlace() {
		return nil, fmt.Errorf("%s is missing, so the disk may not be mounted", metaFile)
	}
	for _, name := range names {
		if inUse[name] {
			continue
		}
		if c := d.looseCopy(name); c.Of != nil {
			found = append(found, c)
		}
	}
	return found, d.fs.SyncDir(d.path)
}

// looseCopy returns the zero value for an entry without records.
func (d *Dir) looseCopy(name string) (c copies.Loose) {
	path := filepath.Join(d.path, name)
	if tp, state, ok := parseName(name); ok && !d.ignores(name) {
		return d.looseFolder(path, tp, state)
	}
	for _, pattern := range []*regexp.Regexp{savedName, truncatedName} {
		if m := pattern.FindStringSubmatch(name); m != nil {
			tp, _, _ := parseName(m[1])
			return copies.Loose{Of: namedAfter(tp.Topic, model.UUID{}), Obstacle: copies.Kept(path + " has records that were set aside")}
		}
	}
	if strings.HasPrefix(name, savedPrefix) || strings.HasSuffix(name, truncatedSuffix) || name == truncatedStaging {
		return copies.Loose{Of: copies.AnyTopic, Obstacle: copies.Kept(path + " has records of an unknown topic that were being set aside")}
	}
	if name == TierCacheFolder && HasRecords(d.fs, path) {
		return copies.Loose{Of: copies.AnyTopic, Obstacle: copies.Kept(path + " is a cache of tiered storage that is no longer used")}
	}
	return c
}

func (d *Dir) looseFolder(path string, tp model.TopicPartition, state State) copies.Loose {
	id, _ := checkpoint.ReadTopicID(d.fs, path) // without it, the name decides
	c := copies.Loose{Of: namedAfter(tp.Topic, id)}
	switch state {
	case Stray:
		c.Obstacle = copies.Kept(path + " is a stray directory")
	case Future:
		c.Obstacle = copies.Obstacle{Kind: copies.KindReplica, What: path + " is the copy of a move",
			Remedy: "let the move finish, or cancel it with a move to the present directory"}
	case PendingDelete:
		c.Obstacle = AwaitsRemoval(path)
	case Live:
		c.Obstacle = copies.Obstacle{Kind: copies.KindFile, What: path + " belongs to no open replica", Remedy: "if that lasts, restart the broker"}
	}
	return c
}

// AwaitsRemoval returns the obstacle for a file or a folder that was renamed for deletion.
func AwaitsRemoval(path string) copies.Obstacle {
	return copies.Obstacle{Kind: copies.KindFile, What: path + " awaits its removal",
		Remedy: "it goes after file.delete.delay.ms, or when the broker restarts"}
}

// namedAfter also accepts a later topic of the same name, which is likely to have the same keys. A long name may have lost its end.
func namedAfter(topic string, own model.UUID) func(string, model.UUID) bool {
	return func(name string, id model.UUID) bool {
		return id == own || name == topic || len(topic) >= maxSavedTopic && strings.HasPrefix(name, topic)
	}
}
