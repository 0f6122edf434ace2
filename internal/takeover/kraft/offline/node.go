package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
)

// Options names a stopped node and the metadata to give it.
type Options struct {
	FS     vfs.FS
	Config *config.Config
	// From has files of Save, or folders of them. A node that is the whole cluster needs none.
	From []string
	// Without has the ids of the voters whose logs are lost.
	Without []int32
	// Levels caps the features of an export at those of a Kafka release. With nil they stay as they are.
	Levels map[string]int16
	// OwnFiles names the files in a log directory in which kbroker remembers its controllers. A conversion deletes them.
	OwnFiles []string
}

// node is a stopped node whose directories are locked.
type node struct {
	Options
	*config.Node
	clusterID string
	// dirs has the log directories and home, which holds the metadata folder.
	dirs   []*logdir.Dir
	home   *logdir.Dir
	folder folder
	owner  Owner
}

// withNode calls do with the node's directories locked.
func withNode(o Options, do func(*node) (*Result, error)) (result *Result, err error) {
	n := &node{Options: o, Node: &o.Config.Node, folder: folderIn(o.FS, o.Config.Node.MetadataLogDir)}
	defer func() {
		for _, d := range n.dirs {
			err = errors.Join(err, d.Release())
		}
	}()
	if err := inOrder(n.identify, n.reunite, n.lock, n.folder.resume, n.findOwner); err != nil {
		return nil, err
	}
	return do(n)
}

// paths returns each of the node's directories once, metadata.log.dir first. A dedicated controller may leave log.dirs at its
// default, which is another directory for Kafka than for kbroker.
func (n *node) paths() []string {
	home := filepath.Clean(n.MetadataLogDir)
	return append([]string{home}, slices.DeleteFunc(slices.Clone(n.LogDirs), func(path string) bool {
		return filepath.Clean(path) == home || !n.Broker && !exists(n.FS, path, "meta.properties")
	})...)
}

// identify makes sure that the directories belong to this node and to one cluster.
func (n *node) identify() error {
	for _, path := range n.paths() {
		switch meta, found, err := logdir.ReadMeta(n.FS, path); {
		case err != nil:
			return err
		case !found && !n.Controller && !n.isLogDir(path): // kbroker does not format a broker's metadata.log.dir
		case !found:
			return fmt.Errorf("%s has no meta.properties: give this command the configuration that the node ran with, and check that its disks are mounted", path)
		case meta.Version == 0 && !exists(n.FS, n.folder.path): // A migration to KRaft leaves the version at 0.
			return fmt.Errorf("%s belongs to a broker that uses ZooKeeper: migrate the cluster to KRaft first", path)
		case meta.NodeID != n.ID:
			return fmt.Errorf("%s belongs to node %d, not to node %d: correct node.id or log.dirs", path, meta.NodeID, n.ID)
		case n.clusterID != "" && meta.ClusterID != n.clusterID:
			return fmt.Errorf("%s belongs to cluster %s, the node's other directories to %s: correct log.dirs", path, meta.ClusterID, n.clusterID)
		default:
			n.clusterID = meta.ClusterID
		}
	}
	return nil
}

func (n *node) isLogDir(path string) bool {
	return slices.ContainsFunc(n.LogDirs, func(dir string) bool { return filepath.Clean(dir) == filepath.Clean(path) })
}

func (n *node) lock() error {
	for _, path := range n.paths() {
		if err := vfs.MkdirAllDurable(n.FS, path, 0o755); err != nil {
			return err
		}
		if err := logdir.CheckUser(n.FS, path); err != nil {
			return err
		}
		d, err := logdir.Hold(n.FS, path)
		if err != nil {
			return err
		}
		n.dirs = append(n.dirs, d)
	}
	n.home = n.dirs[0]
	return nil
}

// findOwner refuses a controller in the middle of a live takeover, whose folder may be outdated.
func (n *node) findOwner() (err error) {
	if dir := split.ControllerDir(n.FS, n.MetadataLogDir); dir != "" {
		return fmt.Errorf("this node is split, and its controller is in %s: run 'kbroker takeover split --undo' first", dir)
	}
	if n.owner, err = n.folder.owner(); err != nil {
		return err
	}
	state, err := n.folder.state()
	if n.Controller && n.owner == Kafka && strings.Contains(state, `"kbroker"`) {
		return errors.New("this controller is in the middle of a handover: start kbroker on a majority of the controllers to complete it")
	}
	return err
}

// removeOwnFiles durably deletes Options.OwnFiles.
func (n *node) removeOwnFiles() error {
	return n.eachDir(func(d *logdir.Dir) error { return folder{n.FS, d.Path()}.remove(n.OwnFiles...) })
}

func (n *node) eachDir(do func(*logdir.Dir) error) error {
	for _, d := range n.dirs {
		if err := do(d); err != nil {
			return err
		}
	}
	return nil
}

func exists(fsys vfs.FS, path ...string) bool {
	_, err := fsys.Stat(filepath.Join(path...))
	return !errors.Is(err, fs.ErrNotExist)
}
