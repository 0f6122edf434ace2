package split

import (
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
)

// Reunite brings the controller's log back once it is kbroker's, so that kbroker runs the combined node. Before that it does nothing.
// It fails with vfs.ErrLocked unless both halves are stopped, and may be repeated to complete an interrupted call.
func Reunite(fsys vfs.FS, home string) error {
	dir := ControllerDir(fsys, home)
	if dir == "" {
		return nil
	}
	if state, _ := vfs.ReadFile(fsys, statePath(dir)); string(state) != quorum.KeepOut { // the controller reports an unreadable one
		return nil
	}
	return whileLocked(fsys, []string{home, dir}, func() error {
		if err := removeFiles(fsys, dir, PropertiesFile, metaFile); err != nil { // split.S1
			return err
		}
		names, err := logFiles(fsys, dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			if filepath.Ext(name) == ".tar" {
				if err := moveBackup(fsys, dir, home, name); err != nil {
					return err
				}
			}
		}
		if err := copyLog(fsys, dir, home); err != nil {
			return err
		}
		return removeFiles(fsys, dir, leftovers...)
	})
}

// moveBackup leaves a backup where it is if an earlier one has its name.
func moveBackup(fsys vfs.FS, from, to, name string) error {
	if _, err := fsys.Stat(filepath.Join(to, name)); err == nil {
		return nil
	}
	data, err := vfs.ReadFile(fsys, filepath.Join(from, name))
	if err == nil {
		err = vfs.WritePrivateAtomic(fsys, filepath.Join(to, name), data)
	}
	if err != nil {
		return err
	}
	return removeFiles(fsys, from, name)
}
