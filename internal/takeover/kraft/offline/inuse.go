package offline

import (
	"strings"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
)

// inUseText is the quorum-state of a broker while kbroker has its logs open. Apache Kafka cannot parse
// it, so it prints it and stops. Its key is not that of a split or sealed node, which earlier versions of kbroker would act on.
const inUseText = `{"kbrokerInUse":"kbroker has not stopped cleanly here, and Apache Kafka could lose records of its journal or of an interrupted ` +
	`compaction: start kbroker once more and stop it with SIGTERM. If it does not start, see 'The way back' in its manual"}` + "\n"

// MarkInUse keeps Apache Kafka off a broker's directories until ReleaseForKafka. A service manager may start Kafka after a crash
// of kbroker, and only kbroker can complete what the crash has interrupted. An observer needs nothing of the file that the mark
// replaces. A node that is closed to Kafka already stays as it is. The caller holds the directory's lock.
func MarkInUse(fsys vfs.FS, metadataDir string) error {
	f := folderIn(fsys, metadataDir)
	if state, err := f.state(); err != nil || strings.Contains(state, `"kbroker`) {
		return err
	}
	return inOrder(
		func() error { return vfs.MkdirPrivate(fsys, f.path) },
		func() error { return f.setState(inUseText) },
	)
}

// IsMarkedInUse reports whether kbroker has run in a directory last, and has not released it.
func IsMarkedInUse(fsys vfs.FS, metadataDir string) bool {
	state, _ := folderIn(fsys, metadataDir).state() // opening the directory reports an error
	return state == inUseText
}

// ReleaseForKafka removes the mark of MarkInUse, if there is one.
func ReleaseForKafka(fsys vfs.FS, metadataDir string) error {
	f := folderIn(fsys, metadataDir)
	if state, err := f.state(); err != nil || state != inUseText {
		return err
	}
	return f.remove(quorum.StateFile)
}
