package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// firstTime is later than the markers, which get the time of the clock and would be the answer to every lookup by time.
var firstTime = time.Now().Add(30 * time.Minute).UnixMilli()

// history writes four segments with three leader epochs, an idempotent producer, and transactions that span segments.
func history(t *testing.T) *bench {
	b := prepareBench(t)
	b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes, b.cfg.Retention = 1100, 150, -1
	b.open(true)
	sequences := map[int64]int32{}
	for i := range 44 {
		epoch := int32(i / 15 * 2)
		require.NoError(t, b.part.BecomeLeader(epoch))
		var err error
		if i%7 == 6 {
			_, err = b.part.AppendMarker(model.Marker{ProducerID: 7, Commit: i%14 == 6}, epoch)
		} else {
			id := []int64{7, 1, -1}[i%3]
			builder := record.NewBuilder(record.Options{Idempotent: id > 0, ProducerID: max(id, 0), BaseSequence: sequences[id], Transactional: id == 7})
			for j := range 1 + i%2 {
				builder.Add(firstTime+int64(10*i+j), []byte("k"), fmt.Appendf(nil, "value-%d", i))
			}
			batch, _ := builder.Finish()
			if id > 0 {
				sequences[id] += batch.Count()
			}
			_, err = b.part.AppendAsLeader(batch, epoch, AppendOptions{ProduceVersion: 9})
		}
		require.NoError(t, err)
	}
	b.end(7, 0, false)
	require.Len(t, b.part.Segments(), 4)
	return b
}

// twin returns the files of a log after a clean stop or a kill. Its partition is the original until it is opened.
func (b *bench) twin(clean bool) *bench {
	require.NoError(b, b.part.Flush())
	if clean {
		require.NoError(b, b.part.Close())
		defer b.open(true)
	}
	disk := b.mem.CrashClone(1, 100)
	return &bench{T: b.T, fs: disk, mem: disk, cfg: b.cfg, part: b.part}
}

func (b *bench) editFile(path string, edit func([]byte) []byte) {
	b.Helper()
	data, err := vfs.ReadFile(b.mem, path)
	require.NoError(b, err)
	f, err := b.mem.Open(path, os.O_WRONLY|os.O_TRUNC, 0)
	require.NoError(b, err)
	_, err = f.WriteAt(edit(data), 0)
	require.NoError(b, errors.Join(err, f.Sync(), f.Close()))
}

func (b *bench) flip(path string, pos int64, bit byte) {
	b.Helper()
	b.editFile(path, func(data []byte) []byte { data[pos] ^= bit; return data })
}

func (b *bench) remove(paths ...string) {
	b.Helper()
	for _, path := range paths {
		require.NoError(b, b.mem.RemoveAll(path))
	}
	require.NoError(b, b.mem.SyncDir(dir))
}

func filesOf(s *segment.Segment) (paths []string) {
	for _, suffix := range segment.Suffixes() {
		paths = append(paths, s.Path(suffix))
	}
	return paths
}

func batchesOf(t testing.TB, s *segment.Segment) (list []segment.Found) {
	require.NoError(t, s.Headers(0, func(f segment.Found) bool { list = append(list, f); return true }))
	return list
}

type scrubbed struct {
	damage  []Damage
	rebuilt int
}

// scrub makes a whole pass in small steps.
func (b *bench) scrub() (s scrubbed) {
	b.Helper()
	var cursor ScrubCursor
	for steps := 0; ; steps++ {
		res, err := b.part.Scrub(&cursor, 300)
		require.NoError(b, err)
		require.Less(b, steps, 10_000)
		if s.rebuilt += res.Rebuilt; res.Done {
			s.damage = b.part.Damage()
			return s
		}
	}
}

// asSource serves a repair in small pieces.
func (b *bench) asSource() RepairOptions {
	return RepairOptions{Source: func(_ context.Context, from, to int64) ([]byte, int64, error) {
		return b.part.ReadVerified(from, to, 200)
	}}
}

