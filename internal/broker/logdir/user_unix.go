//go:build unix

package logdir

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// CheckUser refuses root on a node that runs as another user, who could not write the new files.
func CheckUser(fsys vfs.FS, dir string) error {
	path := filepath.Join(dir, model.ClusterMetadataTopic+"-0")
	if info, err := fsys.Stat(path); err == nil && os.Geteuid() == 0 {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid != 0 {
			return fmt.Errorf("%s belongs to user %d, who could not write files that root creates: run the command with sudo -u '#%d'", path, stat.Uid, stat.Uid)
		}
	}
	return nil
}
