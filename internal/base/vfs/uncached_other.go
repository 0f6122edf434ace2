//go:build !linux

package vfs

import "os"

// OpenUncached opens a file for reading. Only on Linux do the reads bypass the page cache.
func OpenUncached(fsys FS, name string) (File, error) { return fsys.Open(name, os.O_RDONLY, 0) }
