package partition

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// A tiered log has two starts. Say that it starts at offset 0, and that 0 to 99 are only in tiered storage: its local start is 100. Reads,
// checks and repairs cover only the disk, and the leader epochs cover the whole log.
//
// The name of an empty file, the tier mark, has both starts. It is durable before either of them moves (partition.P10). Otherwise a crash
// after the drop of segment 0 would leave a log that seems to start at 100, and as a leader it would have the tier delete 0 to 99.

// tierMark returns false if the log has no tier.
func (l *localLog) tierMark() (mark seglog.TierMark, ok bool) {
	if m := l.mark.Load(); m != nil {
		return *m, true
	}
	return mark, false
}

// localStart is the first offset that can be read from the disk. Without a tier it is the log start.
func (l *localLog) localStart() int64 { return l.localStartOf(l.bounds()) }

func (l *localLog) localStartOf(b *bounds) int64 {
	if m := l.mark.Load(); m != nil {
		return max(m.LocalStart, b.LogStart)
	}
	return b.LogStart
}

// partlyRemote reports whether some records are only in the tier.
func (l *localLog) partlyRemote() bool {
	b := l.bounds()
	return l.localStartOf(b) > b.LogStart
}

// saveTierMark durably replaces the mark, and then puts it into effect. A rename works on a full disk too. The caller holds changing.
func (l *localLog) saveTierMark(mark seglog.TierMark) error {
	old, err := l.mark.Load(), fs.ErrNotExist
	if old != nil {
		if *old == mark {
			return nil
		}
		err = l.fs().Rename(l.path(old.FileName()), l.path(mark.FileName()))
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = vfs.WriteFile(l.fs(), l.path(mark.FileName()), nil)
	}
	if err == nil {
		err = l.syncFolder()
	}
	if err == nil {
		l.mark.Store(&mark)
	}
	return err
}

func (l *localLog) removeTierMark() error {
	if err := unlessMissing(l.fs().Remove(l.path(l.mark.Load().FileName()))); err != nil {
		return err
	}
	l.mark.Store(nil)
	return l.syncFolder()
}

// findTierMark adopts the mark that the names in the folder and the manifest give, and leaves exactly one file for it. m may be nil.
func (l *localLog) findTierMark(names []string, m *manifest) error {
	var found []seglog.TierMark
	for _, name := range names {
		if mark, ok := seglog.ParseTierMark(name); ok {
			found = append(found, mark)
		}
	}
	mark, ok := l.reconcileMarks(found, m)
	if !ok {
		return nil
	}
	if len(found) > 0 {
		i := max(0, slices.Index(found, mark))
		l.mark.Store(new(found[i]))
		found = slices.Delete(found, i, i+1)
	}
	err := l.saveTierMark(mark)
	for _, other := range found {
		if err == nil {
			err = l.fs().Remove(l.path(other.FileName()))
		}
	}
	return err
}

// reconcileMarks lets the manifest's copy of the mark decide where the log starts. A name has no checksum, and one wrong digit could
// turn the log start 100 into 900. No change of a start completes before that copy is durable.
func (l *localLog) reconcileMarks(found []seglog.TierMark, m *manifest) (mark seglog.TierMark, ok bool) {
	if m != nil {
		mark, ok = seglog.ParseTierMark(m.Tier)
	}
	if len(found) == 0 {
		return mark, ok
	}
	// There are several if files were copied into the folder twice.
	newest := slices.MaxFunc(found, func(a, b seglog.TierMark) int {
		return slices.Compare([]int64{a.LocalStart, a.LogStart, a.Generation, a.FetchFloor},
			[]int64{b.LocalStart, b.LogStart, b.Generation, b.FetchFloor})
	})
	if !ok {
		return newest, true
	}
	// An older manifest that was copied in brings its own mark along. Then the newer mark says where the disk begins, if a segment confirms it.
	if slices.Contains(found, mark) && newest.Tier == mark.Tier && l.From(newest.LocalStart)[0].Base() == newest.LocalStart {
		mark.LocalStart = newest.LocalStart
	}
	mark.FetchFloor = max(mark.FetchFloor, newest.FetchFloor)
	mark.Generation, mark.End = max(mark.Generation, newest.Generation), max(mark.End, newest.End)
	return mark, true
}