func (b *bench) repairFrom(source *bench) {
	b.Helper()
	for _, d := range b.part.Damage() {
		require.NoError(b, b.part.Repair(b.Context(), d, source.asSource()))
	}
	require.Empty(b, b.part.Damage())
}

// answers is what clients and other replicas can learn from a log. A damaged one may give an error in the place of any answer.
func (b *bench) answers() map[string]string {
	b.Helper()
	out := map[string]string{}
	note := func(key string, value any, err error) {
		if err != nil {
			require.ErrorAs(b, err, new(*DamageError), key)
			require.ErrorIs(b, err, kerr.CorruptMessage)
			value = "damaged"
		}
		out[key] = fmt.Sprint(value)
	}
	o := b.part.Offsets()
	note("bounds", []int64{o.LogStart, o.LogEnd}, nil)
	for offset := o.LogStart; offset < o.LogEnd; offset++ {
		first, _, err := b.firstBatch(ReadRequest{Offset: offset, UpTo: LogEnd})
		note(fmt.Sprint("batch ", offset), []byte(first), err)
		first, aborted, err := b.firstBatch(ReadRequest{Offset: offset, UpTo: LastStable, WithAborted: true})
		if first != nil || err != nil {
			note(fmt.Sprint("aborted ", offset), aborted, err)
		}
	}
	for ms := firstTime; ms < firstTime+440; ms += 15 {
		found, _, err := b.part.OffsetForTime(ms, o.LogEnd)
		note(fmt.Sprint("time ", ms), found.Offset, err)
	}
	for epoch := range int32(5) {
		found, end := b.part.EpochEnd(epoch)
		note(fmt.Sprint("epoch ", epoch), []int64{int64(found), end}, nil)
	}
	return out
}

// firstBatch returns the first batch of a read and whether a consumer would skip it as aborted. The others must continue it.
func (b *bench) firstBatch(r ReadRequest) (first record.Batch, aborted bool, err error) {
	r.MaxBytes = 1 << 20
	res, err := b.part.Read(r)
	if err != nil {
		return nil, false, err
	}
	defer res.Release()
	data, err := res.Records.ReadAll()
	require.NoError(b, err)
	var last record.Batch
	for batch, err := range record.Split(data) {
		require.NoError(b, errors.Join(err, batch.VerifyCRC()))
		if first == nil {
			first = batch
		} else {
			require.Equal(b, last.NextOffset(), batch.BaseOffset())
		}
		last = batch
	}
	return first, first != nil && first.IsTransactional() && !first.IsControl() && slices.ContainsFunc(res.Aborted, func(a AbortedTxn) bool {
		return a.ProducerID == first.ProducerID() && a.FirstOffset <= first.BaseOffset()
	}), nil
}

// givesNoWrongAnswer compares with the answers of a healthy log. Batches outside the damage must be readable.
func (b *bench) givesNoWrongAnswer(want map[string]string) {
	b.Helper()
	for key, got := range b.answers() {
		if got != "damaged" {
			require.Equal(b, want[key], got, key)
		}
		var offset int64
		if _, err := fmt.Sscanf(key, "batch %d", &offset); err == nil {
			require.Equal(b, len(b.part.holes.in(offset, offset+1)) > 0, got == "damaged", key)
		}
	}
}

func (b *bench) equals(source *bench) {
	b.Helper()
	b.part.SetHighWatermark(source.part.HighWatermark())
	require.Equal(b, source.part.Offsets(), b.part.Offsets())
	require.Equal(b, source.answers(), b.answers())
	require.Equal(b, source.part.DescribeProducers(), b.part.DescribeProducers())
	require.Equal(b, scrubbed{}, b.scrub())
}

// harm damages a stopped log. s is a segment of the healthy one, and at is one of its batches.
type harm func(b *bench, s *segment.Segment, at segment.Found)

func flipInBatch(pos int64, bit byte) harm {
	return func(b *bench, s *segment.Segment, at segment.Found) { b.flip(s.LogPath(), at.Pos+pos, bit) }
}

