package logdir

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// Strays sums up the partition directories that were set aside because the cluster does not know them. Only an operator
// removes them.
type Strays struct {
	Count int
	Bytes int64
	// Partitions are those that the strays are named after, in order. The slice must not be modified.
	Partitions []model.TopicPartition
}

// strayCount is the last result of CountStrays.
type strayCount struct {
	total atomic.Pointer[Strays]
	// added is woken when a partition directory becomes a stray.
	added loop.Hint
}

// strayInterval is how soon the removal of a stray is noticed.
const strayInterval = 5 * time.Second

// Strays answers from memory. It returns zeros unless CountStrays runs.
func (d *Dir) Strays() Strays {
	if s := d.strays.total.Load(); s != nil {
		return *s
	}
	return Strays{}
}

// marked notes that a partition directory may have been given a state.
func (d *Dir) marked(s State) {
	if s == Stray {
		d.strays.added.Wake()
	}
}

// CountStrays keeps Strays up to date until ctx ends. Without strays it does nothing after a first listing.
func (d *Dir) CountStrays(ctx context.Context) { d.count(ctx, &d.strays, d.findStrays) }

// count keeps the total of some entries of the directory that only an operator removes. find adds their sizes.
func (d *Dir) count(ctx context.Context, c *strayCount, find func(sizes map[string]int64) error) {
	sizes := map[string]int64{} // by name
	for listed := false; d.Err() == nil; {
		if !listed {
			listed = find(sizes) == nil
		}
		maps.DeleteFunc(sizes, func(name string, _ int64) bool {
			_, err := d.fs.Stat(filepath.Join(d.path, name))
			return errors.Is(err, fs.ErrNotExist)
		})
		total := Strays{Count: len(sizes)}
		for name, size := range sizes {
			if m := truncatedName.FindStringSubmatch(name); m != nil {
				name = m[1]
			}
			tp, _, _ := parseName(name)
			total.Bytes, total.Partitions = total.Bytes+size, append(total.Partitions, tp)
		}
		lists.SortFunc(total.Partitions, model.TopicPartition.Compare)
		total.Partitions = slices.Compact(total.Partitions)
		c.total.Store(&total)
		var again <-chan time.Time
		if len(sizes) > 0 || !listed {
			again = time.After(strayInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-c.added:
			listed = false
		case <-again:
		}
	}
	c.total.Store(nil)
}

// findStrays adds the strays that sizes lacks. Their contents do not change, so each is measured once.
func (d *Dir) findStrays(sizes map[string]int64) error {
	names, err := vfs.ReadNames(d.fs, d.path)
	for _, name := range names {
		if _, known := sizes[name]; !known && strings.HasSuffix(name, suffixes[Stray]) && markedName.MatchString(name) {
			sizes[name] = d.sizeOfFiles(filepath.Join(d.path, name))
		}
	}
	return err
}

// sizeOfFiles adds up the files of a partition directory, as far as it can be read.
func (d *Dir) sizeOfFiles(path string) (bytes int64) {
	entries, _ := d.fs.ReadDir(path) // the size is only shown
	for _, e := range entries {
		if info, err := e.Info(); err == nil && !e.IsDir() {
			bytes += info.Size()
		}
	}
	return bytes
}
