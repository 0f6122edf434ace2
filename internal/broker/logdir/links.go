package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// A partition's directory may be a symbolic link. Operators move a large partition to another disk that way, and Kafka follows it.

var errBrokenLink = errors.New("the link leads nowhere; mount its disk, or remove the link to give its records up")

// isDirectory reports whether an entry of the directory parent is a directory or a link to one. A link that leads nowhere counts
// too and returns an error: its disk may only be unmounted, so the partition must not be taken for missing.
func isDirectory(fsys vfs.FS, parent string, e fs.DirEntry) (bool, error) {
	if e.Type()&fs.ModeSymlink == 0 {
		return e.IsDir(), nil
	}
	path := filepath.Join(parent, e.Name())
	info, err := fsys.Stat(path)
	if err != nil {
		return true, fmt.Errorf("%s: %w (%s)", path, errBrokenLink, err.Error())
	}
	return info.IsDir(), nil
}

// removeContent empties a directory. Removing a link would leave the files behind it on their disk.
func removeContent(fsys vfs.FS, path string) error {
	names, _ := vfs.ReadNames(fsys, path) // removing the path itself reports what matters
	for _, name := range names {
		if err := fsys.RemoveAll(filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return nil
}
