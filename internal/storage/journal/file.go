package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

const (
	fileFormat = namePrefix + "%010d-%016x"
	fileSuffix = ".wal"
	// stampedSuffix precedes fileSuffix in the format Stamped.
	stampedSuffix = ".2"
)

// File names one file of a journal.
type File struct {
	fs           vfs.FS
	dir          string
	number, salt uint64
	format       Format
}

// NewFile chooses a name, and creates nothing. The numbers must increase.
func NewFile(fsys vfs.FS, dir string, number uint64, format Format) File {
	return File{fsys, dir, number, random(), format}
}

// Successor returns the name that the file gets when it is reused.
func (f File) Successor(number uint64) File { return File{f.fs, f.dir, number, ^f.salt, f.format} }

// List returns the journal files of a log directory, oldest first. That includes those which were deleted by hand.
func List(fsys vfs.FS, dir string) (files []File, err error) {
	names, err := vfs.ReadNames(fsys, dir)
	for _, name := range names {
		if name = strings.TrimPrefix(name, "."); !strings.HasPrefix(name, namePrefix) {
			continue
		}
		f := File{fs: fsys, dir: dir}
		if strings.HasSuffix(strings.TrimSuffix(name, fileSuffix), stampedSuffix) {
			f.format = Stamped
		}
		if _, err := fmt.Sscanf(name, fileFormat, &f.number, &f.salt); err != nil || name != f.name()+fileSuffix && name != f.name() {
			continue
		}
		if i, found := slices.BinarySearchFunc(files, f, func(a, b File) int { return strings.Compare(a.name(), b.name()) }); !found {
			files = slices.Insert(files, i, f)
		}
	}
	return files, err
}

func (f File) name() string {
	if f.format == Stamped {
		return fmt.Sprintf(fileFormat+stampedSuffix, f.number, f.salt)
	}
	return fmt.Sprintf(fileFormat, f.number, f.salt)
}

// witness is the path of an empty, hidden file that exists only while this one must. It tells of an operator who has made room.
func (f File) witness() string { return filepath.Join(f.dir, "."+f.name()) }

// Path returns the path of the file.
func (f File) Path() string { return filepath.Join(f.dir, f.name()+fileSuffix) }

// Remove durably removes files. A missing one is no error.
func Remove(files ...File) error {
	for _, f := range files {
		for _, path := range []string{f.witness(), f.Path()} {
			if err := f.remove(path); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f File) remove(path string) error {
	if err := f.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return f.fs.SyncDir(f.dir)
}

// Writer appends groups to a new file. It is not safe for concurrent use.
type Writer struct {
	f      vfs.File
	salt   uint64
	format Format
	// end is where the next group goes. From there to size the file has zeros, or the sectors of its previous use.
	end, size int64
	// marks counts the marks, and marked is the position in the last.
	marks, marked int64
}

// Create durably creates the file.
func (f File) Create() (*Writer, error) {
	file, err := f.fs.Open(f.Path(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	return f.begin(file, firstGroup)
}

// CreateFrom is Create for the Successor of a file whose entries are no longer needed. length is the result of its writer's Reusable.
// The old entries stay on the disk until they are overwritten, or cut off at the next reuse (journal.J6).
func (f File) CreateFrom(old File, length int64) (*Writer, error) {
	if err := old.remove(old.witness()); err != nil {
		return nil, err
	}
	file, err := f.fs.Open(old.Path(), os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(file.Truncate(length), file.Sync(), file.Close()); err != nil {
		return nil, err
	}
	if err := f.fs.Rename(old.Path(), f.Path()); err != nil {
		return nil, err
	}
	if file, err = f.fs.Open(f.Path(), os.O_WRONLY, 0); err != nil {
		return nil, err
	}
	return f.begin(file, length)
}

// begin writes the first mark and the witness.
func (f File) begin(file vfs.File, size int64) (*Writer, error) {
	w := &Writer{f: file, salt: f.salt, format: f.format, end: firstGroup, size: size}
	_, err := file.WriteAt(zeros[:firstGroup], 0)
	if err = errors.Join(err, w.Mark(), w.Sync(), f.fs.SyncDir(f.dir)); err == nil {
		err = errors.Join(vfs.WriteFile(f.fs, f.witness(), nil), f.fs.SyncDir(f.dir))
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return w, nil
}

// maxAhead is the most that a file is extended by, in bytes. Acknowledgements wait for that write too.
const maxAhead = 1 << 20

var zeros [maxAhead]byte

// Growth returns by how many bytes Append would extend the file. A sync that changes the length also waits for the file system's own
// journal, so zeros are written ahead of small groups. Their amount follows the size, which keeps a rarely used file small.
func (w *Writer) Growth(g *Group) int64 {
	n := int64(padded(stampedSize(len(g.buf) + 1)))
	growth := max(0, w.end+n-w.size)
	if growth > 0 && n <= MaxEntry {
		growth += min(w.size-firstGroup, maxAhead)
	}
	return growth
}

// Append writes and syncs a group that has entries, and empties it. After an error only Close may follow (journal.J4).
func (w *Writer) Append(g *Group) error {
	defer g.Reset()
	size := w.size + w.Growth(g) // For a Plain group this may be a little more than it needs, which is filled with zeros.
	n, err := w.f.WriteAt(g.finish(w.format, w.salt), w.end)
	if w.end += int64(n); err == nil && size > max(w.size, w.end) {
		_, err = w.f.WriteAt(zeros[:size-w.end], w.end)
	}
	if w.size = size; err != nil {
		return err
	}
	return w.f.Sync()
}

// Used returns how much of the file has been written to.
func (w *Writer) Used() int64 { return w.end }

// Reusable returns how much of the file can be used again if no write has failed, or 0 if its format does not allow that.
func (w *Writer) Reusable() int64 {
	if w.format != Stamped {
		return 0
	}
	return w.end
}

// Close cannot fail in a way that matters, because every Append has synced.
func (w *Writer) Close() { _ = w.f.Close() }
