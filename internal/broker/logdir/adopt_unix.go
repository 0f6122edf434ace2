//go:build unix

package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kbroker/kbroker/internal/base/model"
)

// KeepOwners lets root format directories for a node that runs as another user. Call it before the first write, and call the result
// after the last. That gives the new files to the owner of their directory, or of its nearest parent if the directory is new too.
func KeepOwners(dirs []string) (handOver func() error) {
	var owned []*ownedDir
	if os.Geteuid() == 0 {
		for _, dir := range dirs {
			if d := findOwner(dir); d != nil {
				owned = append(owned, d)
			}
		}
	}
	return func() (err error) {
		for _, d := range owned {
			if cause := d.handOver(); cause != nil {
				top, _, _ := strings.Cut(d.rest, "/") // New parents belong to root too.
				err = errors.Join(err, fmt.Errorf("user %d cannot write the new files; if the node runs as that user, run chown -R %d:%d %s: %w",
					d.uid, d.uid, d.gid, filepath.Join(d.parent, top), cause))
			}
		}
		return err
	}
}

// ownedDir is a directory that belongs, or will belong, to another user than root.
type ownedDir struct {
	// parent is the part of the path that existed. rest is "." if that is all of it.
	parent, rest string
	uid, gid     int
	// kept holds the directory's earlier entries, such as lost+found.
	kept map[string]bool
}

// findOwner returns nil for a directory of root's. It leaves errors to the command, which meets them too.
func findOwner(dir string) *ownedDir {
	d := &ownedDir{parent: filepath.Clean(dir), rest: ".", kept: map[string]bool{}}
	info, err := os.Stat(d.parent)
	for errors.Is(err, fs.ErrNotExist) && d.parent != filepath.Dir(d.parent) {
		d.parent, d.rest = filepath.Dir(d.parent), path.Join(filepath.Base(d.parent), d.rest)
		info, err = os.Stat(d.parent)
	}
	if err != nil {
		return nil
	}
	stat := info.Sys().(*syscall.Stat_t)
	if stat.Uid == 0 {
		return nil
	}
	d.uid, d.gid = int(stat.Uid), int(stat.Gid)
	entries, _ := os.ReadDir(dir) // a new directory has none
	for _, e := range entries {
		d.kept[e.Name()] = e.Name() != model.ClusterMetadataTopic+"-0"
	}
	return d
}

// handOver follows no link out of the directory, because its owner could aim one at any file of root's.
func (d *ownedDir) handOver() error {
	root, err := os.OpenRoot(d.parent)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	if _, err := root.Lstat(d.rest); errors.Is(err, fs.ErrNotExist) {
		return nil // the command has failed before it wrote anything
	}
	for p := path.Dir(d.rest); p != "."; p = path.Dir(p) {
		if err := root.Lchown(p, d.uid, d.gid); err != nil {
			return err
		}
	}
	return fs.WalkDir(root.FS(), d.rest, func(p string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || p == ".":
			return err
		case !d.kept[p]:
			return root.Lchown(p, d.uid, d.gid)
		case e.IsDir():
			return fs.SkipDir
		}
		return nil
	})
}
