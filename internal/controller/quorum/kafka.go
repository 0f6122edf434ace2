package quorum

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

const (
	// StateFile is the first metadata file that Apache Kafka reads. Kafka stops on unexpected content and prints it.
	StateFile = "quorum-state"
	// KeepOut is the content of StateFile in a folder of kbroker's.
	KeepOut = `{"kbroker":"this metadata log is kbroker's, which Apache Kafka cannot read: give Kafka a directory of its own with log.dirs, ` +
		`or run 'kbroker takeover export'"}` + "\n"
	// InUsePrefix begins the StateFile of a broker whose logs are open. The rest differs between releases.
	InUsePrefix = `{"kbrokerInUse":`
)

// keepKafkaOut makes Apache Kafka refuse a directory of ours. Without that it would begin a new cluster there, find none of the
// partitions in its metadata and rename them all. A file that Kafka has left there stays. That of a broker which has
// crashed and then become a controller is replaced, because a clean stop would remove it.
func keepKafkaOut(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, StateFile)
	if _, err := fsys.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		if text, _ := vfs.ReadFile(fsys, name); !strings.HasPrefix(string(text), InUsePrefix) { // Kafka stops at an unreadable file too.
			return err
		}
	}
	return vfs.WriteFileAtomic(fsys, name, []byte(KeepOut))
}
