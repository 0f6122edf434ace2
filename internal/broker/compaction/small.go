package compaction

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/cleaner"
)

const (
	// smallLogBytes is the size up to which a roll or a pass costs little but its files and syncs.
	smallLogBytes = 256 << 10
	// smallLogsAtOnce is how many such logs a cleaner with one thread works on at a time, at most.
	smallLogsAtOnce = 16
)

// smallLogs keeps the work on small logs from counting against log.cleaner.threads. Their syncs then overlap, and the file system
// serves several of them with one flush of the disk. The work still begins in the order of the queue.
type smallLogs struct{ running atomic.Int32 }

// isSmall takes log.cleaner.io.max.bytes.per.second into account. Under a low limit, passes that overlap would only slow each other down.
func isSmall(logBytes int64, bytesPerSecond float64) bool {
	throttled := cleaner.IsLimit(bytesPerSecond) && float64(logBytes*smallLogsAtOnce) > bytesPerSecond
	return logBytes <= smallLogBytes && !throttled
}

// diskWorkers returns how many logs may be worked on now. Another one begins only while fewer than log.cleaner.threads large ones run.
func (c *Compactor) diskWorkers() int {
	atOnce := smallLogsAllowed(runtime.GOMAXPROCS(0), c.o.Background.Holding(time.Now()))
	return int(c.o.Config().Cleaner.Threads) + min(int(c.small.running.Load()), c.o.Loops.Parallelism(atOnce)-1)
}

// smallLogsAllowed leaves half of the cores to small writes, whose producers wait for each response. On a fast disk, a pass spends
// most of its time on creating and renaming files, and 16 of them would keep every core of a small broker busy.
func smallLogsAllowed(cores int, besideSmallWrites bool) int {
	if besideSmallWrites {
		return min(max(1, cores/2), smallLogsAtOnce)
	}
	return smallLogsAtOnce
}

// workOnDisk is driver.work for a replica's own log.
func (c *Compactor) workOnDisk(ctx context.Context, d *driver) {
	if isSmall(d.r.log.Partition().Size(), c.throttle.Rate()) {
		c.small.running.Add(1)
		defer c.small.running.Add(-1)
		c.disks.WorkersChanged()
	}
	d.work(ctx)
}
