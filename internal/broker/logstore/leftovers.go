package logstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/segment"
)

// The erasure time rests on the two lists of this file. Whatever writes records to another place must add it to them.

// Leftovers lists the files that have records of an open log and are not its segments. With hurry, it first removes those that only
// wait for a delay.
func (l *Log) Leftovers(ctx context.Context, hurry bool) (found []copies.Leftover, err error) {
	err = l.Do(ctx, Upkeep, func(context.Context) error {
		if hurry {
			l.Partition().RemoveDropped()
		}
		found, err = l.leftoversInFolder()
		found = append(found, l.leftoversInJournals(hurry)...)
		return err
	})
	return found, err
}

// LooseCopies lists what may hold records in the log directories and belongs to no open log. cache is the path of the tier's cache,
// which reports for itself.
func (s *Store) LooseCopies(cache string) (found []copies.Loose) {
	for _, d := range s.dirs {
		inUse := map[string]bool{logdir.TierCacheFolder: cache == filepath.Join(d.Path(), logdir.TierCacheFolder)}
		for _, l := range s.openLogsIn(d) {
			inUse[l.name.String()] = s.o.InUse == nil || s.o.InUse(l)
		}
		found = append(found, d.journal.looseCopies()...)
		loose, err := d.LooseCopies(inUse)
		if found = append(found, loose...); err != nil {
			remedy := "ask again; if that lasts, check the disk"
			if d.offline() {
				remedy = "repair the disk, or wipe it and take it out of log.dirs, and restart the broker"
			}
			found = append(found, copies.Loose{Of: copies.AnyTopic, Obstacle: copies.Obstacle{
				Kind: copies.KindReplica, What: fmt.Sprintf("the log directory %s cannot be searched: %v", d.Path(), err),
				Remedy: remedy, NeedsOperator: d.offline(),
			}})
		}
	}
	return found
}

// recordFile matches the files of a partition that have records, in any state.
var recordFile = regexp.MustCompile(`^\d{20}\.(log|damaged)`)

func (l *Log) leftoversInFolder() (found []copies.Leftover, err error) {
	p, fsys := l.Partition(), l.dir().FS()
	entries, err := fsys.ReadDir(p.Dir())
	if err != nil {
		return nil, err
	}
	live := map[string]bool{}
	for _, s := range p.Segments() {
		live[filepath.Base(s.LogPath())] = true
	}
	for _, e := range entries {
		stem := recordFile.FindString(e.Name())
		if stem == "" || live[e.Name()] {
			continue
		}
		switch info, err := e.Info(); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case info.Size() > 0:
			found = append(found, leftoverFile(filepath.Join(p.Dir(), e.Name()), stem, info))
		}
	}
	return found, fsys.SyncDir(p.Dir()) // or a power loss could bring back what is not listed
}

func leftoverFile(path, stem string, info fs.FileInfo) copies.Leftover {
	if item, ok := logdir.KeptInFolder(path); ok {
		return copies.Leftover{ID: path, Obstacle: item.Obstacle()}
	}
	if strings.HasSuffix(path, segment.CleanedSuffix) {
		return copies.Leftover{ID: path, Obstacle: copies.Obstacle{Kind: copies.KindFile, What: path + " is a segment that is being rewritten",
			Remedy: "it goes when that work ends, or when the broker restarts"}}
	}
	// Every pass may leave another file of that name.
	return copies.Leftover{ID: fmt.Sprint(stem, "/", info.Size(), info.ModTime().UnixNano()), Obstacle: logdir.AwaitsRemoval(path)}
}

// leftoversInJournals searches all directories, because the log may have moved.
func (l *Log) leftoversInJournals(hurry bool) (found []copies.Leftover) {
	for _, d := range l.s.dirs {
		d.journal.mu.Lock()
		for _, f := range slices.DeleteFunc(d.journal.usesLocked(), func(f *journalFile) bool { return !f.has[l] }) {
			if found = append(found, copies.Leftover{ID: f.Path(), Obstacle: d.journal.obstacle()}); hurry {
				d.journal.hurry(f)
			}
		}
		d.journal.mu.Unlock()
	}
	return found
}

// looseCopies lists the files that have entries of logs which were given up. Nobody else would hurry those.
func (j *dirJournal) looseCopies() (found []copies.Loose) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, f := range j.usesLocked() {
		names, ids := map[string]bool{}, map[model.UUID]bool{}
		for l := range f.has {
			if l.Deleted() {
				names[l.name.Topic], ids[l.topicID] = true, true
				j.hurry(f)
			}
		}
		found = append(found, copies.Loose{Of: func(name string, id model.UUID) bool { return names[name] || ids[id] }, Obstacle: j.obstacle()})
	}
	return found
}

func (j *dirJournal) obstacle() copies.Obstacle {
	return copies.Obstacle{Kind: copies.KindFile, What: "a file journal-*.wal in " + j.d.Path() + " has recent writes",
		Remedy: "it goes within a minute; if it stays, see kbroker health"}
}
