package dirstore

import (
	"os"

	"golang.org/x/sys/unix"
)

// readCached reads as much as the kernel has in memory, which may be nothing. It never waits for a disk or a server.
func readCached(f *os.File, p []byte, offset int64) int {
	n, err := unix.Preadv2(int(f.Fd()), [][]byte{p}, offset, unix.RWF_NOWAIT)
	if err != nil { // An ordinary read follows, and reports a real failure.
		return 0
	}
	return n
}
