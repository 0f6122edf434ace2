package salvage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// folder is a partition's folder, live or stray.
type folder struct {
	logdir.Found
	dir *logdir.Dir
	// bytes is the size of its records and epoch the leader epoch of the last batch. measure sets both.
	bytes int64
	epoch int32
	// isOrphan is set once the mark of an orphan was found.
	isOrphan bool
}

// listFolders returns the live and stray folders whose topic id is known.
func listFolders(dirs []*logdir.Dir) ([]*folder, error) {
	var folders []*folder
	for _, d := range dirs {
		found, _, err := d.Scan()
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if (f.State == logdir.Live || f.State == logdir.Stray) && !f.TopicID.IsZero() {
				folders = append(folders, &folder{Found: f, dir: d})
			}
		}
	}
	return folders, nil
}

func (f *folder) measure() error {
	files, err := f.dir.FS().ReadDir(f.Path)
	if err != nil {
		return err
	}
	f.bytes, f.epoch = 0, model.NoEpoch
	for _, e := range slices.Backward(files) {
		if !strings.HasSuffix(strings.TrimSuffix(e.Name(), segment.SwapSuffix), segment.LogSuffix) {
			continue
		}
		info, err := e.Info()
		if err == nil && f.epoch == model.NoEpoch {
			f.epoch, err = lastEpoch(f.dir.FS(), filepath.Join(f.Path, e.Name()))
		}
		if err != nil {
			return err
		}
		f.bytes += info.Size()
	}
	return nil
}

// lastEpoch returns the leader epoch of the last batch of a segment. The folder's checkpoint of epochs may be a namesake's.
func lastEpoch(fsys vfs.FS, path string) (int32, error) {
	file, err := fsys.Open(path, os.O_RDONLY, 0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // nothing was written
	epoch, buf := model.NoEpoch, make([]byte, record.HeaderSize)
	for pos := int64(0); ; {
		n, err := file.ReadAt(buf, pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		h, err := record.ParseHeader(buf)
		if n < len(buf) || err != nil {
			return epoch, nil // a torn end is for the log's recovery to cut
		}
		epoch, pos = h.LeaderEpoch, pos+h.Size()
	}
}

// removeDerived deletes the files that a namesake may have written into the folder. Recovery rebuilds them (salvage.V1).
func (f *folder) removeDerived() error {
	files, err := f.dir.FS().ReadDir(f.Path)
	if err != nil {
		return err
	}
	for _, e := range files {
		if e.Name() != "leader-epoch-checkpoint" && filepath.Ext(e.Name()) != ".snapshot" {
			continue
		}
		if err := f.dir.FS().Remove(filepath.Join(f.Path, e.Name())); err != nil {
			return err
		}
	}
	return f.dir.FS().SyncDir(f.Path)
}

// quarantine frees the folder's name.
func (f *folder) quarantine() (err error) {
	if f.State == logdir.Live {
		f.State = logdir.Stray
		f.Path, err = f.dir.Mark(f.TopicPartition, f.Path, logdir.Stray)
	}
	return err
}

// readWords returns the words of a small text file, none when it is missing.
func readWords(fsys vfs.FS, path string) ([]string, error) {
	text, err := vfs.ReadFile(fsys, path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s cannot be read: %w", path, err)
	}
	return strings.Fields(string(text)), nil
}
