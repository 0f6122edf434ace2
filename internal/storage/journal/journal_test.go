package journal

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

const (
	testID      = ID(7)
	testSegment = "d/t-0/00000000000000000005.log"
)

func newDisk(t testing.TB) *memfs.FS {
	disk := memfs.New()
	require.NoError(t, vfs.MkdirAllDurable(disk, "d/t-0", 0o755))
	require.NoError(t, vfs.WriteFileAtomic(disk, "d/t-0/"+testID.FileName(), nil))
	require.NoError(t, vfs.WriteFileAtomic(disk, testSegment, nil))
	return disk
}

func groupOf(pos int, data string) *Group {
	g := &Group{}
	g.Add(Range{testID, 5, int64(pos), len(data), 6}, func(b []byte) error { copy(b, data); return nil })
	return g
}

// history is how a file has come about.
type history struct {
	format Format
	// earlier has the length of the one entry that each earlier use of the file has written.
	earlier []int
}

// A reused file has sectors of its last use wherever nothing has been written. With three uses, the first one had the same salt.
var histories = map[string]history{
	"plain": {format: Plain}, "new": {format: Stamped}, "reused": {Stamped, []int{MaxEntry}}, "reused twice": {Stamped, []int{MaxEntry, 5000}},
}

func forEachHistory(t *testing.T, test func(t *testing.T, h history)) {
	for name, h := range histories {
		t.Run(name, func(t *testing.T) { test(t, h) })
	}
}

// create returns an empty file. The entries of earlier uses name a segment that has been deleted.
func (h history) create(t *testing.T, fsys vfs.FS) (File, *Writer) {
	f := NewFile(fsys, "d", 1, h.format)
	w, err := f.Create()
	require.NoError(t, err)
	for i, n := range h.earlier {
		g := &Group{}
		g.Add(Range{testID, 0, 0, n, 1}, func(b []byte) error { copy(b, strings.Repeat("o", n)); return nil })
		require.NoError(t, errors.Join(w.Append(g), w.Append(groupOf(0, ""))))
		w.Close()
		old := f
		f = old.Successor(uint64(2 + i))
		w, err = f.CreateFrom(old, w.Reusable())
		require.NoError(t, err)
	}
	return f, w
}

// writeAll writes a group for each part, and adds it to acknowledged afterwards.
func (h history) writeAll(t *testing.T, fsys vfs.FS, acknowledged *string, parts ...string) File {
	f, w := h.create(t, fsys)
	defer w.Close()
	for _, part := range parts {
		require.NoError(t, w.Mark())
		require.NoError(t, w.Append(groupOf(len(*acknowledged), part)))
		*acknowledged += part
	}
	require.NoError(t, errors.Join(w.Mark(), w.Sync()))
	return f
}

func inTurn(n int, fn func(int)) {
	for i := range n {
		fn(i)
	}
}

// replayed returns what a second power failure leaves of the segment after a replay.
func replayed(t *testing.T, disk *memfs.FS) (content string, damaged Damage) {
	files, err := List(disk, "d")
	require.NoError(t, err)
	damaged, err = Replay(files, []*Target{{FS: disk, Dir: "d/t-0"}}, inTurn)
	require.NoError(t, err)
	data, _ := vfs.ReadFile(disk.CrashClone(1, 0), testSegment)
	return string(data), damaged
}

