package logstore

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// A log fails because it is damaged or because its disk has failed. A probe of the directory tells the two apart:
//
//	a log goes offline --> ProbeDirs --works--> only this log is offline; it is opened again if the reason passes (logstore.L8)
//	                                 --fails--> the directory goes offline with all its logs
//
// The other directories are served throughout.

// HandleError must be given every error that the Partition returns. It logs storage errors, and tells the owner once if the log has gone
// offline. It does not block and may be called with locks held.
func (l *Log) HandleError(err error) {
	switch {
	case !errors.Is(err, kerr.KafkaStorageError) || errors.Is(err, partition.ErrDeleted):
	case l.Partition().Err() == nil:
		l.s.rare.Error(refusal(err), zap.String("dir", l.Dir().Path()), zap.Error(err))
	case l.noteFailure():
		l.offlineLogger().Error("partition is offline on this broker; the others go on",
			zap.Stringer("partition", l.name), zap.String("dir", l.Dir().Path()), zap.Error(err))
		l.dir().suspect.Store(true)
		l.owner.LogFailed()
		if errors.Is(err, segment.ErrSync) && !l.Reopenable() { // mutant: no-rewrite-before-restart
			l.advance(unsynced, nil)
			l.RequestFlush()
		}
	}
}

// offlineLogger returns the logger for the news that the log is offline. If the reason passes, it also schedules a retry.
func (l *Log) offlineLogger() *zap.Logger {
	if !l.Reopenable() {
		return l.s.o.Logger
	}
	l.s.interrupted.Wake()
	return l.s.rare
}

// fail takes an open log offline.
func (l *Log) fail(cause error) {
	p := l.Partition()
	p.Fail(cause)
	l.HandleError(p.Err())
}

// ProbeDirs writes to each directory in which a log has failed, and takes it offline if that fails too. It waits for the disks.
func (s *Store) ProbeDirs() {
	for _, d := range s.dirs {
		if !d.suspect.Swap(false) || d.offline() {
			continue
		}
		if err := d.Try(); err != nil && !vfs.IsTransient(err) {
			s.failDir(d, err) // mutant: ignore-failed-directory
		}
	}
}

// failDir takes a directory offline with all its logs. Repeated calls do nothing.
func (s *Store) failDir(d *dir, cause error) {
	if !d.Fail(cause) {
		return
	}
	s.o.Logger.Error("log directory failed; its partitions are offline on this broker, those in others are served",
		zap.String("dir", d.Path()), zap.Error(cause))
	for _, l := range s.openLogsIn(d) {
		l.Partition().Fail(fmt.Errorf("log directory %s failed: %w", d.Path(), cause))
		l.noteFailure()
	}
	s.o.DirFailed(d.Dir)
}

// refusal explains an error that leaves the log online, and names the remedy.
func refusal(err error) string {
	switch {
	case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT):
		return "the disk of a log directory is full, records are refused: free space on it, or let topics keep less with retention.ms or retention.bytes"
	case errors.Is(err, syscall.EROFS):
		return "the disk of a log directory is read-only, records are refused: check the kernel's log, and make the file system writable"
	case errors.Is(err, segment.ErrUnreadable):
		return "a read from a log directory has failed with an I/O error: check the kernel's log and the disk"
	case vfs.IsTransient(err):
		return "no more files can be opened, and requests are refused: raise the limit of open files, or let fewer clients connect with max.connections"
	}
	return "a log directory does not take what is written to it"
}
