package logdir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/recordjson"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// The values that a verification removes are saved in plain files in the log directory itself. Apache Kafka refuses to start beside
// a directory that is no partition, and a partition's directory is deleted with its replica.
const (
	savedPrefix = "kbroker-removed-"
	savedSuffix = ".json"
	// SavedValuesPattern matches the names of those files.
	SavedValuesPattern = savedPrefix + "*" + savedSuffix
	// No further file is written once they take savedPercent of the volume, or savedBytes of one whose size is unknown.
	savedPercent = 5
	savedBytes   = 1 << 30
	// maxSavedTopic leaves room in a file's name for the rest of it.
	maxSavedTopic = 180
)

type savedValues struct {
	strayCount
	writing sync.Mutex
	// refusedAt is the limit that has refused the last file, or 0.
	refusedAt atomic.Int64
}

// SavedValues answers from memory with the number and the size of the files of SaveValues, and whether they keep another one from being
// written. It returns zeros unless CountSavedValues runs.
func (d *Dir) SavedValues() (files int, size int64, full bool) {
	total, limit := d.saved.total.Load(), d.saved.refusedAt.Load()
	if total == nil {
		return 0, 0, false
	}
	return total.Count, total.Bytes, limit > 0 && total.Bytes >= limit
}

// CountSavedValues keeps SavedValues up to date until ctx ends.
func (d *Dir) CountSavedValues(ctx context.Context) {
	d.count(ctx, &d.saved.strayCount, d.findSavedValues)
}

func (d *Dir) findSavedValues(sizes map[string]int64) error {
	return d.findFiles(SavedValuesPattern, sizes)
}

// findFiles adds the sizes of the plain files whose names match a pattern.
func (d *Dir) findFiles(pattern string, sizes map[string]int64) error {
	names, err := vfs.ReadNames(d.fs, d.path)
	for _, name := range names {
		if matches, _ := filepath.Match(pattern, name); !matches {
			continue
		}
		if info, err := d.fs.Stat(filepath.Join(d.path, name)); err == nil && !info.IsDir() {
			sizes[name] = info.Size()
		}
	}
	return err
}

// SaveValues durably writes the records of some batches to a file, which only an operator removes. The same records get the same file,
// so a repetition after a crash adds none.
func (d *Dir) SaveValues(tp model.TopicPartition, batches []record.Batch) (path string, err error) {
	d.saved.writing.Lock()
	defer d.saved.writing.Unlock()
	if err := d.admitSavedValues(); err != nil {
		return "", err
	}
	lines, err := encodeValues(tp, batches)
	if err != nil {
		return "", err
	}
	if err := d.Admit(Repair, len(lines)); err != nil {
		return "", fmt.Errorf("%s has no room for %d bytes of saved values: %w", d.path, len(lines), err)
	}
	name := fmt.Sprintf("%s%.*s-%d-%020d-%08x%s", savedPrefix, maxSavedTopic, tp.Topic, tp.Partition, batches[0].BaseOffset(),
		crc32.ChecksumIEEE(lines), savedSuffix)
	path = filepath.Join(d.path, name)
	defer d.saved.added.Wake()
	// All files share the temporary name, so that crashes leave at most one.
	staged := filepath.Join(d.path, savedPrefix+"next")
	if err := vfs.WritePrivateAtomic(d.fs, staged, lines); err != nil {
		return "", err
	}
	if err := d.fs.Rename(staged, path); err != nil {
		return "", err
	}
	return path, d.fs.SyncDir(d.path)
}

func (d *Dir) admitSavedValues() error {
	if d.Full() {
		return d.FullError()
	}
	sizes := map[string]int64{}
	if err := d.findSavedValues(sizes); err != nil {
		return err
	}
	used, limit := int64(0), int64(savedBytes)
	for _, size := range sizes {
		used += size
	}
	if total, _, err := d.Usage(); err == nil && total > 0 {
		limit = max(1, total/100*savedPercent)
	}
	if used < limit {
		d.saved.refusedAt.Store(0)
		return nil
	}
	d.saved.refusedAt.Store(limit)
	return errors.New("the files " + filepath.Join(d.path, SavedValuesPattern) + " have reached their limit; move them to another place")
}

func encodeValues(tp model.TopicPartition, batches []record.Batch) ([]byte, error) {
	decoder := record.NewDecoder(math.MaxInt32)
	defer decoder.Release()
	var lines bytes.Buffer
	for _, b := range batches {
		for r, err := range b.Records(decoder) {
			if err != nil {
				return nil, err
			}
			rec := kgo.Record{Topic: tp.Topic, Partition: tp.Partition, Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp),
				Key: r.Key, Value: r.Value}
			for h := range r.Headers() {
				rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
			}
			if err := recordjson.Write(&lines, &rec); err != nil {
				return nil, err
			}
		}
	}
	return lines.Bytes(), nil
}
