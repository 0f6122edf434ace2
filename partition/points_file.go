package partition

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

const (
	pointVersion = 1
	// pointWriteBytes is the most that is written to the file at a time.
	pointWriteBytes = 64 << 10
)

// point is all that a scan knows when it has reached some position of a segment. It is immutable.
// docs/internals/durable-point.md has the design.
type point struct {
	Version int `json:"version"`
	segment.Prefix
	// Epochs are the leader epochs of the prefix. Only the file has them.
	Epochs []epoch.Entry `json:"epochs,omitempty"`
	// Producers is set in a point that was read from the file, in the format of producer.State.LoadWindows.
	Producers []byte `json:"producers,omitempty"`

	// frozen has the producers of a point that was taken from the open log.
	frozen *producer.Frozen
	in     *segment.Segment
}

func (pt *point) loadProducers(into *producer.State) error {
	if pt.frozen == nil {
		return into.LoadWindows(pt.Producers)
	}
	into.Restore(pt.frozen)
	return nil
}

// writeTo writes what encodeChecked would return if Producers held the frozen producers. It encodes those in pieces, because they can
// take half of the broker's memory.
func (pt *point) writeTo(file io.Writer) error {
	fields, _ := json.Marshal(pt) // Numbers cannot fail.
	sum := crc32.New(castagnoli)
	out := bufio.NewWriterSize(file, min(len(fields)+producerBytes*(1+pt.frozen.Len()), pointWriteBytes))
	line := io.MultiWriter(out, sum) // After an error, out drops what it gets, and Flush returns the error.
	_, _ = line.Write(bytes.TrimSuffix(fields, []byte("}")))
	if pt.frozen.Len() > 0 {
		_, _ = io.WriteString(line, `,"producers":"`)
		encoder := base64.NewEncoder(base64.StdEncoding, line)
		_, _ = pt.frozen.WriteTo(encoder)
		_ = encoder.Close()
		_, _ = io.WriteString(line, `"`)
	}
	_, _ = io.WriteString(line, "}")
	_, _ = out.Write(checksumLine(sum.Sum32()))
	return out.Flush()
}

// place is what stays in memory of a point that is in the file.
type place struct{ base, size, end int64 }

func (pt *point) place() place { return place{pt.Base, pt.Size, pt.End} }

func everywhere(place) bool { return true }

func inSegmentsUpTo(base int64) func(place) bool {
	return func(at place) bool { return at.base <= base }
}

func above(offset int64) func(place) bool {
	return func(at place) bool { return at.end > offset }
}

// readPoint returns nil if a log has no durable point, or none that can be used for whatever reason.
func readPoint(fsys vfs.FS, dir string) *point {
	pt := &point{}
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, seglog.PointFile))
	if err != nil || !decodeChecked(text, pt) || pt.Version != pointVersion {
		return nil
	}
	return pt
}

// pointFile keeps the durable point of a log. Its lock comes after those of the Partition, and appends do not take it.
type pointFile struct {
	log *localLog
	// saved is nil if there is no file, even after a power failure.
	saved atomic.Pointer[place]
	// next is the point that is on its way to the file, until a change of the log makes it wrong.
	next atomic.Pointer[point]
	mu   sync.Mutex
}

func (f *pointFile) path() string { return f.log.path(seglog.PointFile) }

// stage writes the next point under a temporary name.
func (f *pointFile) stage(pt *point, content func(io.Writer) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next.Load() != pt {
		return seglog.ErrChanged
	}
	return vfs.BeginReplaceFrom(f.log.fs(), f.path(), content)
}

// publish gives the staged point its name. A power failure may bring the previous one back, which is still right.
func (f *pointFile) publish(pt *point) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next.Load() != pt {
		return seglog.ErrChanged
	}
	if err := f.log.fs().Rename(vfs.TempName(f.path()), f.path()); err != nil {
		f.saved.Store(&place{end: pt.End}) // The file may be either point, so every change below this one must remove it.
		return err
	}
	f.saved.Store(new(pt.place()))
	f.next.CompareAndSwap(pt, nil)
	return nil
}

// abandon frees the memory and the space of a point that has not been published.
func (f *pointFile) abandon(pt *point) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next.CompareAndSwap(pt, nil) {
		_ = f.log.fs().Remove(vfs.TempName(f.path())) // Otherwise the next point or the next Open does it.
	}
}

// discard durably takes back the saved and the next point, if a change is going to make them wrong. It needs no space.
func (f *pointFile) discard(wrong func(place) bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if next := f.next.Load(); next != nil && wrong(next.place()) {
		f.next.CompareAndSwap(next, nil)
	}
	if saved := f.saved.Load(); saved == nil || !wrong(*saved) {
		return nil
	}
	err := unlessMissing(f.log.fs().Remove(f.path()))
	if err == nil {
		err = f.log.syncFolder()
	}
	if err == nil {
		f.saved.Store(nil)
	}
	return err
}

// EstimateRecovery returns about how many bytes Open is going to scan of a log after an unclean stop. It changes nothing, and leaves
// out the files that it cannot read.
func EstimateRecovery(fsys vfs.FS, dir string, recoveryPoint int64) (bytes int64) {
	names, _ := vfs.ReadNames(fsys, dir)
	pt := readPoint(fsys, dir)
	for _, name := range slices.Backward(names) {
		plain, provisional := strings.CutSuffix(name, segment.SwapSuffix)
		digits, isLog := strings.CutSuffix(plain, segment.LogSuffix)
		base, err := strconv.ParseInt(digits, 10, 64)
		if !isLog || err != nil {
			continue
		}
		if info, err := fsys.Stat(filepath.Join(dir, name)); err == nil {
			bytes += info.Size()
		}
		if pt != nil && pt.Base == base {
			return max(0, bytes-pt.Size)
		}
		if base <= recoveryPoint && !provisional {
			break
		}
	}
	return bytes
}