func TestFormat(t *testing.T) {
	blocks := groupOf(3, "ab").finish(Plain, 0x1122334455667788)
	require.Len(t, blocks, blockSize)
	require.Equal(t, "1122334455667788"+"704ec0d9"+"00000037"+"ffffffc8"+
		"0000000000000007"+"0000000000000005"+"00000003"+"00000002"+"00000001"+"bc823f69"+"6162"+"ff",
		hex.EncodeToString(bytes.TrimRight(blocks, "\x00")))
	blocks = groupOf(3, strings.Repeat("a", 459)+"bc"+strings.Repeat("d", 502)+"ef").finish(Stamped, 0x1122334455667788)
	require.Equal(t, "1122334455667788", hex.EncodeToString(blocks[:8]))
	require.Equal(t, "0000040a"+"fffffbf5", hex.EncodeToString(blocks[12:20]))
	require.Equal(t, "6162"+"1122334455667789"+"6364", hex.EncodeToString(blocks[510:522]))
	require.Equal(t, "6465"+"1122334455667789"+"66"+"ff", hex.EncodeToString(bytes.TrimRight(blocks[1022:], "\x00")))
	require.Equal(t, "d/journal-0000000002-eeddccbbaa998877.2.wal", File{nil, "d", 1, 0x1122334455667788, Stamped}.Successor(2).Path())
	require.Equal(t, []ID{0xab}, FindIDs([]string{"journal-00000000000000ab.id", "journal-00000000000000ac.id.bak", "journal-0"}))
}

func TestAPowerFailureKeepsWhatWasSyncedAndIsNoDamage(t *testing.T) {
	forEachHistory(t, func(t *testing.T, h history) {
		disk := newDisk(t)
		faults, acknowledged := faultfs.New(disk, 1), ""
		parts := []string{"a", strings.Repeat("b", 9000), strings.Repeat("c", 600), strings.Repeat("d", MaxEntry), "e", "f"}
		faults.SetHook(func(call faultfs.Call) error {
			for seed := range 21 {
				content, damaged := replayed(t, disk.CrashClone(uint64(seed), seed*5))
				require.Equal(t, Intact, damaged, "before %s", call)
				require.True(t, strings.HasPrefix(content, acknowledged) && strings.HasPrefix(strings.Join(parts, ""), content), "before %s", call)
			}
			return nil
		})
		h.writeAll(t, faults, &acknowledged, parts...)
	})
}

func TestEveryFlippedBitIsReportedAndCostsOneGroup(t *testing.T) {
	forEachHistory(t, func(t *testing.T, h history) {
		disk := newDisk(t)
		path := h.writeAll(t, disk, new(""), "a", "b", "c").Path()
		for group, want := range []string{"\x00bc", "a\x00c", "ab"} {
			for bit := range (groupHeader + entryHeader + 2) * 8 {
				flipped := disk.KillClone()
				data, _ := vfs.ReadFile(flipped, path)
				data[firstGroup+group*blockSize+bit/8] ^= 1 << (bit % 8)
				require.NoError(t, vfs.WriteFile(flipped, path, data))
				content, damaged := replayed(t, flipped)
				if at := bit / 8; at >= groupHeader+entryHeader || at/4 == 2 { // the data, the end byte or the group's checksum
					require.Equal(t, Located, damaged, "group %d, bit %d", group, bit)
					require.Len(t, content, 3)
				} else {
					require.Equal(t, Unlocated, damaged, "group %d, bit %d", group, bit)
					require.Equal(t, want, content)
				}
			}
		}
	})
}

func TestAZeroedBlockIsDamage(t *testing.T) {
	forEachHistory(t, func(t *testing.T, h history) {
		disk := newDisk(t)
		f, err := disk.Open(h.writeAll(t, disk, new(""), "a", "b").Path(), os.O_RDWR, 0)
		require.NoError(t, err)
		f.WriteAt(zeros[:blockSize], firstGroup)
		_, damaged := replayed(t, disk)
		require.Equal(t, Unlocated, damaged)
	})
}

func TestAFileThatHasLostItsEndIsDamaged(t *testing.T) {
	forEachHistory(t, func(t *testing.T, h history) {
		disk := newDisk(t)
		path := h.writeAll(t, disk, new(""), "a", "b", strings.Repeat("c", 2*blockSize)).Path()
		whole, _ := vfs.ReadFile(disk, path)
		for at := 0; at < firstGroup+4*blockSize+1; at += sectorSize {
			for _, zeroed := range []int{0, len(whole) - at} {
				harmed := disk.KillClone()
				require.NoError(t, vfs.WriteFile(harmed, path, append(whole[:at:at], zeros[:zeroed]...)))
				_, damaged := replayed(t, harmed)
				require.NotEqual(t, Intact, damaged, "%d bytes and %d zeros", at, zeroed)
			}
		}
	})
}

