package kbrokertest

import (
	"io/fs"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// noSyncFS skips all syncs. They dominate the start time, and a test's data need not survive a power failure.
type noSyncFS struct{ vfs.FS }

func (noSyncFS) SyncDir(string) error { return nil }

func (s noSyncFS) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.Open(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return noSyncFile{f}, nil
}

type noSyncFile struct{ vfs.File }

func (noSyncFile) Sync() error { return nil }
