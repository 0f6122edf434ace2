package recovery

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
)

// IdentityFile holds an Identity as JSON, in the first directory of a node that can be written.
const IdentityFile = "kbroker-identity"

// Identity is what a node's directories remember of its last start. A copy of them carries the node's ids, so only this tells
// whether the cluster has gone on with the original since.
type Identity struct {
	// Broker and Controller are the addresses that the node has advertised, and Quorum those of the controllers in its configuration.
	Broker     string   `json:"broker,omitempty"`
	Controller string   `json:"controller,omitempty"`
	Quorum     []string `json:"quorum,omitempty"`
	// Processes are the process ids with which the broker may be registered.
	Processes []string `json:"processes,omitempty"`
	// History is that of the metadata that the broker has followed.
	History metadata.HistoryID `json:"history,omitempty"`
	// Epoch is the broker epoch of its last start that got as far as serving, in the cluster with the id Cluster.
	Cluster string `json:"cluster,omitempty"`
	Epoch   int64  `json:"epoch,omitempty"`
	// Copy is set once the directories were found to be a copy. Moved is set by the operator, who knows that they are not.
	Copy  bool `json:"copy,omitempty"`
	Moved bool `json:"moved,omitempty"`
}

// ReadIdentity returns the zero value if no directory has a readable file, as after the releases that wrote none.
func (d *Disk) ReadIdentity() Identity {
	for _, dir := range d.Dirs {
		if dir.Err() != nil {
			continue
		}
		if id, ok := readIdentity(d.FS, dir.Path()); ok {
			return id
		}
	}
	return Identity{}
}

func readIdentity(fsys vfs.FS, dir string) (id Identity, ok bool) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, IdentityFile))
	ok = err == nil && json.Unmarshal(text, &id) == nil
	return id, ok
}

// WriteIdentity stores it durably.
func (d *Disk) WriteIdentity(id Identity) error {
	text, err := json.Marshal(id)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(d.Dirs, func(dir *logdir.Dir) bool { return dir.Err() == nil })
	if i < 0 {
		return errors.New("no log directory exists or can be written: check log.dirs")
	}
	if err := vfs.WriteFileAtomic(d.Dirs[i].FS(), filepath.Join(d.Dirs[i].Path(), IdentityFile), append(text, '\n')); err != nil {
		return err
	}
	return d.Dirs[i].KeepOwner(IdentityFile)
}

// DeclareMoved lets the next start pass for the original, unless that still answers.
func (d *Disk) DeclareMoved() error {
	id := d.ReadIdentity()
	id.Copy, id.Moved = false, true
	return d.WriteIdentity(id)
}

// Superseded reports whether the broker's registration was made from the same directories by a process that they do not know.
// They are a copy then, and the original has run since it was made.
func (d *Disk) Superseded(id Identity, b *metadata.Broker) bool {
	same, cleanEpoch := false, int64(-1)
	for _, dir := range d.Dirs {
		if dir.Err() == nil && slices.Contains(b.LogDirs, dir.ID()) {
			same = true
			if last := dir.CleanShutdown(); last.Clean {
				cleanEpoch = max(cleanEpoch, last.BrokerEpoch)
			}
		}
	}
	if !same || id.Moved || cleanEpoch == b.Epoch || slices.Contains(id.Processes, b.Process.String()) {
		return false
	}
	return len(id.Processes) > 0 || cleanEpoch > 0 // otherwise the directories do not say; mutant: accept-copy
}

// WithProcess adds a process that is about to register. The registered one stays listed, in case that fails.
func (id Identity) WithProcess(process model.UUID, registered *metadata.Broker) Identity {
	id.Processes = slices.Clone(id.Processes[max(0, len(id.Processes)-1):]) // its request may still be on its way
	if registered != nil && !slices.Contains(id.Processes, registered.Process.String()) {
		id.Processes = append(id.Processes, registered.Process.String())
	}
	id.Processes, id.Moved = append(id.Processes, process.String()), false
	return id
}