func TestOneMarkIsEnough(t *testing.T) {
	forEachHistory(t, func(t *testing.T, h history) {
		for block := range int64(markBlocks) {
			disk := newDisk(t)
			f, err := disk.Open(h.writeAll(t, disk, new(""), "a", "b").Path(), os.O_RDWR, 0)
			require.NoError(t, err)
			f.WriteAt([]byte("torn"), block*blockSize+10)
			content, damaged := replayed(t, disk)
			require.True(t, content == "ab" && damaged == Intact)
		}
	})
}

func TestReplayNeedsTheIDFileAndTheSegment(t *testing.T) {
	for _, path := range []string{testSegment, "d/t-0/" + testID.FileName()} {
		disk := newDisk(t)
		histories["new"].writeAll(t, disk, new(""), "a")
		require.NoError(t, disk.Rename(path, "d/t-0/"+NewID().FileName()))
		before := disk.String()
		replayed(t, disk)
		require.Equal(t, before, disk.String())
	}
}

func TestReplayOfFullGroupsBeyondItsBuffer(t *testing.T) {
	forEachHistory(t, func(t *testing.T, h history) {
		disk := newDisk(t)
		_, w := h.create(t, disk)
		var want []byte
		for g := new(Group); len(want) < maxPending+2*h.format.maxGroup(); {
			for !g.Full(h.format) {
				data := bytes.Repeat([]byte{byte(len(want)), 1, 2}, MaxEntry/3)
				g.Add(Range{testID, 5, int64(len(want)), len(data), 6}, func(b []byte) error { copy(b, data); return nil })
				want = append(want, data...)
			}
			require.NoError(t, w.Append(g))
		}
		content, damaged := replayed(t, disk)
		require.True(t, content == string(want) && damaged == Intact)
	})
}

// No mark covers the last group here, so only its sectors tell damage from a torn write.
func TestDamageToTheLastGroupIsNoTornWrite(t *testing.T) {
	forEachHistory(t, func(t *testing.T, h history) {
		disk := newDisk(t)
		f, w := h.create(t, disk)
		require.NoError(t, w.Append(groupOf(0, strings.Repeat("a", 3*sectorSize))))
		for at := firstGroup; at < firstGroup+3*sectorSize; at += 3 {
			harmed := disk.KillClone()
			data, _ := vfs.ReadFile(harmed, f.Path())
			data[at] ^= 1 << (at % 8)
			require.NoError(t, vfs.WriteFile(harmed, f.Path(), data))
			_, damaged := replayed(t, harmed)
			require.NotEqual(t, Intact, damaged, "byte %d", at)
		}
	})
}

func TestStampsComeOffAtEveryLength(t *testing.T) {
	for n := groupHeader; n < 4*sectorSize; n++ {
		group := make([]byte, n)
		for i := range group {
			group[i] = byte(i % 251)
		}
		stamped := stamp(bytes.Clone(group), 1)
		require.Len(t, stamped, stampedSize(n))
		require.Equal(t, group, unstamp(stamped))
	}
}

func FuzzRead(f *testing.F) {
	f.Add(groupOf(0, "a").buf, false)
	f.Add(groupOf(0, strings.Repeat("a", 600)).buf, true)
	f.Fuzz(func(t *testing.T, data []byte, stamped bool) {
		file := File{memfs.New(), ".", 1, 1, Plain}
		if stamped {
			file.format = Stamped
		}
		if len(data) >= groupHeader { // random bytes would never pass the checksum
			data = append((&Group{bytes.Clone(data)}).finish(file.format, 1), data...)
		}
		require.NoError(t, vfs.WriteFile(file.fs, file.Path(), append(make([]byte, firstGroup), data...)))
		_, err := file.read(func(e entry) { require.Len(t, e.data, e.Len) }, func() error { return nil })
		require.NoError(t, err)
	})
}
