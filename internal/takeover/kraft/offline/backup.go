package offline

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// backUp archives the folder beside it and returns the archive's path (offline.O2). It never replaces an earlier archive. The path is empty
// if the folder holds no log.
func (f folder) backUp() (path string, err error) {
	owner, err := f.owner()
	if err != nil || owner == "" {
		return "", err
	}
	for n := 1; err == nil; n++ {
		path = filepath.Join(filepath.Dir(f.path), fmt.Sprintf("takeover-backup-%s-%d.tar", owner, n))
		_, err = f.fs.Stat(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = writePrivate(f.fs, path, f.archive)
	}
	if err != nil {
		return "", fmt.Errorf("back up %s: %w", f.path, err)
	}
	return path, nil
}

func (f folder) archive(w io.Writer) error {
	names, err := f.names(anyFile)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(w)
	for _, name := range names {
		if err := f.archiveFile(archive, name); err != nil {
			return err
		}
	}
	return archive.Close()
}

func (f folder) archiveFile(archive *tar.Writer, name string) error {
	info, err := f.fs.Stat(f.file(name))
	if err != nil {
		return err
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	header.Name = kraft.Folder + "/" + name
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	file, err := f.fs.Open(f.file(name), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(archive, io.NewSectionReader(file, 0, info.Size()))
	return errors.Join(err, file.Close())
}

// writePrivate durably and atomically writes a file that only its owner may read. Metadata hold credentials.
func writePrivate(fsys vfs.FS, path string, write func(io.Writer) error) error {
	file, err := fsys.Open(vfs.TempName(path), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(file, 0), 64<<10)
	if err = write(w); err == nil {
		err = w.Flush()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = vfs.FinishReplace(fsys, path)
	}
	if err != nil {
		_ = fsys.Remove(vfs.TempName(path)) // frees a full disk; the next run replaces what stays
		return err
	}
	return fsys.SyncDir(filepath.Dir(path))
}
