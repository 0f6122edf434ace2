package netio

import (
	"time"

	"github.com/kbroker/kbroker/internal/vfs"
)

const (
	// coldTime is more than a read from the page cache takes.
	coldTime = time.Millisecond
	// coldMemory is the number of reads for which a slow one is remembered. Readahead makes most reads of a cold file fast.
	coldMemory = 16
)

// coldReads notices that a connection is served from the disk, and then announces its reads with vfs.MayBlock. Announcing every read
// would wake a thread for each.
type coldReads struct{ left uint8 }

func (c *coldReads) begin() time.Time {
	if c.left > 0 {
		c.left--
		vfs.MayBlock()
	}
	return time.Now()
}

func (c *coldReads) end(begun time.Time) {
	if time.Since(begun) > coldTime {
		c.left = coldMemory
	}
}
