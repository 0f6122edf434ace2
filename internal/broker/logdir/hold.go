package logdir

import (
	"errors"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// Hold locks an existing directory of kbroker or Apache Kafka for a tool that opens no log. It leaves the clean-shutdown file in
// place, so the tool must end with Release and not with Close. It fails with vfs.ErrLocked while a node runs there.
func Hold(fsys vfs.FS, path string) (*Dir, error) {
	lock, err := lockDir(fsys, path, "stop the node first")
	if err != nil {
		return nil, err
	}
	d := newDir(fsys, path, lock)
	d.findBallast() // the tool may have to work on a full disk
	if d.meta, d.known, err = ReadMeta(fsys, path); err != nil {
		return nil, errors.Join(err, d.Release())
	}
	return d, nil
}

// Release unlocks a directory that Hold returned.
func (d *Dir) Release() error { return d.lock.Close() }
