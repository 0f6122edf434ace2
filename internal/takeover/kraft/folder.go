package kraft

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// Folder is the name of the metadata log's folder in metadata.log.dir.
const Folder = model.ClusterMetadataTopic + "-0"

const (
	snapshotPattern = "%020d-%010d.checkpoint"
	segmentPattern  = "%020d.log"
)

// SnapshotName returns the name of a snapshot's file.
func SnapshotName(at Position) string { return fmt.Sprintf(snapshotPattern, at.EndOffset, at.Epoch) }

// SegmentName returns the name of the segment that begins at an offset. The file holds consecutive results of EncodeBatch.
func SegmentName(baseOffset int64) string { return fmt.Sprintf(segmentPattern, baseOffset) }

// List returns the snapshots and the base offsets of the segments in a folder, oldest first.
func List(fsys vfs.FS, folder string) (snapshots []Position, segments []int64, err error) {
	files, err := fsys.ReadDir(folder)
	for _, f := range files {
		var p Position
		_, _ = fmt.Sscanf(f.Name(), snapshotPattern, &p.EndOffset, &p.Epoch) // the comparison below decides
		switch f.Name() {
		case SnapshotName(p):
			snapshots = append(snapshots, p)
		case SegmentName(p.EndOffset):
			segments = append(segments, p.EndOffset)
		}
	}
	return snapshots, segments, err
}

// ReadDir replays the newest snapshot in Kafka's metadata folder, and then the batches that lie wholly below an offset. It changes
// nothing. The end of a log may be uncommitted, and a torn write there is ignored. A damaged snapshot is passed over if older files
// lead up to its end. Errors name the file.
func ReadDir(fsys vfs.FS, folder, clusterID string, below int64) (*State, error) {
	snapshots, segments, err := List(fsys, folder)
	if err != nil {
		return nil, err
	}
	s := NewState(clusterID)
	var damage error
	var committed int64
	for _, at := range slices.Backward(snapshots) {
		committed = max(committed, at.EndOffset)
		loaded, err := readSnapshotFile(fsys, folder, clusterID, at)
		if err == nil {
			s = loaded
			break
		}
		if !errors.Is(err, ErrMalformed) {
			return nil, err
		}
		damage = cmp.Or(damage, err)
	}
	err = s.replayLog(fsys, folder, segments, max(below, committed))
	if s.read.EndOffset < committed {
		err = damage
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func readSnapshotFile(fsys vfs.FS, folder, clusterID string, at Position) (*State, error) {
	name := filepath.Join(folder, SnapshotName(at))
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, err
	}
	s, err := ReadSnapshot(clusterID, at, data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

func (s *State) replayLog(fsys vfs.FS, folder string, segments []int64, below int64) error {
	snapshot := s.read
	for i, base := range segments {
		last := i == len(segments)-1
		if max(base, s.read.EndOffset) >= below || !last && segments[i+1] <= s.read.EndOffset {
			continue
		}
		name := filepath.Join(folder, SegmentName(base))
		err := scanSegment(fsys, name, last, func(b record.Batch) error {
			// A follower stores a leader's snapshot before it drops its own log, which may have diverged in an older epoch.
			if b.NextOffset() > below || s.read == snapshot && b.LeaderEpoch() < snapshot.Epoch {
				return nil
			}
			_, err := s.Apply(b)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// scanSegment visits the batches of a segment. Only the last segment may end with a torn write.
func scanSegment(fsys vfs.FS, name string, last bool, visit func(record.Batch) error) error {
	f, err := fsys.Open(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read only
	size, err := f.Size()
	if err != nil {
		return err
	}
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, size), 64<<10)
	var b record.Batch
	for at := int64(0); at < size; at += int64(len(b)) {
		b, err = readBatch(r, b, size-at)
		if errors.Is(err, record.ErrCorrupt) {
			if last && isTornTail(f, at, size) {
				return nil
			}
			return fmt.Errorf("the log is damaged at byte %d, before its end: %w: %w", at, err, ErrMalformed)
		}
		if err == nil {
			err = visit(b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readBatch reads and verifies the next batch, reusing buf. The file has left bytes to go.
func readBatch(r *bufio.Reader, buf []byte, left int64) (record.Batch, error) {
	if left < record.HeaderSize {
		return nil, fmt.Errorf("%w: a header of %d bytes", record.ErrCorrupt, left)
	}
	head, err := r.Peek(record.HeaderSize)
	if err != nil {
		return nil, err
	}
	h, err := record.ParseHeader(head)
	if err != nil {
		return nil, err
	}
	if h.Size() > min(left, maxBatchBytes) {
		return nil, fmt.Errorf("%w: a length of %d with %d bytes left", record.ErrCorrupt, h.Size(), left)
	}
	b := record.Batch(slices.Grow(buf[:0], int(h.Size()))[:h.Size()])
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	return b, b.VerifyCRC()
}

// isTornTail reports whether no valid batch follows the damage at a position. Otherwise committed records may be lost there.
func isTornTail(f vfs.File, at, size int64) bool {
	const magicPosition = 16
	tail := make([]byte, min(size-at, maxBatchBytes))
	if n, _ := f.ReadAt(tail, at); n < len(tail) {
		return false
	}
	for ; len(tail) >= record.HeaderSize; tail = tail[1:] {
		if tail[magicPosition] != record.Magic {
			continue
		}
		if b, err := record.ParseBatch(tail); err == nil && b.VerifyCRC() == nil {
			return false
		}
	}
	return true
}
