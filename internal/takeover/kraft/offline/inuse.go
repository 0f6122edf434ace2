package offline

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/partition/seglog"
)

// inUseText is the quorum-state of a broker while kbroker has its logs open. Apache Kafka cannot parse
// it, so it prints it and stops. Its key is not that of a split or sealed node, which earlier versions of kbroker would act on.
const inUseText = quorum.InUsePrefix + `"kbroker has not stopped cleanly here, and Apache Kafka could lose records of its journal or of an ` +
	`interrupted compaction: start kbroker once more, wait until its replicas are in sync, and stop it with SIGTERM. ` +
	`If it does not start, see 'After a crash of kbroker' in its manual"}` + "\n"

// MarkInUse keeps Apache Kafka off a broker's directories until ReleaseForKafka. A service manager may start Kafka after a crash
// of kbroker, and only kbroker can complete what the crash has interrupted. An observer needs nothing of the file that the mark
// replaces. A node that is closed to Kafka already stays as it is. The caller holds the directory's lock.
func MarkInUse(fsys vfs.FS, metadataDir string) error {
	f := folderIn(fsys, metadataDir)
	if state, err := f.state(); err != nil || strings.Contains(state, `"kbroker`) {
		return err
	}
	return inOrder(
		func() error { return vfs.MkdirPrivate(fsys, f.path) },
		func() error { return f.setState(inUseText) },
	)
}

// IsMarkedInUse reports whether kbroker has run in a directory last, and has not released it.
func IsMarkedInUse(fsys vfs.FS, metadataDir string) bool {
	state, _ := folderIn(fsys, metadataDir).state() // opening the directory reports an error
	return strings.HasPrefix(state, quorum.InUsePrefix)
}

// ReleaseForKafka removes the mark of MarkInUse, if there is one. An unused metadata folder goes too, because Kafka refuses one in
// any but the first of log.dirs, and their order may change.
func ReleaseForKafka(fsys vfs.FS, dir string) error {
	f := folderIn(fsys, dir)
	if IsMarkedInUse(fsys, dir) {
		if err := f.remove(quorum.StateFile); err != nil {
			return err
		}
	}
	if names, err := vfs.ReadNames(fsys, f.path); err == nil && !slices.ContainsFunc(names, showsUse) && !logdir.HasRecords(fsys, f.path) {
		return errors.Join(fsys.RemoveAll(f.path), fsys.SyncDir(dir))
	}
	return nil
}

// newLogFiles are those that Kafka creates before it stops at the mark.
var newLogFiles = regexp.MustCompile(`^(0{20}\.(log|index|timeindex)|leader-epoch-checkpoint|partition\.metadata)$`)

func showsUse(name string) bool { return !newLogFiles.MatchString(name) }

// UnmarkStrays removes the tier's marks from the logs that are set aside or about to be deleted. Kafka opens those too, and would stop.
func UnmarkStrays(d *logdir.Dir) error {
	found, _, err := d.Scan()
	for _, f := range found {
		if f.State == logdir.Live || f.State == logdir.Future {
			continue
		}
		if tiered, _ := seglog.IsTiered(d.FS(), f.Path); tiered { // Kafka reports a directory that cannot be read.
			err = errors.Join(err, folder{d.FS(), f.Path}.removeMatching(isTierMark))
		}
	}
	return err
}

func isTierMark(name string) bool {
	_, ok := seglog.ParseTierMark(name)
	return ok
}
