//go:build unix

package logdir

import (
	"os"
	"syscall"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// copyOwner gives a file the owner and the group of another one. Only root can, and only root needs to.
func copyOwner(fsys vfs.FS, from, to string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := fsys.Stat(from)
	if err != nil {
		return err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil // this file system has no owners
	}
	return os.Lchown(to, int(stat.Uid), int(stat.Gid))
}