var harmsToRecords = map[string]harm{
	"base offset, far up":   flipInBatch(6, 4),
	"base offset, by one":   flipInBatch(7, 1),
	"base offset, negative": flipInBatch(0, 0x80),
	"length, far up":        flipInBatch(9, 1),
	"length, by one":        flipInBatch(11, 1),
	"leader epoch, far up":  flipInBatch(14, 1),
	"leader epoch, by two":  flipInBatch(15, 2),
	"magic":                 flipInBatch(16, 1),
	"checksum":              flipInBatch(17, 1),
	"attributes":            flipInBatch(22, 0x10),
	"last offset delta":     flipInBatch(26, 2),
	"base timestamp":        flipInBatch(30, 1),
	"max timestamp":         flipInBatch(38, 1),
	"producer id":           flipInBatch(50, 1),
	"producer epoch":        flipInBatch(52, 1),
	"base sequence":         flipInBatch(56, 1),
	"count":                 flipInBatch(60, 4),
	"record":                flipInBatch(70, 1),
	"zeros": func(b *bench, s *segment.Segment, at segment.Found) {
		b.editFile(s.LogPath(), func(data []byte) []byte { clear(data[at.Pos:min(int64(len(data)), at.Pos+130)]); return data })
	},
	"cut between batches": func(b *bench, s *segment.Segment, at segment.Found) {
		b.editFile(s.LogPath(), func(data []byte) []byte { return data[:at.Pos] })
	},
	"cut in a batch": func(b *bench, s *segment.Segment, at segment.Found) {
		b.editFile(s.LogPath(), func(data []byte) []byte { return data[:at.Pos+65] })
	},
	"log removed":     func(b *bench, s *segment.Segment, _ segment.Found) { b.remove(s.LogPath()) },
	"segment removed": func(b *bench, s *segment.Segment, _ segment.Found) { b.remove(filesOf(s)...) },
}

// forEachPlace runs a test for the first, a middle and the active segment, after a clean stop and after a kill.
func forEachPlace(t *testing.T, test func(t *testing.T, source *bench, s *segment.Segment, clean bool)) {
	for _, clean := range []bool{true, false} {
		for place, i := range map[string]int{"first": 0, "middle": 2, "active": 3} {
			t.Run(fmt.Sprint(place, ",clean=", clean), func(t *testing.T) {
				source := history(t)
				test(t, source, source.part.Segments()[i], clean)
			})
		}
	}
}

func TestDamagedRecordsAreFoundAndRepaired(t *testing.T) {
	long.Test(t)
	forEachPlace(t, func(t *testing.T, source *bench, s *segment.Segment, clean bool) {
		batches, want, stopped := batchesOf(t, s), source.answers(), source.twin(clean)
		for name, harm := range harmsToRecords {
			for _, i := range []int{0, len(batches) / 2, len(batches) - 1} {
				// After a kill only the recovery point tells of the last flush, and a truncation may have outdated it.
				if !clean && s.Base() == source.part.log.Active().Base() && name == "cut between batches" && i > 0 {
					continue
				}
				t.Run(fmt.Sprint(name, ",batch=", i), func(t *testing.T) {
					disk := stopped.mem.CrashClone(1, 100)
					b := &bench{T: t, fs: disk, mem: disk, cfg: stopped.cfg, part: stopped.part}
					harm(b, s, batches[i])
					b.open(clean)
					damage := b.scrub().damage
					require.NotEmpty(t, b.part.holes.in(batches[i].Header.BaseOffset, batches[i].Header.LastOffset()+1), "%v", damage)
					b.givesNoWrongAnswer(want)
					b.restart()
					require.Len(t, b.part.Damage(), len(damage), "known after a restart")
					b.repairFrom(source)
					b.equals(source)
					b.crash()
					b.part.SetHighWatermark(b.part.LogEndOffset())
					require.Equal(t, want, b.answers())
				})
			}
		}
	})
}

