package checkpoint

import (
	"fmt"
	"hash/crc32"
	"maps"
	"strconv"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// checksumEntry names the line that holds the checksum of all others. No topic can have this name. Apache Kafka and the releases that
// do not know it ignore the line and leave it out when they write the file, so a checksum is never older than its file.
var checksumEntry = model.TopicPartition{Topic: "#crc32c"}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// WriteChecked is WriteOffsets with a checksum, which ReadChecked verifies. The file stays in Kafka's format.
func WriteChecked(fsys vfs.FS, path string, offsets Offsets) error {
	if offsets.Len() == 0 {
		return WriteOffsets(fsys, path, offsets)
	}
	return WriteOffsets(fsys, path, offsets.withChecksum())
}

// WriteCheckedUnsorted is WriteUnsorted with a checksum. Even a file without entries gets one, which proves that it has none.
func WriteCheckedUnsorted(fsys vfs.FS, path string, offsets Offsets) error {
	return WriteUnsorted(fsys, path, offsets.withChecksum())
}

func (o Offsets) withChecksum() Offsets {
	checked := make(Offsets, len(o)+1)
	maps.Copy(checked, o)
	checked[checksumEntry.Topic] = []entry{{offset: o.checksum()}}
	return checked
}

// checksum is the sum of the CRCs of all entries, so that neither their order nor their spacing matters.
func (o Offsets) checksum() int64 {
	var sum uint32
	var line []byte
	for topic, list := range o {
		for _, e := range list {
			line = append(append(line[:0], topic...), ' ')
			line = append(strconv.AppendInt(line, int64(e.partition), 10), ' ')
			line = strconv.AppendInt(line, e.offset, 10)
			sum += crc32.Checksum(line, castagnoli)
		}
	}
	return int64(sum)
}

// verify removes the checksum from the entries of a file and compares it with the others. A file need not have one.
func (o Offsets) verify() error {
	stored, ok := o.Get(checksumEntry)
	delete(o, checksumEntry.Topic)
	if sum := o.checksum(); ok && stored != sum { // mutant: trust-checkpoint
		return fmt.Errorf("its entries have the checksum %d, the file says %d", sum, stored)
	}
	return nil
}
