package split

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// copyLog makes the metadata folder in one directory a copy of that in another. The quorum-state is replaced last, so a mark
// guards the folder until it is whole.
func copyLog(fsys vfs.FS, fromDir, toDir string) error {
	from, to := filepath.Join(fromDir, kraft.Folder), filepath.Join(toDir, kraft.Folder)
	if err := vfs.MkdirPrivate(fsys, to); err != nil {
		return err
	}
	stale, err := logFiles(fsys, to)
	if err != nil {
		return err
	}
	current, err := logFiles(fsys, from)
	if err != nil {
		return err
	}
	if err := removeFiles(fsys, to, stale...); err != nil {
		return err
	}
	return copyFiles(fsys, from, to, append(current, stateFile)...)
}

func logFiles(fsys vfs.FS, folder string) (names []string, err error) {
	entries, err := fsys.ReadDir(folder)
	for _, e := range entries {
		if !e.IsDir() && e.Name() != stateFile {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// copyFiles replaces files atomically and durably, in their order. It removes those that the source lacks.
func copyFiles(fsys vfs.FS, from, to string, names ...string) error {
	for _, name := range names {
		if err := copyFile(fsys, filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
		if err := fsys.SyncDir(to); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(fsys vfs.FS, from, to string) error {
	in, err := fsys.Open(from, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return fsys.RemoveAll(to)
	}
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // read only
	out, err := fsys.Open(vfs.TempName(to), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(in, 0, math.MaxInt64))
	if err = errors.Join(err, out.Close()); err != nil {
		return err
	}
	return vfs.FinishReplace(fsys, to)
}

func removeFiles(fsys vfs.FS, dir string, names ...string) error {
	for _, name := range names {
		if err := fsys.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return fsys.SyncDir(dir)
}