// A read checks what it can without reading the records, so these need no scrub.
func TestAReadNeverSkipsMissingOrMisplacedRecords(t *testing.T) {
	forEachPlace(t, func(t *testing.T, source *bench, s *segment.Segment, clean bool) {
		batches, stopped := batchesOf(t, s), source.twin(clean)
		for _, name := range []string{"base offset, far up", "base offset, by one", "magic", "zeros", "cut in a batch", "segment removed"} {
			b := stopped.twinOfStopped()
			at := batches[len(batches)/2]
			harmsToRecords[name](b, s, at)
			notified := 0
			o := b.options(clean)
			o.Damaged = func() { notified++ }
			p, err := Open(t.Context(), o)
			require.NoError(t, err)
			b.part = p
			known := len(p.Damage())
			_, err = p.Read(ReadRequest{Offset: at.Header.BaseOffset, MaxBytes: 1 << 20})
			require.ErrorAs(t, err, new(*DamageError), name)
			require.Equal(t, 1, known+notified, name)
			require.NoError(t, p.Err())
			require.Equal(t, source.part.LogEndOffset(), b.produce("writes go on").FirstOffset, name)
			require.NoError(t, p.SetLogStartOffset(p.Damage()[0].To))
			require.Empty(t, b.scrub().damage, name)
			b.restart()
			require.Empty(t, b.scrub().damage, name)
			require.NotEmpty(t, b.values(b.part.LogStartOffset(), LogEnd))
		}
	})
}

func (b *bench) twinOfStopped() *bench {
	disk := b.mem.CrashClone(1, 100)
	return &bench{T: b.T, fs: disk, mem: disk, cfg: b.cfg, part: b.part}
}

// Every byte of every file that is derived from the log is flipped in turn, and each file is cut and removed.
func TestDerivedFilesNeverDecide(t *testing.T) {
	long.Test(t)
	forEachPlace(t, func(t *testing.T, source *bench, s *segment.Segment, clean bool) {
		want, stopped := source.answers(), source.twin(clean)
		paths := []string{s.Path(segment.OffsetSuffix), s.Path(segment.TimeSuffix), s.Path(segment.AbortedSuffix), source.part.snapshots.path(s.Base())}
		if s.Base() == 0 {
			paths = append(paths, filepath.Join(dir, epochFile), filepath.Join(dir, seglog.ManifestFile))
		}
		for _, path := range paths {
			data, err := vfs.ReadFile(stopped.mem, path)
			if err != nil {
				continue
			}
			stride := 1
			if strings.HasSuffix(path, snapshotSuffix) || strings.HasSuffix(path, seglog.ManifestFile) { // these have checksums
				stride = 40
			}
			for pos := -2; pos < len(data); pos += max(1, stride*min(1, pos)) {
				b := stopped.twinOfStopped()
				switch pos {
				case -2:
					b.remove(path)
				case -1:
					b.editFile(path, func(data []byte) []byte { return data[:len(data)/2] })
				default:
					b.flip(path, int64(pos), 1<<(pos%5))
				}
				b.open(clean)
				require.Equal(t, want, b.answers(), "%s at %d", path, pos)
				require.Empty(t, b.scrub().damage, "%s at %d", path, pos)
				require.Equal(t, scrubbed{}, b.scrub(), "%s at %d", path, pos)
				require.Equal(t, source.part.DescribeProducers(), b.part.DescribeProducers())
				require.NoError(t, b.part.Close())
				// Kafka may name a later batch in an index entry, so a slightly higher offset is not wrong.
				mayStay := strings.HasSuffix(path, segment.OffsetSuffix) && pos%8 == 3 && data[pos]&(1<<(pos%5)) == 0
				if after, _ := vfs.ReadFile(b.mem, path); pos >= 0 && stride == 1 && !mayStay {
					require.Equal(t, data, after, "%s at %d", path, pos)
				}
			}
		}
	})
}

func TestGoodBatchesAfterDamageSurviveAKill(t *testing.T) {
	for name, harm := range harmsToRecords {
		if strings.Contains(name, "cut") || strings.Contains(name, "removed") || name == "leader epoch, by two" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			source := history(t)
			s := source.part.log.Active()
			disk := source.mem.KillClone() // nothing was flushed
			b := &bench{T: t, fs: disk, mem: disk, cfg: source.cfg}
			harm(b, s, batchesOf(t, s)[2])
			b.open(false)
			require.Len(t, b.part.Damage(), 1)
			require.Equal(t, source.part.LogEndOffset(), b.part.LogEndOffset())
			b.repairFrom(source)
			b.equals(source)
		})
	}
}

