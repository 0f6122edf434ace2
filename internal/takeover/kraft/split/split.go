package split

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/partition/seglog"
)

// PropertiesFile is the configuration with which Kafka runs the controller. It lies in the controller's directory.
const PropertiesFile = "controller.properties"

const (
	stateFile     = quorum.StateFile
	metaFile      = "meta.properties"
	bootstrapFile = "bootstrap.checkpoint"
)

// mark is the quorum-state of a split node. Kafka prints it when it refuses to start.
type mark struct {
	Notice        string `json:"kbroker"`
	ControllerDir string `json:"controllerDir"`
}

func statePath(dir string) string { return filepath.Join(dir, kraft.Folder, stateFile) }

// readMark returns the zero value for a quorum-state of Kafka, and if there is none.
func readMark(fsys vfs.FS, dir string) (m mark, err error) {
	data, err := vfs.ReadFile(fsys, statePath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	_ = json.Unmarshal(data, &m) // any other content is no mark
	return m, err
}

// ControllerDir returns the directory of the controller that was split off the node with this metadata.log.dir. It is empty if
// the node is not split or its mark cannot be read.
func ControllerDir(fsys vfs.FS, metadataDir string) string {
	m, _ := readMark(fsys, metadataDir) // opening the directory reports it
	return m.ControllerDir
}

// DefaultDir returns the controller's directory of a split node, and for any other node a sibling of metadata.log.dir.
func DefaultDir(fsys vfs.FS, node *config.Node) string {
	return cmp.Or(ControllerDir(fsys, node.MetadataLogDir), filepath.Clean(node.MetadataLogDir)+"-controller")
}

// Do gives the controller of a stopped node the directory dir, an absolute path, with properties as its PropertiesFile. It may be
// repeated, which completes an interrupted call and rewrites that file.
func Do(fsys vfs.FS, node *config.Node, dir string, properties []byte) error {
	home := node.MetadataLogDir
	if err := cmp.Or(checkNode(fsys, node, dir), logdir.CheckUser(fsys, home)); err != nil {
		return err
	}
	if err := vfs.MkdirPrivate(fsys, dir); err != nil {
		return fmt.Errorf("the controller's directory cannot be created; name another with --controller-dir: %w", err)
	}
	return whileLocked(fsys, []string{home, dir}, func() error {
		m, err := readMark(fsys, home)
		switch {
		case err != nil:
		case m == mark{}:
			err = moveOut(fsys, home, dir)
		case m.ControllerDir != dir:
			err = fmt.Errorf("%s is not a combined node's any more: %s", home, m.Notice)
		default:
			err = checkKafkasLog(fsys, dir)
		}
		if err == nil {
			err = vfs.WritePrivateAtomic(fsys, filepath.Join(dir, PropertiesFile), properties)
		}
		if err != nil {
			return err
		}
		return copyFiles(fsys, home, dir, bootstrapFile, metaFile)
	})
}

// moveOut copies the metadata log and then marks the original (split.S1).
func moveOut(fsys vfs.FS, home, dir string) error {
	if err := errors.Join(checkKafkasLog(fsys, home), checkUnused(fsys, dir)); err != nil {
		return err
	}
	if err := copyLog(fsys, home, dir); err != nil {
		return err
	}
	data, _ := json.Marshal(mark{ControllerDir: dir, Notice: "this node is split: start Apache Kafka with " + // two strings always encode
		filepath.Join(dir, PropertiesFile) + ", or run 'kbroker takeover split --undo'"})
	return vfs.WriteFileAtomic(fsys, statePath(home), append(data, '\n'))
}

// ErrNotSplit is the error of Undo for a node that is not split.
var ErrNotSplit = errors.New("this node is not split")

// Undo brings the controller's log back, so that Kafka runs the combined node again. Both halves must be stopped. It may be
// repeated to complete an interrupted call.
func Undo(fsys vfs.FS, node *config.Node) error {
	home := node.MetadataLogDir
	m, err := readMark(fsys, home)
	if err = cmp.Or(err, logdir.CheckUser(fsys, home)); err != nil || m.ControllerDir == "" {
		return cmp.Or(err, ErrNotSplit)
	}
	dir := m.ControllerDir
	return whileLocked(fsys, []string{home, dir}, func() error {
		if err := checkKafkasLog(fsys, dir); err != nil {
			return err
		}
		if log := seglog.FirstNeedingOwnRecovery(fsys, node.LogDirs); log != "" {
			return fmt.Errorf("a crash has interrupted a change of the segments in %s, and Apache Kafka would lose records there: "+
				"start kbroker on this node once more, and stop it with SIGTERM; it needs Kafka's controllers, so start them too", log)
		}
		if err := removeFiles(fsys, dir, metaFile); err != nil { // split.S1
			return err
		}
		if err := copyLog(fsys, dir, home); err != nil {
			return err
		}
		return removeFiles(fsys, dir, leftovers...)
	})
}

// leftovers are what a controller's directory holds beside its meta.properties.
var leftovers = []string{kraft.Folder, PropertiesFile, bootstrapFile, ".lock"}

func checkNode(fsys vfs.FS, node *config.Node, dir string) error {
	if !node.Broker || !node.Controller {
		return errors.New("only a node with process.roles=broker,controller is split; start kbroker on a broker as it is")
	}
	for _, used := range append([]string{node.MetadataLogDir}, node.LogDirs...) {
		used, _ = filepath.Abs(used) // without a working directory, reading it fails below
		if relative, err := filepath.Rel(used, dir); err == nil && filepath.IsLocal(relative) {
			return fmt.Errorf("%s lies in %s, where Kafka allows only partitions: name another with --controller-dir", dir, used)
		}
	}
	meta, found, err := logdir.ReadMeta(fsys, node.MetadataLogDir)
	if err == nil && (!found || meta.NodeID != node.ID) {
		err = fmt.Errorf("%s has no %s of node %d: give this command the configuration that Kafka ran with", node.MetadataLogDir, metaFile, node.ID)
	}
	return err
}

// checkKafkasLog returns an error unless Kafka could start a controller on the metadata log in dir.
func checkKafkasLog(fsys vfs.FS, dir string) error {
	m, err := readMark(fsys, dir)
	if err != nil {
		return err
	}
	if m.Notice != "" {
		return fmt.Errorf("kbroker has taken over the controller in %s: the way back to Kafka is 'kbroker takeover export'", dir)
	}
	if _, segments, err := kraft.List(fsys, filepath.Join(dir, kraft.Folder)); len(segments) == 0 {
		return errors.Join(fmt.Errorf("%s holds no metadata log of Apache Kafka", dir), err)
	}
	return nil
}

// checkUnused accepts an empty directory, and what an interrupted Do or Undo has left in one.
func checkUnused(fsys vfs.FS, dir string) error {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if name := e.Name(); name != "lost+found" && !slices.Contains(leftovers, name) && !strings.HasSuffix(name, vfs.TempName("")) {
			return fmt.Errorf("%s is not empty, it holds %s: name another with --controller-dir", dir, name)
		}
	}
	return err
}

func whileLocked(fsys vfs.FS, dirs []string, do func() error) error {
	if len(dirs) == 0 {
		return do()
	}
	d, err := logdir.Hold(fsys, dirs[0])
	if err != nil {
		return err
	}
	return errors.Join(whileLocked(fsys, dirs[1:], do), d.Release())
}
