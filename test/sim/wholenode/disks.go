package wholenode

import (
	"context"
	"io"
	"io/fs"
	"maps"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

// mountPoint is a file system whose paths lead to the disk that was mounted last. Open files stay on their disk.
type mountPoint struct{ disk atomic.Pointer[memfs.FS] }

func (m *mountPoint) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return m.disk.Load().Open(name, flag, perm)
}

func (m *mountPoint) MkdirAll(name string, perm fs.FileMode) error {
	return m.disk.Load().MkdirAll(name, perm)
}

func (m *mountPoint) Remove(name string) error                   { return m.disk.Load().Remove(name) }
func (m *mountPoint) RemoveAll(name string) error                { return m.disk.Load().RemoveAll(name) }
func (m *mountPoint) Rename(from, to string) error               { return m.disk.Load().Rename(from, to) }
func (m *mountPoint) ReadDir(name string) ([]fs.DirEntry, error) { return m.disk.Load().ReadDir(name) }
func (m *mountPoint) SyncDir(name string) error                  { return m.disk.Load().SyncDir(name) }
func (m *mountPoint) Chtimes(name string, t time.Time) error     { return m.disk.Load().Chtimes(name, t) }
func (m *mountPoint) Lock(name string) (io.Closer, error)        { return m.disk.Load().Lock(name) }
func (m *mountPoint) Usage(name string) (int64, int64, error)    { return m.disk.Load().Usage(name) }

func (m *mountPoint) Stat(name string) (fs.FileInfo, error) {
	disk := m.disk.Load()
	info, err := disk.Stat(name)
	if err != nil {
		return nil, err
	}
	return mountedInfo{info, disk, name}, nil
}

// mountedInfo identifies a file by its disk and its path, as the operating system does by device and inode.
type mountedInfo struct {
	fs.FileInfo
	disk *memfs.FS
	path string
}

// SameFile stands in for os.SameFile.
func (i mountedInfo) SameFile(other fs.FileInfo) bool {
	o, ok := other.(mountedInfo)
	return ok && o.disk == i.disk && o.path == i.path
}

// contents returns all files below a directory, by path.
func (l *lab) contents(disk vfs.FS, dir string) map[string]string {
	entries, err := disk.ReadDir(dir)
	l.must("list "+dir, err)
	files := map[string]string{}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			maps.Copy(files, l.contents(disk, path))
			continue
		}
		data, err := vfs.ReadFile(disk, path)
		l.must("read "+path, err)
		files[path] = string(data)
	}
	return files
}

// descriptors is RLIMIT_NOFILE for one process. Its files and its connections count against it.
type descriptors struct {
	limit int
	// refused counts the calls that have failed with EMFILE.
	refused atomic.Int64

	mu   sync.Mutex
	used int
}

// take returns the function that frees a descriptor, or nil if there is none.
func (d *descriptors) take() (free func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.used == d.limit {
		d.refused.Add(1)
		return nil
	}
	d.used++
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.used--
	})
}

// impose makes a process subject to the limit.
func (d *descriptors) impose(o *node.Options) {
	listen, dial := o.Listen, o.Dial
	o.FileLimit, o.FS = d.limit, limitedFS{o.FS, d}
	o.Listen = func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if err != nil {
			return nil, err
		}
		return &limitedListener{Listener: l, d: d}, nil
	}
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		free := d.take()
		if free == nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.EMFILE}
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			free()
			return nil, err
		}
		return limitedConn{conn, free}, nil
	}
}

type limitedFS struct {
	vfs.FS
	d *descriptors
}

func (f limitedFS) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	free := f.d.take()
	if free == nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	file, err := f.FS.Open(name, flag, perm)
	if err != nil {
		free()
		return nil, err
	}
	return limitedFile{file, free}, nil
}

type limitedFile struct {
	vfs.File
	free func()
}

func (f limitedFile) Close() error {
	defer f.free()
	return f.File.Close()
}

// limitedListener leaves a connection waiting while there is no descriptor for it. Only one goroutine may call Accept.
type limitedListener struct {
	net.Listener
	d       *descriptors
	waiting net.Conn
}

func (l *limitedListener) Accept() (conn net.Conn, err error) {
	if l.waiting == nil {
		if l.waiting, err = l.Listener.Accept(); err != nil {
			return nil, err
		}
	}
	free := l.d.take()
	if free == nil {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: syscall.EMFILE}
	}
	conn, l.waiting = limitedConn{l.waiting, free}, nil
	return conn, nil
}

type limitedConn struct {
	net.Conn
	free func()
}

func (c limitedConn) Close() error {
	defer c.free()
	return c.Conn.Close()
}
