package pretend

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// The names of the metrics, and the value of ReadBytes' label "files" for the indexes of sealed segments.
const (
	ReadBytes     = "pretend_read_bytes_total"
	Syncs         = "pretend_syncs_total"
	SealedIndexes = "sealed indexes"
)

// blockBytes is the unit of holes.
const blockBytes = 4096

// lastBlock returns where the last block of so many bytes begins. That block is always real, and so marks the end of the hole.
func lastBlock(size int64) int64 { return max(0, size-1) / blockBytes * blockBytes }

// TemplateOf returns the place of the template for a log directory.
func TemplateOf(logDir string) string { return logDir + "-template" }

// Clone creates a directory that seems to have the files of the template.
func Clone(template, dir string) error {
	names, err := vfs.ReadNames(vfs.OS{}, template)
	err = errors.Join(err, os.Mkdir(dir, 0o755))
	for _, name := range names {
		err = errors.Join(err, cloneFile(filepath.Join(template, name), filepath.Join(dir, name)))
	}
	return err
}

func cloneFile(from, to string) error {
	source, err := vfs.OS{}.Open(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer source.Close()
	clone, err := os.Create(to)
	if err != nil {
		return err
	}
	size, err := source.Size()
	return errors.Join(err, copyRange(clone, source, lastBlock(size), size), clone.Close())
}

func copyRange(dst io.WriterAt, src io.ReaderAt, from, to int64) error {
	_, err := io.Copy(io.NewOffsetWriter(dst, from), io.NewSectionReader(src, from, to-from))
	return err
}

// FS is the operating system's file system, with the holes of clones filled in.
type FS struct {
	vfs.FS
	templates map[string]*os.File
	// activeSegment is the name of the template's last segment, without its extension.
	activeSegment                       string
	sealedIndexReads, otherReads, syncs prometheus.Counter
}

// New returns a file system that keeps the files of a template open. If there is none, it only counts.
func New(template string, metrics prometheus.Registerer) (*FS, error) {
	reads := prometheus.NewCounterVec(prometheus.CounterOpts{Name: ReadBytes}, []string{"files"})
	p := &FS{
		FS: vfs.OS{}, templates: map[string]*os.File{}, syncs: prometheus.NewCounter(prometheus.CounterOpts{Name: Syncs}),
		sealedIndexReads: reads.WithLabelValues(SealedIndexes), otherReads: reads.WithLabelValues("others"),
	}
	names, err := vfs.ReadNames(p.FS, template)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, name := range names {
		if p.templates[name], err = os.Open(filepath.Join(template, name)); err != nil {
			return nil, err
		}
		if base, ok := strings.CutSuffix(name, ".log"); ok {
			p.activeSegment = base
		}
	}
	return p, errors.Join(metrics.Register(reads), metrics.Register(p.syncs))
}

// SyncDir implements vfs.FS.
func (p *FS) SyncDir(string) error {
	p.syncs.Inc()
	return nil
}

// Open implements vfs.FS.
func (p *FS) Open(path string, flag int, perm fs.FileMode) (vfs.File, error) {
	opened, err := p.FS.Open(path, flag, perm)
	if err != nil {
		return nil, err
	}
	name := filepath.Base(path)
	f := &file{File: opened, template: p.templates[name], reads: p.otherReads, syncs: p.syncs}
	f.hidden = f.template != nil && flag&(os.O_WRONLY|os.O_RDWR) == 0
	if strings.HasSuffix(name, "index") && name < p.activeSegment {
		f.reads = p.sealedIndexReads
	}
	return f, nil
}

type file struct {
	vfs.File
	// template is nil if the file is no clone.
	template     *os.File
	reads, syncs prometheus.Counter
	// hidden is set if the file is a clone that was opened only for reading.
	hidden bool
}

// hole returns how many bytes at the beginning come from the template. It asks each time, because another handle may have written.
func (f *file) hole() int64 {
	if f.template == nil {
		return 0
	}
	end, _ := unix.Seek(int(f.File.OSFile().Fd()), 0, unix.SEEK_DATA) // An empty file gives an error and -1.
	return max(0, end)
}

func (f *file) ReadAt(b []byte, off int64) (n int, err error) {
	if shared := min(f.hole()-off, int64(len(b))); shared > 0 {
		if n, err = f.template.ReadAt(b[:shared], off); err != nil {
			return n, err
		}
	}
	own, err := f.File.ReadAt(b[n:], off+int64(n))
	f.reads.Add(float64(n + own))
	return n + own, err
}

func (f *file) WriteAt(b []byte, off int64) (int, error) {
	if end := f.hole(); off < end {
		if err := copyRange(f.File, f.template, lastBlock(off), end); err != nil {
			return 0, err
		}
	}
	return f.File.WriteAt(b, off)
}

func (f *file) Truncate(size int64) error {
	if size > 0 && size <= f.hole() {
		if err := copyRange(f.File, f.template, lastBlock(size), size); err != nil {
			return err
		}
	}
	return f.File.Truncate(size)
}

func (f *file) Sync() error {
	f.syncs.Inc()
	return nil
}

// OSFile returns nil where reads would otherwise go past ReadAt, uncounted and to the zeros of the hole. Directories and files that are
// written must have one, or the node takes the file system for one without syncfs, where few durable points advance. So a consumer must not
// read an active segment here, because sendfile would use its file.
func (f *file) OSFile() *os.File {
	if f.hidden {
		return nil
	}
	return f.File.OSFile()
}