func TestAPowerFailureDuringARepairLosesNothing(t *testing.T) {
	long.Test(t)
	for _, name := range []string{"record", "segment removed"} {
		source := history(t)
		s := source.part.Segments()[1]
		disk := source.mem.KillClone()
		stopped := &bench{T: t, fs: disk, mem: disk, cfg: source.cfg}
		// The hole hides a marker, so what the start derives from the log is wrong until the repair.
		batches := batchesOf(t, s)
		marker := batches[slices.IndexFunc(batches, func(f segment.Found) bool { return f.Header.IsControl() })]
		if name == "record" {
			stopped.remove(source.part.snapshots.path(source.part.Segments()[2].Base()))
		} else {
			stopped = source.twin(true)
			s = source.part.Segments()[1]
		}
		harmsToRecords[name](stopped, s, marker)
		stopped.open(false)
		stopped.part.SetHighWatermark(math.MaxInt64)
		require.Len(t, stopped.scrub().damage, 1)
		stopped = stopped.twin(true)
		want := source.answers()
		for stopAt := 0; ; stopAt++ {
			b := stopped.twinOfStopped()
			b.open(true)
			left := b.stopAt(stopAt, func() error { return b.part.Repair(t.Context(), b.part.Damage()[0], source.asSource()) })
			if left == nil {
				require.Greater(t, stopAt, 30)
				break
			}
			after := &bench{T: t, fs: left, mem: left, cfg: b.cfg, part: stopped.part}
			after.open(false)
			after.scrub()
			after.givesNoWrongAnswer(want)
			after.repairFrom(source)
			after.equals(source)
		}
	}
}

func TestReplicasThatAreDamagedInDifferentPlacesRepairEachOther(t *testing.T) {
	source := history(t)
	a, b := source.twin(true), source.twin(true)
	segs := source.part.Segments()
	a.remove(slices.Concat(filesOf(segs[1]), filesOf(segs[2]))...)
	harmsToRecords["record"](a, segs[0], batchesOf(t, segs[0])[3])
	harmsToRecords["record"](b, segs[0], batchesOf(t, segs[0])[6])
	both := batchesOf(t, segs[2])[4]
	harmsToRecords["record"](b, segs[2], both)
	a.open(true)
	b.open(true)
	require.Len(t, a.scrub().damage, 2)
	require.NoError(t, a.part.Repair(t.Context(), a.part.Damage()[1], b.asSource()))
	require.NoError(t, a.part.Repair(t.Context(), a.part.Damage()[0], b.asSource()))
	require.NoError(t, b.part.Repair(t.Context(), b.scrub().damage[0], a.asSource()))
	for _, replica := range []*bench{a, b} {
		replica.outlives(func() {
			damage := replica.part.Damage()
			require.Len(t, damage, 1)
			require.Equal(t, []int64{both.Header.BaseOffset, both.Header.LastOffset() + 1}, []int64{damage[0].From, damage[0].To})
			replica.givesNoWrongAnswer(source.answers())
		})
	}
	require.ErrorAs(t, a.part.Repair(t.Context(), a.part.Damage()[0], b.asSource()), new(*DamageError))
	for _, replica := range []*bench{a, b} {
		replica.repairFrom(source)
		replica.equals(source)
	}
}

