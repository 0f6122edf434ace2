package node

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// controllersFile holds the last known addresses of the controllers, one per line. A broker stores no metadata, so it needs
// the file to find a quorum that has left all configured addresses.
const controllersFile = "kbroker-controllers"

// savedControllers returns the addresses in controllersFile. They are only a hint, so an unreadable file is skipped.
func (n *Node) savedControllers() []string {
	if n.wasPointedElsewhere() {
		return nil
	}
	for _, d := range n.dirs {
		b, err := vfs.ReadFile(n.o.FS, filepath.Join(d.Path(), controllersFile))
		if err == nil {
			return strings.Fields(string(b))
		}
		if !errors.Is(err, fs.ErrNotExist) {
			n.log.Warn("the last known addresses of the controllers cannot be read", zap.String("dir", d.Path()), zap.Error(err))
		}
	}
	return nil
}

// saveControllers rewrites controllersFile whenever the controllers change.
func (n *Node) saveControllers(img *metadata.Image, d *metadata.Delta) {
	if !d.Controllers {
		return
	}
	var b strings.Builder
	for _, c := range img.Controllers() {
		if a := c.Address(n.o.Config.Node.ControllerListeners[0]); a != "" {
			b.WriteString(a + "\n")
		}
	}
	for _, dir := range n.dirs {
		if dir.Err() != nil {
			continue
		}
		err := vfs.WriteFileAtomic(n.o.FS, filepath.Join(dir.Path(), controllersFile), []byte(b.String()))
		if err == nil {
			return
		}
		n.log.Warn("the addresses of the controllers cannot be written down", zap.String("dir", dir.Path()), zap.Error(err))
	}
}
