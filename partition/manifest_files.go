package partition

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// manifestFiles is the part of a manifestKeeper that writes the manifest and its summary. Its methods need changing, and no other lock.
type manifestFiles struct {
	log *localLog
	// summary is the name of the seglog.Summary, if there may be one. It implies mayExist.
	summary string
	// end and compacted are those of the last manifest.
	end       int64
	compacted []listedSegment
	// drafted is what draft has written, until the next manifest is stored.
	drafted *manifest
	// tried is set once a manifest was read or a write was attempted.
	tried atomic.Bool
	// mayExist is set if the folder may have a manifest or a summary, even a torn one. Otherwise there is nothing to weaken.
	mayExist bool
}

// readManifest returns nil if there is no manifest, or none that can be used. A power failure may tear one.
func readManifest(fsys vfs.FS, dir string) (m *manifest, hasFile bool, err error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, seglog.ManifestFile))
	if err != nil {
		return nil, false, unlessMissing(err)
	}
	m = &manifest{}
	if !decodeChecked(text, m) || m.Version != manifestVersion {
		return nil, true, nil
	}
	return m, true, nil
}

// exists reports whether the log has a manifest, as far as it knows. A write that has failed counts too, so that not every append repeats it.
// It needs no lock.
func (f *manifestFiles) exists() bool { return f.tried.Load() }

// storedEnd is manifest.End of the last manifest, or 0.
func (f *manifestFiles) storedEnd() int64 { return f.end }

// lacksSegment reports whether the log has rolled to a segment since the last manifest.
func (f *manifestFiles) lacksSegment(s *segment.Segment) bool { return s.Base() > f.end }

func (f *manifestFiles) note(m *manifest) {
	f.end, f.compacted, f.mayExist, f.drafted = m.End, m.compacted(), true, nil
	f.tried.Store(true)
}

// overwrite does not wait for the disk. A power failure may leave the old manifest or none, and both stay right.
func (f *manifestFiles) overwrite(m *manifest) {
	if len(m.Damage) > 0 { // A hole that is forgotten could pass for a gap.
		_ = f.store(m)
		return
	}
	f.note(m)
	_ = vfs.WriteFile(f.log.fs(), f.log.path(seglog.ManifestFile), encodeChecked(m)) // Open ignores a partial file.
	_ = f.summarize(m)
}

// store replaces the manifest and its summary, each atomically. Until the directory is synced, a crash may bring the old ones back.
func (f *manifestFiles) store(m *manifest) error {
	if err := f.stage(m); err != nil {
		return err
	}
	return f.publish(m)
}

// draft writes the temporary file for a manifest that will probably be stored next. Nothing reads that file, so m need not be true yet.
func (f *manifestFiles) draft(m *manifest) {
	path := f.log.path(seglog.ManifestFile)
	f.drafted = m
	err := vfs.BeginReplace(f.log.fs(), path, encodeChecked(m))
	if err == nil {
		err = f.log.prepareSync(vfs.TempName(path))
	}
	if err != nil {
		f.drafted = nil
		_ = f.log.fs().Remove(vfs.TempName(path)) // stage writes it again.
	}
}

// publishDraft stores a draft that was true when it was written, and that a sync of the volume has covered since. Every change that
// could make it wrong has first stored or removed a manifest (partition.P8), and then publishDraft does nothing.
func (f *manifestFiles) publishDraft(m *manifest) {
	if f.drafted == m && f.mayExist {
		f.note(m)
		_ = f.publish(m) // The old manifest stays right.
	}
}

// stage is the first half of store. It syncs the manifest under a temporary name.
func (f *manifestFiles) stage(m *manifest) (err error) {
	path := f.log.path(seglog.ManifestFile)
	if text := encodeChecked(m); f.drafted == nil || !bytes.Equal(text, encodeChecked(f.drafted)) {
		err = vfs.BeginReplace(f.log.fs(), path, text)
	}
	f.note(m)
	if err == nil {
		err = vfs.SyncFile(f.log.fs(), vfs.TempName(path))
	}
	if vfs.IsNoSpace(err) {
		_ = f.log.fs().Remove(vfs.TempName(path)) // It would keep the last free blocks.
	}
	return err
}

// publish is the second half of store.
func (f *manifestFiles) publish(m *manifest) error {
	path := f.log.path(seglog.ManifestFile)
	if err := f.log.fs().Rename(vfs.TempName(path), path); err != nil {
		return err
	}
	return f.summarize(m)
}

func (f *manifestFiles) storeDurably(m *manifest) error {
	if err := f.store(m); err != nil {
		return err
	}
	return f.log.syncFolder()
}

// weaken durably puts a manifest in the place of one that a change would make wrong. If that fails, as on a full disk, it removes the
// manifest and its summary: no claim is the weakest one, and a deletion must be able to make room. A later append or flush writes a new one.
func (f *manifestFiles) weaken(m *manifest) error {
	if !f.mayExist {
		return nil
	}
	if err := f.store(m); err != nil {
		return f.remove()
	}
	return f.log.syncFolder()
}

// weakenBeforePlan is weaken without the last sync of the folder, which the swap does before it writes its plan. It calls syncFiles at
// the moment when other files can share a flush with the manifest's new name.
func (f *manifestFiles) weakenBeforePlan(m *manifest, syncFiles func()) error {
	stored := false
	if f.mayExist {
		f.note(m)
		err := vfs.ReplaceFile(f.log.fs(), f.log.path(seglog.ManifestFile), encodeChecked(m))
		stored = err == nil
	}
	syncFiles()
	if !stored {
		return f.remove()
	}
	// The summary does not count the segments of the swap, so it must not reach the disk before the manifest.
	if err := f.log.syncFolder(); err != nil {
		return err
	}
	if err := f.summarize(m); err != nil {
		return f.remove()
	}
	return nil
}

// remove durably takes back all statements of the manifest and its summary.
func (f *manifestFiles) remove() error {
	if !f.mayExist {
		return nil
	}
	err := unlessMissing(f.log.fs().Remove(f.log.path(seglog.ManifestFile)))
	if err == nil && f.summary != "" {
		err = unlessMissing(f.log.fs().Remove(f.log.path(f.summary)))
	}
	if err == nil {
		err = f.log.syncFolder()
	}
	if err == nil {
		f.end, f.compacted, f.mayExist, f.summary = 0, nil, false, ""
		f.tried.Store(false)
	}
	return err
}

// findSummary looks for the summary among the files of the log. If a crash has left several, none counts.
func (f *manifestFiles) findSummary(names []string) (summary seglog.Summary, ok bool, err error) {
	var found []string
	for _, name := range names {
		if s, isSummary := seglog.ParseSummary(name); isSummary {
			summary, found = s, append(found, name)
		}
	}
	if len(found) == 1 {
		f.summary, f.mayExist = found[0], true
		return summary, true, nil
	}
	for _, name := range found {
		f.mayExist = true // The next change must sync the removal.
		err = errors.Join(err, f.log.fs().Remove(f.log.path(name)))
	}
	return summary, false, err
}

// summarize makes the summary agree with a manifest. After an error the old one remains.
func (f *manifestFiles) summarize(m *manifest) error {
	old, name := f.summary, m.summary().FileName()
	if name == old {
		return nil
	}
	path, err := f.log.path(name), fs.ErrNotExist
	if old != "" {
		err = f.log.fs().Rename(f.log.path(old), path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		_ = vfs.WriteFile(f.log.fs(), path, nil) // A missing summary claims nothing.
	} else if err != nil {
		return err
	}
	f.summary = name
	return nil
}
