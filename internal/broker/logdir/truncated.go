package logdir

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Committed records that a log has to give up are kept in plain files, for the same reasons as saved values. A file's name begins
// with an offset and ends in .log, because kafka-dump-log.sh reads no other.
const (
	truncatedSuffix = ".truncated.log"
	// TruncatedPattern matches the names of those files.
	TruncatedPattern = "*" + truncatedSuffix
	// truncatedStaging is the temporary name of all of them, so that crashes leave at most one.
	truncatedStaging = "kbroker-truncated-next"
	// refusalMemory is longer than a follower waits before it tries to truncate again.
	refusalMemory = time.Minute
)

var truncatedName = regexp.MustCompile(`^\d{20}\.(.+-\d+)\.[0-9a-f]{16}\.truncated\.log$`)

type truncatedFiles struct {
	strayCount
	writing sync.Mutex
	refused atomic.Pointer[refusal]
}

type refusal struct {
	tp  model.TopicPartition
	at  time.Time
	err error
}

// Truncated answers from memory with the files of SaveTruncated, and with the error of a call that has just failed. It returns
// no files unless CountTruncated runs.
func (d *Dir) Truncated() (files Strays, refused error) {
	if total := d.truncated.total.Load(); total != nil {
		files = *total
	}
	if r := d.truncated.refused.Load(); r != nil && time.Since(r.at) < refusalMemory {
		refused = r.err
	}
	return files, refused
}

// CountTruncated keeps Truncated up to date until ctx ends.
func (d *Dir) CountTruncated(ctx context.Context) {
	d.count(ctx, &d.truncated.strayCount, func(sizes map[string]int64) error { return d.findFiles(TruncatedPattern, sizes) })
}

// SaveTruncated durably copies size bytes of batches, which begin at an offset, to a file that only an operator removes. The name
// depends on the content, so a repetition adds no file and other records replace none. It never makes the directory full.
func (d *Dir) SaveTruncated(tp model.TopicPartition, from int64, batches io.Reader, size int64) (path string, err error) {
	t := &d.truncated
	t.writing.Lock()
	defer t.writing.Unlock()
	staged, sum := filepath.Join(d.path, truncatedStaging), sha256.New()
	if err = d.stage(staged, io.TeeReader(batches, sum), size); err == nil {
		name := fmt.Sprintf("%020d.%.*s-%d.%x%s", from, maxSavedTopic, tp.Topic, tp.Partition, sum.Sum(nil)[:8], truncatedSuffix)
		path = filepath.Join(d.path, name)
		err = errors.Join(d.fs.Rename(staged, path), d.fs.SyncDir(d.path))
		t.added.Wake()
	}
	if err != nil {
		_ = d.fs.Remove(staged) // otherwise the next attempt reuses it
		err = fmt.Errorf("%d bytes of committed records of %s cannot be set aside in %s: %w", size, tp, d.path, err)
		t.refused.Store(&refusal{tp, time.Now(), err})
		return "", err
	}
	if r := t.refused.Load(); r != nil && r.tp == tp {
		t.refused.Store(nil)
	}
	return path, nil
}

func (d *Dir) stage(path string, content io.Reader, size int64) error {
	if d.measure(); d.Full() || d.Room(Move) < size {
		return ErrFull
	}
	f, err := d.fs.Open(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(io.NewOffsetWriter(f, 0), content); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
