package offline

import (
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
)

// Reunite ends the split of a stopped node whose controller has been handed over to kbroker. It does nothing for any other node.
// It fails with vfs.ErrLocked if a half of such a node runs.
func Reunite(fsys vfs.FS, metadataDir string) error {
	dir := split.ControllerDir(fsys, metadataDir)
	if dir == "" {
		return nil
	}
	if err := Resume(fsys, dir); err != nil {
		return err
	}
	return split.Reunite(fsys, metadataDir)
}

// reunite serves a split node that has not been restarted since the handover.
func (n *node) reunite() error {
	if split.ControllerDir(n.FS, n.MetadataLogDir) == "" {
		return nil
	}
	if err := logdir.CheckUser(n.FS, n.MetadataLogDir); err != nil {
		return err
	}
	return Reunite(n.FS, n.MetadataLogDir)
}

// RetireObserver removes a broker's copy of KRaft's log and keeps Kafka out. The caller holds the directory's lock.
func RetireObserver(fsys vfs.FS, metadataDir string) error {
	return folderIn(fsys, metadataDir).giveToKbroker(func(string) error { return nil })
}
