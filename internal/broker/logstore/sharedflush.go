package logstore

import (
	"context"
	"os"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// minSharedFlush is the number of logs from which a checkpoint syncs the whole volume. That also writes the data of all other files,
// which Linux would do within about the same half minute.
const minSharedFlush = 64

type sharedFlush interface {
	Rename() bool
	Finish() bool
}

// flushTogether flushes logs with two syncs of the volume that holds a file. It returns those that still need their own Flush, which
// also reports any error.
func (s *Store) flushTogether(ctx context.Context, fsys vfs.FS, path string, logs []*Log) (left []*Log) {
	if len(logs) < minSharedFlush {
		return logs
	}
	file, err := fsys.Open(path, os.O_RDONLY, 0)
	if err != nil {
		return logs
	}
	defer func() { _ = file.Close() }() // it is not written
	volume, ok := vfs.VolumeOf(file)
	if !ok {
		return logs
	}
	flushes, going := make([]sharedFlush, len(logs)), make([]bool, len(logs))
	steps := []func(i int){
		func(i int) { flushes[i], going[i] = logs[i].Partition().Durability().BeginSharedFlush(volume) },
		func(i int) { going[i] = going[i] && flushes[i].Rename() },
	}
	for _, step := range steps {
		for first := 0; first < len(logs) && ctx.Err() == nil; first += flushersPerDir {
			s.inParallel(min(flushersPerDir, len(logs)-first), func(i int) { step(first + i) })
		}
		if ctx.Err() != nil || volume.Sync() != nil {
			return logs
		}
	}
	for i, l := range logs {
		if going[i] && flushes[i].Finish() {
			l.flushed(nil)
		} else {
			left = append(left, l)
		}
	}
	return left
}
