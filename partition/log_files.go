package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// ioFailed decides what a failed read or write means for the log, and returns the error to report (partition.P3).
func (l *localLog) ioFailed(err error) error {
	// A change of several segments has stopped halfway, so the files differ from the list in memory. Only Open can complete it.
	interrupted := errors.Is(err, seglog.ErrInterrupted)
	// Bad bytes concern only the readers of those offsets.
	if errors.Is(err, record.ErrCorrupt) && !interrupted {
		return fmt.Errorf("%s: %w: %w", l.tp, kerr.CorruptMessage, err)
	}
	// A full or read-only disk, a lack of file descriptors and an unreadable block leave the log intact, so the next call may succeed.
	//
	// A failed sync never passes, even if its cause is a full disk. Linux may drop the pages of offsets 100 to 199, and report success for
	// the next sync. The recovery point would then move to 200, over records that are not on the disk.
	passing := vfs.IsTransient(err) || errors.Is(err, segment.ErrUnreadable)
	if passing && !interrupted && !errors.Is(err, segment.ErrSync) { // mutant: retry-failed-sync
		return fmt.Errorf("%s: %w: %w", l.tp, kerr.KafkaStorageError, err)
	}
	return l.fail(err)
}

// fail takes the log offline until the next Open, and returns the error to report. The first cause is kept.
func (l *localLog) fail(cause error) error {
	l.failure.CompareAndSwap(nil, &cause)
	return l.err()
}

// err is nil while the log is online. Every append, read, flush and change asks it first, because what an offline log has in memory may
// differ from its files (partition.P4). Queries such as Offsets still answer, and the files of dropped segments are still removed.
func (l *localLog) err() error {
	if cause := l.failure.Load(); cause != nil {
		return fmt.Errorf("%s is offline: %w: %w", l.tp, kerr.KafkaStorageError, *cause)
	}
	return nil
}

func (l *localLog) isOffline() bool { return l.failure.Load() != nil }

// ErrDeleted is the cause that an abandoned log reports. It does not indicate a disk fault.
var ErrDeleted = errors.New("the log was deleted")

// fs is the only way to the files, and Abandon revokes it (partition.P13). If a topic is deleted and created again, its new log has the same
// path. A compaction of the old log that is still running would otherwise put its segment 0 in the place of the new one.
func (l *localLog) fs() *vfs.Revocable { return l.handle }

func (l *localLog) dir() string             { return l.folder.Dir }
func (l *localLog) path(name string) string { return filepath.Join(l.folder.Dir, name) }

// prepareSync hands a file to the disk without a sync, so that it shares one commit of the file system with those that are synced next.
func (l *localLog) prepareSync(path string) error { return l.folder.PrepareSync(path) }

// syncFolder makes the creations, renames and removals in the folder durable.
func (l *localLog) syncFolder() error {
	if err := l.handle.SyncDir(l.folder.Dir); err != nil {
		return fmt.Errorf("%w: %w", segment.ErrSync, err)
	}
	return nil
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
