package dirstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

const (
	// maxCalls bounds the threads that a dead file server can keep.
	maxCalls = 64
	// chunkBytes is the size of one read or write of a file.
	chunkBytes = 1 << 20
)

// Store implements objectstore.Store and objectstore.Initializer.
type Store struct {
	fs    vfs.FS
	root  string
	calls chan struct{}
	// chunks holds buffers of chunkBytes.
	chunks sync.Pool
	// cleaned is when this process last looked for abandoned writes, in Unix seconds.
	cleaned atomic.Int64
}

// New returns the store in the directory root. It does not touch the file system.
func New(fsys vfs.FS, root string) *Store {
	s := &Store{fs: fsys, root: filepath.Clean(root), calls: make(chan struct{}, maxCalls)}
	s.chunks.New = func() any { return new([chunkBytes]byte) }
	return s
}

// call runs work on a goroutine of its own, because a call to a dead file server cannot be interrupted. Nobody waits for
// that goroutine once ctx has ended. Its result then goes to discard, which may be nil.
func call[T any](ctx context.Context, s *Store, work func() (T, error), discard func(T)) (result T, err error) {
	if ctx.Err() != nil {
		return result, ctx.Err()
	}
	select {
	case s.calls <- struct{}{}:
	case <-ctx.Done():
		return result, ctx.Err()
	}
	type outcome struct {
		result T
		err    error
	}
	done := make(chan outcome)
	go func() {
		defer func() { <-s.calls }()
		result, err := work()
		select {
		case done <- outcome{result, err}:
		case <-ctx.Done():
			if err == nil && discard != nil {
				discard(result)
			}
		}
	}()
	select {
	case o := <-done:
		return o.result, o.err
	case <-ctx.Done():
		return result, ctx.Err()
	}
}

// run is call for work that has no result, and whose error is one of the file system.
func (s *Store) run(ctx context.Context, work func() error) error {
	_, err := call(ctx, s, func() (struct{}, error) { return struct{}{}, s.translate(work()) }, nil)
	return err
}

// translate gives an error of the file system its kind. It may call the file system.
func (s *Store) translate(err error) error {
	_, ofPath := errors.AsType[*fs.PathError](err)
	_, ofCall := errors.AsType[syscall.Errno](err)
	switch {
	case !ofPath && !ofCall:
		return err
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: %w", objectstore.ErrDenied, err)
	case missing(err):
		if absent := s.checkPresent(); errors.Is(absent, objectstore.ErrNoBucket) {
			return absent
		}
	}
	return fmt.Errorf("%w: %w", objectstore.ErrUnavailable, err)
}

// Initialize implements objectstore.Initializer. The directory must exist: it is often on a volume that may not be mounted.
func (s *Store) Initialize(ctx context.Context) error {
	return s.run(ctx, func() error {
		if _, err := s.fs.Stat(s.root); err != nil {
			return err
		}
		if err := s.fs.MkdirAll(s.staging(), dirMode); err != nil {
			return err
		}
		return s.fs.SyncDir(s.root)
	})
}

// Put implements objectstore.Store.
func (s *Store) Put(ctx context.Context, key string, body objectstore.Body, cond objectstore.Condition) (objectstore.Version, error) {
	if err := objectstore.CheckKey(key); err != nil {
		return "", err
	}
	lease := objectstore.NewLease(body)
	version, err := call(ctx, s, func() (objectstore.Version, error) {
		version, err := s.put(ctx, key, lease, cond)
		return version, s.translate(err)
	}, nil)
	if failed := lease.End(); failed != nil {
		return "", fmt.Errorf("read the content of %s: %w", key, failed)
	}
	return version, describe(objectstore.OpPut, key, err)
}

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, r objectstore.Range) (*objectstore.Object, error) {
	if err := objectstore.CheckKey(key); err != nil {
		return nil, err
	}
	object, err := call(ctx, s, func() (*objectstore.Object, error) {
		object, err := s.open(ctx, key, r)
		return object, s.translate(err)
	}, func(o *objectstore.Object) { _ = o.Close() })
	return object, describe(objectstore.OpGet, key, err)
}

