package logdir

import (
	"slices"
	"sync"
)

// damagedFiles lists the small files that a start has found damaged. They are written anew, so nothing else tells of the disk's fault.
type damagedFiles struct {
	sync.Mutex
	names []string
}

// Journal stands for any file of the journal in NoteDamagedFile.
const Journal = "journal"

// NoteDamagedFile records the name of a damaged file, relative to the directory.
func (d *Dir) NoteDamagedFile(name string) {
	d.damaged.Lock()
	defer d.damaged.Unlock()
	d.damaged.names = append(d.damaged.names, name)
}

// DamagedFiles returns what NoteDamagedFile has recorded since the directory was opened.
func (d *Dir) DamagedFiles() []string {
	d.damaged.Lock()
	defer d.damaged.Unlock()
	return slices.Clone(d.damaged.names)
}
