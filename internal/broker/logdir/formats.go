package logdir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// CheckFormats returns an error that names the first segment which begins with a message format from before Kafka 0.11. Apache Kafka
// serves those, and kbroker would take them for damage. It takes no lock and passes over what it cannot read, so Kafka may be running.
func CheckFormats(fsys vfs.FS, path string) error {
	folders, _ := fsys.ReadDir(path)
	for _, folder := range folders {
		tp, state, ok := parseName(folder.Name())
		if !ok || state != Live {
			continue
		}
		files, _ := fsys.ReadDir(filepath.Join(path, folder.Name()))
		for _, f := range files {
			if name := filepath.Join(path, folder.Name(), f.Name()); filepath.Ext(name) == ".log" && beginsWithMessageSet(fsys, name) {
				return fmt.Errorf("%s has a message format from before Kafka 0.11, which kbroker cannot read from a log: "+
					"on Kafka, let those records of topic %s expire, write them again and have it compacted, or replace it by a copy", name, tp.Topic)
			}
		}
	}
	return nil
}

func beginsWithMessageSet(fsys vfs.FS, name string) bool {
	f, err := fsys.Open(name, os.O_RDONLY, 0)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // read only
	var head, preallocated [record.HeaderSize]byte
	n, _ := f.ReadAt(head[:], 0) // a message may be shorter
	return head != preallocated && record.IsMessageSet(head[:n])
}
