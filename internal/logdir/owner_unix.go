//go:build unix

package logdir

import (
	"os"
	"syscall"

	"github.com/kbroker/kbroker/internal/vfs"
)

// copyOwner gives a file the owner and the group of another one. Only root can, and only root needs to.
func copyOwner(fsys vfs.FS, from, to string) error {
	if _, onDisk := fsys.(vfs.OS); !onDisk || os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	stat := info.Sys().(*syscall.Stat_t)
	return os.Lchown(to, int(stat.Uid), int(stat.Gid))
}
