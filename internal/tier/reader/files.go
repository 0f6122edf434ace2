package reader

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// errCache marks a failure of the cache's disk. It says nothing about the store or the object.
var errCache = errors.New("the cache cannot be used")

func cacheError(err error) error { return fmt.Errorf("%w: %w", errCache, err) }

// room returns how many more bytes the cache may write to its volume (reader.R6). It creates the directory if that is
// missing, so an operator may delete it at any time.
func (r *Reader) room() (int64, error) {
	total, free, err := r.o.FS.Usage(r.o.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		if err = r.o.FS.MkdirAll(r.o.Dir, 0o700); err == nil {
			total, free, err = r.o.FS.Usage(r.o.Dir)
		}
	}
	if err == nil && total <= 0 { // Some file systems report no size. Their writes tell when they are full.
		return r.o.Limits().CacheBytes, nil
	}
	return free - r.o.KeepFree(), err
}

// create returns the writer of a new chunk.
func (r *Reader) create(ch *chunk) (vfs.File, error) {
	if ch.path == "" {
		return memoryFile(ch.memory), nil
	}
	f, err := r.o.FS.Open(ch.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		if err = r.o.FS.MkdirAll(r.o.Dir, 0o700); err == nil {
			f, err = r.o.FS.Open(ch.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		}
	}
	if err != nil {
		return nil, cacheError(err)
	}
	return f, nil
}

// open returns the content of a chunk, of which size bytes have arrived.
func (r *Reader) open(ch *chunk, size int64) (vfs.File, error) {
	if ch.path == "" {
		return memoryFile(ch.memory[:size]), nil
	}
	f, err := r.o.FS.Open(ch.path, os.O_RDONLY, 0)
	if err != nil {
		return nil, cacheError(err)
	}
	found, err := f.Size()
	if err == nil && found < size {
		err = fmt.Errorf("%s has %d of %d bytes", ch.path, found, size)
	}
	if err != nil {
		return nil, cacheError(errors.Join(err, f.Close()))
	}
	return &chunkFile{File: f, r: r, chunk: ch}, nil
}

// discard reacts to a failed read of a chunk. It reports whether the chunk is gone, so that another attempt makes sense.
func (r *Reader) discard(ch *chunk, cause error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ch.evicted:
		return true
	case vfs.IsFileLimit(cause) || ch.place == nil:
		return false
	case !errors.Is(cause, fs.ErrNotExist):
		r.diskFailedLocked(cause)
	}
	r.cache.evictFiles() // The others have probably gone the same way, and reading ahead must not count on them.
	if !ch.evicted {
		r.cache.evict(ch)
	}
	r.work.Wake()
	return true
}

func (r *Reader) diskFailedLocked(cause error) {
	if r.cache.diskProblem(time.Now()) == nil {
		r.log.Warn("the cache of tiered storage has failed and uses memory for a while", zap.String("dir", r.o.Dir), zap.Error(cause))
	}
	r.cache.diskErr, r.cache.diskFailed = cause, time.Now()
}

// chunkFile is the open file of a chunk.
type chunkFile struct {
	vfs.File
	r     *Reader
	chunk *chunk
}

// Unreadable implements segment.UnreadableFile. Without it, every repetition of a fetch would end at the same bad sector.
func (f *chunkFile) Unreadable() {
	f.r.discard(f.chunk, &fs.PathError{Op: "read", Path: f.chunk.path, Err: syscall.EIO})
}

// FileOf returns a file with these bytes, for a segment.FileSlice.
func FileOf(content []byte) vfs.File { return memoryFile(content) }

// memoryFile is a chunk in memory. Its size is fixed.
type memoryFile []byte

func (f memoryFile) ReadAt(p []byte, pos int64) (int, error) {
	return bytes.NewReader(f).ReadAt(p, pos)
}

func (f memoryFile) WriteAt(p []byte, pos int64) (int, error) {
	if pos < 0 || pos+int64(len(p)) > int64(len(f)) {
		return 0, io.ErrShortWrite
	}
	return copy(f[pos:], p), nil
}

func (f memoryFile) Size() (int64, error)     { return int64(len(f)), nil }
func (memoryFile) Name() string               { return "the cache of tiered storage" }
func (memoryFile) Truncate(int64) error       { return errors.ErrUnsupported }
func (memoryFile) Sync() error                { return nil }
func (memoryFile) Close() error               { return nil }
func (memoryFile) DropCache(_, _ int64) error { return nil }
func (memoryFile) OSFile() *os.File           { return nil }