func TestTheBytesOfAHoleAreKeptUntilItIsRepaired(t *testing.T) {
	source := history(t)
	b, s := source.twin(true), source.part.Segments()[0]
	batches := batchesOf(t, s)
	harmsToRecords["record"](b, s, batches[2])
	harmsToRecords["leader epoch, far up"](b, s, batches[6])
	b.open(true)
	require.NoError(t, b.part.Repair(t.Context(), b.scrub().damage[0], source.asSource()))
	path := filepath.Join(dir, segment.FileName(batches[6].Header.BaseOffset, keptSuffix))
	kept, err := vfs.ReadFile(b.mem, path)
	require.NoError(t, err)
	require.NoError(t, record.Batch(kept).VerifyCRC())
	b.restart()
	b.repairFrom(source)
	_, err = b.mem.Stat(path)
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestARepairRefusesWhatCannotBeRight(t *testing.T) {
	source := history(t)
	b, s := source.twin(true), source.part.Segments()[1]
	harmsToRecords["zeros"](b, s, batchesOf(t, s)[5])
	b.open(true)
	damage := b.scrub().damage
	for name, spoil := range map[string]func([]byte) []byte{
		"checksum":      func(data []byte) []byte { data[70]++; return data },
		"earlier":       func(data []byte) []byte { data[7]--; return data },
		"later":         func(data []byte) []byte { data[6]++; return data },
		"higher epoch":  func(data []byte) []byte { data[15]++; return data },
		"lower epoch":   func(data []byte) []byte { data[15]--; return data },
		"partial batch": func(data []byte) []byte { return data[:len(data)-1] },
		"gap":           func([]byte) []byte { return nil },
	} {
		err := b.part.Repair(t.Context(), damage[0], RepairOptions{Source: func(_ context.Context, from, to int64) ([]byte, int64, error) {
			data, next, err := source.part.ReadVerified(from, to, 1<<20)
			return spoil(data), next, err
		}})
		var refused *RefusedError
		require.ErrorAs(t, err, &refused, name)
		require.Equal(t, name == "gap", refused.Gap, name)
		require.Equal(t, damage, b.part.Damage())
	}
	b.repairFrom(source)
	b.equals(source)
}

func TestAFollowerRefusesDamage(t *testing.T) {
	source := history(t)
	s := source.part.Segments()[0]
	answer, err := vfs.ReadFile(source.mem, s.LogPath())
	require.NoError(t, err)
	at := batchesOf(t, s)[4]
	for _, c := range []struct {
		name     string
		pos      int64
		bit      byte
		gapLimit int64
		last     bool
	}{
		{name: "offset up", pos: 6, bit: 4, last: true},
		{name: "offset up, compacted", pos: 6, bit: 4, gapLimit: math.MaxInt64},
		{name: "offset down", pos: 7, bit: 4},
		{name: "epoch up", pos: 15, bit: 2},
		{name: "epoch above the leader's", pos: 14, bit: 1},
		{name: "epoch negative", pos: 12, bit: 0x80, last: true},
		{name: "length", pos: 11, bit: 1},
		{name: "magic", pos: 16, bit: 1},
		{name: "record", pos: 70, bit: 1},
	} {
		b, data := newBench(t), slices.Clone(answer)
		data[at.Pos+c.pos] ^= c.bit
		if c.last {
			data = data[:at.End()]
		}
		b.part.LimitGaps(c.gapLimit)
		_, err := b.part.AppendAsFollower(data, 4)
		var refused *RefusedError
		require.ErrorAs(t, err, &refused, c.name)
		require.ErrorIs(t, err, kerr.CorruptMessage)
		require.Equal(t, at.Header.BaseOffset, refused.Offset, c.name)
		require.Equal(t, at.Header.BaseOffset, b.part.LogEndOffset(), c.name)

		leader := source.twin(true)
		leader.flip(s.LogPath(), at.Pos+c.pos, c.bit)
		leader.open(true)
		damage, err := leader.part.Check(refused.Offset, refused.End)
		require.NoError(t, err)
		require.Len(t, damage, 1, c.name)
	}
}

// stopAt runs do until a file operation fails with the power, and returns what the disk keeps. It returns nil if do ends earlier.
func (b *bench) stopAt(n int, do func() error) (left *memfs.FS) {
	b.faulty().SetHook(powerFailsAt(n, func() { left = b.mem.CrashClone(uint64(n), 50*(n%3)) }))
	if err := do(); left == nil {
		require.NoError(b, err)
	}
	return left
}
