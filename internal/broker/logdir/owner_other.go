//go:build !unix

package logdir

import "github.com/kbroker/kbroker/internal/base/vfs"

func copyOwner(vfs.FS, string, string) error { return nil }
