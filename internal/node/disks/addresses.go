package disks

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// ControllersFile holds the last known addresses of the controllers, one per line. A broker stores no metadata, so it needs
// the file to find a quorum that has left all configured addresses.
const ControllersFile = "kbroker-controllers"

// SavedControllers returns the addresses in ControllersFile. They are only a hint, so an unreadable file is skipped.
func (s *Set) SavedControllers() []string {
	for _, d := range s.Logs {
		b, err := vfs.ReadFile(s.fs, filepath.Join(d.Path(), ControllersFile))
		if err == nil {
			return strings.Fields(string(b))
		}
		if !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("the last known addresses of the controllers cannot be read", zap.String("dir", d.Path()),
				zap.Error(err))
		}
	}
	return nil
}

// SaveControllers rewrites ControllersFile whenever the controllers change.
func (s *Set) SaveControllers(img *metadata.Image, d *metadata.Delta) {
	if !d.Controllers {
		return
	}
	var b strings.Builder
	for _, c := range img.Controllers() {
		if a := c.Address(s.cfg.Node.ControllerListeners[0]); a != "" {
			b.WriteString(a + "\n")
		}
	}
	for _, dir := range s.Logs {
		if dir.Err() != nil {
			continue
		}
		err := vfs.WriteFileAtomic(s.FS(), filepath.Join(dir.Path(), ControllersFile), []byte(b.String()))
		if err == nil {
			return
		}
		s.log.Warn("the addresses of the controllers cannot be written down", zap.String("dir", dir.Path()), zap.Error(err))
	}
}
