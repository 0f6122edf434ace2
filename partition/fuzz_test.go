package partition

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// usedFolder is the disk of a partition with several segments, epochs and transactions, one of them open, after a clean stop.
var usedFolder struct {
	sync.Once
	disk  *memfs.FS
	cfg   config.Topic
	files []string
}

func fillFolder(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.IndexIntervalBytes = 500, 100 })
	for i := range 6 {
		require.NoError(t, b.part.BecomeLeader(int32(i/2)))
		b.produce(fmt.Sprint("plain ", i), "and another")
		b.transactional(int64(i), 0, 0, "transactional")
		if i > 0 {
			b.end(int64(i-1), 0, i%2 == 0)
		}
	}
	require.NoError(t, b.part.Close())
	u := &usedFolder
	u.disk, u.cfg = b.mem.CrashClone(1, 100), b.cfg
	entries, err := u.disk.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		u.files = append(u.files, filepath.Join(dir, e.Name()))
	}
}

// spoil overwrites all or part of a file. It corrects the checksums, so that the code after their check is tested too.
func spoil(content []byte, path string, at uint16, b []byte) []byte {
	if at == 0 {
		content = b
	} else {
		content = append([]byte(nil), content...)
		copy(content[min(int(at), len(content)):], b)
	}
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	switch filepath.Ext(path) {
	case ".snapshot":
		if len(content) > 6 {
			binary.BigEndian.PutUint32(content[2:], crc32.Checksum(content[6:], castagnoli))
		}
	case ".log":
		for rest := content; ; {
			h, err := record.ParseHeader(rest)
			if err != nil || h.Size() > int64(len(rest)) {
				break
			}
			binary.BigEndian.PutUint32(rest[17:], crc32.Checksum(rest[21:h.Size()], castagnoli))
			rest = rest[h.Size():]
		}
	}
	return content
}

// With any content in one of its files, a partition opens or returns an error. Every later call returns, at worst with an error.
func FuzzOpen(f *testing.F) {
	f.Add(uint8(0), uint16(0), []byte{}, true)
	f.Add(uint8(1), uint16(0), []byte{0, 0, 0, 1, 0, 0, 0, 9}, true)
	f.Add(uint8(2), uint16(57), []byte{0x7f, 0xff, 0xff, 0xff}, false)
	f.Fuzz(func(t *testing.T, file uint8, at uint16, content []byte, clean bool) {
		u := &usedFolder
		u.Do(func() { fillFolder(t) })
		disk, path := u.disk.CrashClone(1, 100), u.files[int(file)%len(u.files)]
		old, err := vfs.ReadFile(disk, path)
		require.NoError(t, err)
		require.NoError(t, vfs.WriteFileAtomic(disk, path, spoil(old, path, at, content)))
		b := &bench{T: t, fs: disk, mem: disk, cfg: u.cfg}
		p, err := Open(context.Background(), b.options(clean))
		if err != nil {
			return
		}
		defer p.Close()
		use(t, p)
	})
}

func use(t *testing.T, p *Partition) {
	end := p.LogEndOffset()
	p.SetHighWatermark(end)
	for _, offset := range []int64{p.LogStartOffset(), end / 2, end - 1, end} {
		if res, err := p.Read(ReadRequest{Offset: offset, MaxBytes: 1000, MinOneBatch: true, UpTo: LastStable, WithAborted: true}); err == nil {
			_, err = res.Records.ReadAll()
			require.NoError(t, err)
			res.Release()
		}
	}
	_, _, _ = p.OffsetForTime(1_700_000_000_001, end)
	_, _ = p.MaxTimestamp()
	_, _ = p.AppendMarker(model.Marker{ProducerID: 5}, 9)
	if _, err := p.AppendAsLeader(batchOf(t, record.Options{}, "more"), 9, AppendOptions{ProduceVersion: 9}); err == nil {
		require.Greater(t, p.LogEndOffset(), end)
	}
	_ = p.Truncate(end / 2)
	_ = p.SetLogStartOffset(p.HighWatermark())
	_ = p.Flush()
}
