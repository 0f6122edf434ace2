package follow

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// ImageFile holds the state with its offset and epoch, in metadata.log.dir. Apache Kafka ignores the file.
const ImageFile = "kbroker-kraft-image"

// storeInterval keeps ImageFile well within the log that the controllers retain.
const storeInterval = time.Minute

// HasImage reports whether a broker has served under Kafka's controllers with this metadata.log.dir.
func HasImage(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(filepath.Join(dir, ImageFile))
	return err == nil
}

// load starts from ImageFile or from Kafka's snapshot, whichever is newer. The log after that snapshot is not used, because
// nothing on the disk tells how much of it is committed. The controllers replace whatever cannot be read.
func (f *Follower) load() {
	f.state = kraft.NewState(f.o.ClusterID)
	s, err := f.readImage()
	if err == nil {
		f.state, f.stored = s, s.Position()
	}
	f.warnUnreadable(err)
	folder := filepath.Join(f.o.Dir, kraft.Folder)
	snapshots, _, err := kraft.List(f.o.FS, folder)
	if n := len(snapshots); n > 0 && snapshots[n-1].EndOffset > f.stored.EndOffset {
		if s, err = kraft.ReadDir(f.o.FS, folder, f.o.ClusterID, 0); err == nil {
			f.state = s
		}
	}
	f.warnUnreadable(err)
}

func (f *Follower) readImage() (*kraft.State, error) {
	name := filepath.Join(f.o.Dir, ImageFile)
	data, err := vfs.ReadFile(f.o.FS, name)
	if err != nil {
		return nil, err
	}
	s, err := kraft.Unmarshal(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if id := s.Image().ClusterID(); id != f.o.ClusterID {
		return nil, fmt.Errorf("%s belongs to cluster %s", name, id)
	}
	return s, nil
}

func (f *Follower) warnUnreadable(err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.o.Logger.Warn("the cluster metadata on this disk cannot be used; they are fetched from the controllers", zap.Error(err))
	}
}

// store replaces ImageFile (follow.F3). A failure only makes the next start read more, so a full disk does not stop the broker.
func (f *Follower) store() {
	if f.storedAt = time.Now(); f.state.Applied() == f.stored {
		return
	}
	err := vfs.MkdirAllDurable(f.o.FS, f.o.Dir, 0o755)
	if err == nil {
		err = vfs.WritePrivateAtomic(f.o.FS, filepath.Join(f.o.Dir, ImageFile), f.state.Marshal())
	}
	if err != nil {
		f.o.Logger.Warn("the cluster metadata cannot be stored; the next start fetches more of them", zap.Error(err))
		return
	}
	f.stored = f.state.Applied()
}
