package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// Owner is the program that has written a metadata log.
type Owner string

// The owners.
const (
	Kafka   Owner = "kafka"
	Kbroker Owner = "kbroker"
)

// Name returns the owner's name for a sentence.
func (o Owner) Name() string {
	if o == Kafka {
		return "Apache Kafka"
	}
	return string(o)
}

const (
	// stagedFolder lies inside the metadata folder, because Kafka refuses a log directory with a folder that is no partition.
	stagedFolder  = "kbroker-staged"
	switchingText = `{"kbroker":"'kbroker takeover' was interrupted, and this node is kbroker's: start kbroker, or run the command again"}` + "\n"
)

// folder is the folder of the metadata log.
type folder struct {
	fs   vfs.FS
	path string
}

func folderIn(fsys vfs.FS, metadataDir string) folder {
	return folder{fsys, filepath.Join(metadataDir, kraft.Folder)}
}

func (f folder) file(name string) string { return filepath.Join(f.path, name) }

func (f folder) staged() folder { return folder{f.fs, f.file(stagedFolder)} }

// names lists the files that match. A missing folder has none.
func (f folder) names(match func(string) bool) (names []string, err error) {
	entries, err := f.fs.ReadDir(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if !e.IsDir() && match(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func anyFile(string) bool { return true }

var kafkaFiles = regexp.MustCompile(`^(\d{20}[.-]|leader-epoch-checkpoint|partition\.metadata)`)

func isKafkaFile(name string) bool { return kafkaFiles.MatchString(name) && !quorum.OwnsFile(name) }

// owner tells whose log the folder holds. It is empty if there is none.
func (f folder) owner() (Owner, error) {
	names, err := f.names(anyFile)
	switch {
	case slices.ContainsFunc(names, quorum.OwnsFile):
		return Kbroker, err
	case slices.ContainsFunc(names, func(name string) bool { return filepath.Ext(name) == ".log" }):
		return Kafka, err
	}
	return "", err
}

// state returns the content of quorum-state, which is empty if the file is missing.
func (f folder) state() (string, error) {
	text, err := vfs.ReadFile(f.fs, f.file(quorum.StateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}

func (f folder) setState(text string) error {
	return vfs.WriteFileAtomic(f.fs, f.file(quorum.StateFile), []byte(text))
}

// remove durably deletes files or subfolders, if they exist.
func (f folder) remove(names ...string) error {
	for _, name := range names {
		if err := f.fs.RemoveAll(f.file(name)); err != nil {
			return err
		}
	}
	return f.fs.SyncDir(f.path)
}

func (f folder) removeMatching(match func(string) bool) error {
	names, err := f.names(match)
	if err != nil {
		return err
	}
	return f.remove(names...)
}

// moveLog durably moves the files of kbroker's log to another folder.
func (f folder) moveLog(to folder) error {
	names, err := f.names(quorum.OwnsFile)
	if err != nil || len(names) == 0 {
		return err
	}
	for _, name := range names {
		if err := f.fs.Rename(f.file(name), to.file(name)); err != nil {
			return err
		}
	}
	return errors.Join(f.fs.SyncDir(to.path), f.fs.SyncDir(f.path))
}

// inOrder runs steps until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// emptyStaged provides the folder and an empty subfolder.
func (f folder) emptyStaged() error {
	return inOrder(
		func() error { return vfs.MkdirPrivate(f.fs, f.path) },
		func() error { return f.remove(stagedFolder) },
		func() error { return vfs.MkdirPrivate(f.fs, f.staged().path) },
	)
}

// giveToKbroker replaces Kafka's log with the one that seed writes.
func (f folder) giveToKbroker(seed func(dir string) error) error {
	return inOrder(
		f.emptyStaged,
		func() error { return seed(f.staged().path) },
		func() error { return f.setState(switchingText) }, // the commit
		f.resume,
	)
}

// resume completes an import that was committed, or takes back an export that was not.
func (f folder) resume() error {
	if state, err := f.state(); err != nil || state != switchingText {
		return err
	}
	return inOrder(
		func() error { return f.fs.SyncDir(f.path) }, // a killed process may have left the commit unsynced
		func() error { return f.staged().moveLog(f) },
		func() error { return f.removeMatching(isKafkaFile) },
		func() error { return f.remove(stagedFolder) },
		// Kafka would fail on the name of the snapshot before it gets to quorum-state. It reads and quotes this file earlier.
		func() error {
			return vfs.WriteFileAtomic(f.fs, f.file("leader-epoch-checkpoint"), []byte(quorum.KeepOut))
		},
		func() error { return f.setState(quorum.KeepOut) },
	)
}

// giveToKafka replaces kbroker's log with the one that write puts into the folder. The caller follows up with dropStaged.
func (f folder) giveToKafka(write func() error) error {
	return inOrder(
		f.emptyStaged,
		func() error { return f.setState(switchingText) },
		func() error { return f.moveLog(f.staged()) },
		func() error { return f.removeMatching(isKafkaFile) },
		write,
		func() error { return f.remove(quorum.StateFile) }, // the commit
	)
}

// dropStaged deletes what kbroker has left in a folder of Kafka's.
func (f folder) dropStaged() error {
	if err := f.removeMatching(func(name string) bool { return !isKafkaFile(name) && name != quorum.StateFile }); err != nil {
		return err
	}
	return f.remove(stagedFolder)
}

// Resume puts kbroker's metadata log in place after an interrupted Import, Install or Export (offline.O1). A node calls it before it opens
// its directories. It locks the directory only if there is something to do.
func Resume(fsys vfs.FS, metadataDir string) error {
	f := folderIn(fsys, metadataDir)
	if state, _ := f.state(); state != switchingText {
		return nil // the node reports a directory that cannot be read
	}
	d, err := logdir.Hold(fsys, metadataDir)
	if err == nil {
		err = errors.Join(f.resume(), d.Release())
	}
	if err != nil {
		return fmt.Errorf("recover from an interrupted takeover: %w", err)
	}
	return nil
}