// Head implements objectstore.Store.
func (s *Store) Head(ctx context.Context, key string) (objectstore.Info, error) {
	if err := objectstore.CheckKey(key); err != nil {
		return objectstore.Info{}, err
	}
	info, err := call(ctx, s, func() (objectstore.Info, error) {
		info, err := s.stat(key, nil)
		return info, s.translate(err)
	}, nil)
	return info, describe(objectstore.OpHead, key, err)
}

// List implements objectstore.Store.
func (s *Store) List(ctx context.Context, q objectstore.Query) (objectstore.Page, error) {
	if err := objectstore.CheckPrefix(q.Prefix); err != nil {
		return objectstore.Page{}, err
	}
	page, err := call(ctx, s, func() (objectstore.Page, error) {
		page, err := s.list(ctx, q)
		return page, s.translate(err)
	}, nil)
	return page, describe(objectstore.OpList, q.Prefix, err)
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, keys []string) error {
	if err := objectstore.CheckKeys(keys); err != nil || len(keys) == 0 {
		return err
	}
	own := append([]string(nil), keys...) // the work may outlive this call
	return describe(objectstore.OpDelete, keys[0], s.run(ctx, func() error { return s.deleteAll(ctx, own) }))
}

func describe(op objectstore.Op, key string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", op, key, err)
}

func (s *Store) open(ctx context.Context, key string, r objectstore.Range) (*objectstore.Object, error) {
	var file vfs.File
	var dir string
	info, err := s.stat(key, func(v version, path string) (err error) {
		dir = v.dir
		file, err = s.fs.Open(path, syscall.O_RDONLY, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	length, err := r.Within(info.Size)
	if err == nil && r == (objectstore.Range{}) {
		err = s.syncForReader(dir)
	}
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	d := &download{store: s, ctx: ctx, file: file, next: r.Offset, end: r.Offset + length}
	return &objectstore.Object{Info: info, Length: length, ReadCloser: d}, nil
}

// syncForReader keeps dirstore.D4. Ranges need no sync, because a reader learns of them only after their Put has returned.
func (s *Store) syncForReader(dir string) error {
	err := s.syncRenameInto(dir)
	if errors.Is(err, syscall.EROFS) || missing(err) {
		return nil
	}
	return err
}

// download reads through a buffer of its own, because a read that hangs must not write to the caller's later.
type download struct {
	store     *Store
	ctx       context.Context
	file      vfs.File
	next, end int64
	// chunk is nil while a read may be using it. ready is the part that the caller has not got yet.
	chunk *[chunkBytes]byte
	ready []byte
}

func (d *download) Read(p []byte) (int, error) {
	if len(d.ready) == 0 {
		if n := d.readDirectly(p); n > 0 {
			return n, nil
		}
		if err := d.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, d.ready)
	d.ready = d.ready[n:]
	return n, nil
}

// readDirectly saves the copy and the goroutine if the read cannot hang.
func (d *download) readDirectly(p []byte) int {
	if d.next == d.end || d.file.OSFile() == nil || d.ctx.Err() != nil {
		return 0
	}
	n := readCached(d.file.OSFile(), p[:min(int64(len(p)), d.end-d.next)], d.next)
	d.next += int64(n)
	return n
}

func (d *download) fill() error {
	if d.next == d.end {
		return io.EOF
	}
	chunk, file, offset := d.chunk, d.file, d.next
	if chunk == nil {
		chunk = d.store.chunks.Get().(*[chunkBytes]byte)
	}
	d.chunk = nil
	part := chunk[:min(chunkBytes, d.end-offset)]
	err := d.store.run(d.ctx, func() error {
		n, err := file.ReadAt(part, offset)
		switch {
		case n == len(part):
			return nil
		case errors.Is(err, io.EOF):
			return fmt.Errorf("%w: %s has become shorter", objectstore.ErrUnavailable, file.Name())
		}
		return err
	})
	if err != nil {
		return err
	}
	d.chunk, d.ready, d.next = chunk, part, offset+int64(len(part))
	return nil
}

// Close does not wait for the file system after the context has ended.
func (d *download) Close() error {
	file := d.file
	if file == nil {
		return nil
	}
	if d.chunk != nil {
		d.store.chunks.Put(d.chunk)
	}
	d.file, d.chunk, d.ready, d.next = nil, nil, nil, d.end
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		d.store.calls <- struct{}{}
		_ = file.Close() // it was only read
		<-d.store.calls
	}()
	select {
	case <-closed:
	case <-d.ctx.Done():
	}
	return nil
}
