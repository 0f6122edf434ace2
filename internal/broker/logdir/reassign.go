package logdir

import (
	"fmt"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// Reassign durably gives a claimed directory to another cluster. meta.properties keeps its owner. It has no checksum until
// the next Claim, because an operator may take the change back by hand.
func (d *Dir) Reassign(clusterID string) error {
	m, name := d.meta, filepath.Join(d.path, metaFile)
	m.Version, m.ClusterID = metaVersion, clusterID
	err := vfs.BeginReplace(d.fs, name, m.encode())
	if err == nil {
		err = copyOwner(d.fs, name, vfs.TempName(name))
	}
	if err == nil {
		err = vfs.FinishReplace(d.fs, name)
	}
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	if err != nil {
		return fmt.Errorf("%s cannot be replaced: %w", name, err)
	}
	d.meta = m
	return nil
}

// KeepOwner gives the lock file and the named files of the directory to the owner of meta.properties, if root has created them.
func (d *Dir) KeepOwner(names ...string) error {
	like := d.path
	if d.known {
		like = filepath.Join(d.path, metaFile)
	}
	for _, name := range append(names, lockFile) {
		if err := copyOwner(d.fs, like, filepath.Join(d.path, name)); err != nil {
			return err
		}
	}
	return nil
}
