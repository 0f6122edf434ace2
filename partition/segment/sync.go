package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// ErrSync marks a failed sync. Any byte written since the previous sync may be lost, even if a later sync succeeds.
var ErrSync = errors.New("written data may not be on the disk")

// Sync makes the log file durable up to Size, and the index files if they were written since the last time.
func (s *Segment) Sync() error { return s.sync(true) }

// SyncFiles is Sync without the folder, which the caller must sync next. No other sync may run concurrently.
func (s *Segment) SyncFiles() error { return s.sync(false) }

func (s *Segment) sync(folder bool) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	if err := s.writeOutIndexes(); err != nil {
		return err
	}
	size := s.size.Load()
	if _, err = f.(*handle).writeBack(int64(s.synced.Load()), size, func(int) bool { return true }); err == nil {
		err = f.Sync()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSync, err)
	}
	s.synced.Store(int32(size))
	return s.syncIndexes(folder)
}

func (s *Segment) writeOutIndexes() error {
	if !s.unsynced.Load() {
		return nil
	}
	return s.stored().prepareSync()
}

// PrepareSync hands a small file to the disk without making it durable. If several new files are prepared before the first is synced, the
// file system commits its journal once for all of them. A failed write is an ErrSync, because the sync may not report it again.
func (f *Folder) PrepareSync(path string) error {
	file, err := f.FS.Open(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, ok := vfs.VolumeOf(file); ok { // Elsewhere this would be a second sync.
		if err = vfs.WriteOut(file); err != nil {
			err = fmt.Errorf("%w: %w", ErrSync, err)
		}
	}
	return errors.Join(err, file.Close())
}

// syncIndexes makes the index files durable. A concurrent caller waits until the running sync has finished.
func (s *Segment) syncIndexes(folder bool) error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	if !s.unsynced.Swap(false) {
		return nil
	}
	if err := s.stored().sync(); err != nil {
		s.unsynced.Store(true)
		return err
	}
	if !folder {
		return nil
	}
	if err := s.in.FS.SyncDir(s.in.Dir); err != nil {
		return fmt.Errorf("%w: %w", ErrSync, err)
	}
	return nil
}

// SyncPrefix makes the log and the results of WriteIndexes durable, except for the names of new files. Sync leaves those results out,
// because writes may be waiting for it.
func (s *Segment) SyncPrefix() error {
	if err := s.stored().prepareSync(); err != nil {
		return err
	}
	if err := s.Sync(); err != nil {
		return err
	}
	s.syncing.Lock()
	defer s.syncing.Unlock()
	return s.stored().sync()
}

func syncFile(fsys vfs.FS, path string) error {
	f, err := fsys.Open(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err = f.Sync(); err != nil {
		err = fmt.Errorf("%w: %w", ErrSync, err)
	}
	return errors.Join(err, f.Close())
}

// WriteBack hands the log file to the disk piece by piece, so that the next Sync has little left to do. more is asked before each piece of
// n bytes, and may wait. A failed write is an ErrSync.
func (s *Segment) WriteBack(more func(n int) bool) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	reached, err := f.(*handle).writeBack(int64(s.synced.Load()), s.size.Load(), func(n int) bool { return !s.Retired() && more(n) })
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSync, err)
	}
	s.synced.Store(int32(reached))
	return nil
}

// WriteOut is WriteOutOn for a volume of the operating system.
func (s *Segment) WriteOut(v vfs.Volume) (bool, error) { return s.WriteOutOn(v) }

// WriteOutOn hands the files to the disk, so that a sync of the volume makes them durable. It reports false if they are on another
// volume. A failed write is an ErrSync.
func (s *Segment) WriteOutOn(v interface{ Holds(vfs.File) bool }) (bool, error) {
	f, err := s.log.acquire()
	if err != nil {
		return false, err
	}
	defer s.log.release()
	size := s.size.Load()
	if err := f.(*handle).await(vfs.WriteOut); err != nil {
		return false, fmt.Errorf("%w: %w", ErrSync, err)
	}
	s.synced.Store(int32(size))
	return v.Holds(f), s.writeOutIndexes()
}

// UnsyncedBytes estimates how much the next Sync has to write. All of a segment counts until its first sync since it was opened.
func (s *Segment) UnsyncedBytes() int64 { return s.size.Load() - int64(s.synced.Load()) }
