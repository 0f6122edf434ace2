package disks

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// placeCheckInterval is how soon a controller notices that its directory was replaced.
const placeCheckInterval = 5 * time.Second

// WatchMetadataPlace fails when the directory of a controller's metadata log is replaced. The controller would otherwise go on
// acknowledging appends to an open file that its next start does not find.
func (s *Set) WatchMetadataPlace(ctx context.Context) error {
	for loop.Sleep(ctx, placeCheckInterval, nil) {
		if err := s.MetadataDir().CheckPlace(); errors.Is(err, logdir.ErrReplaced) {
			return err
		}
	}
	return nil
}

// FS returns the node's file system for components that keep files in its directories, but have no logdir.Dir. It changes nothing in
// a directory that has taken the place of an open one (logdir.D8). That includes directories that are opened later.
func (s *Set) FS() vfs.FS { return guardedFS{s.fs, s} }

type guardedFS struct {
	vfs.FS
	set *Set
}

// guard makes FS check the directories that are open by now.
func (s *Set) guard() { s.guarded.Store(new(s.All())) }

func contains(d *logdir.Dir, name string) bool {
	rel, err := filepath.Rel(d.Path(), name)
	return err == nil && filepath.IsLocal(rel)
}

func (g guardedFS) change(name string, op func() error) error {
	for _, d := range *g.set.guarded.Load() {
		if !contains(d, name) {
			continue
		}
		if err := d.CheckPlace(); err != nil {
			return err
		}
	}
	return op()
}

func (g guardedFS) Open(name string, flag int, perm fs.FileMode) (file vfs.File, err error) {
	err = g.change(name, func() (err error) {
		file, err = g.FS.Open(name, flag, perm)
		return err
	})
	return file, err
}

func (g guardedFS) Rename(oldName, newName string) error {
	return g.change(oldName, func() error {
		return g.change(newName, func() error { return g.FS.Rename(oldName, newName) })
	})
}

func (g guardedFS) MkdirAll(name string, perm fs.FileMode) error {
	return g.change(name, func() error { return g.FS.MkdirAll(name, perm) })
}

func (g guardedFS) Remove(name string) error {
	return g.change(name, func() error { return g.FS.Remove(name) })
}

func (g guardedFS) RemoveAll(name string) error {
	return g.change(name, func() error { return g.FS.RemoveAll(name) })
}

// Chmod serves vfs.MakePrivate.
func (g guardedFS) Chmod(name string, mode fs.FileMode) error {
	return g.change(name, func() error { return vfs.Chmod(g.FS, name, mode) })
}
