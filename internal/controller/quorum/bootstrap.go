package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// bootstrapFile holds Bootstrap.Records: a CRC-32C, then one batch.
const bootstrapFile = "bootstrap-records"

// Bootstrap is what a controller is formatted with.
type Bootstrap struct {
	// Standalone makes the node the only voter of a new dynamic quorum. Founders makes it one of several, as in Options.
	Standalone bool
	Founders   []metadata.Controller
	// Records are the first users and feature levels. They count if this node becomes the cluster's first leader.
	Records []metadata.Record
}

// FounderID returns a member id for Options.Founders. Every founder derives the same one, so their logs begin alike.
func FounderID(node int32, directory model.UUID) model.MemberID {
	return model.NewMemberID(node, max(1, crc32.Checksum(directory[:], castagnoli)))
}

// WriteBootstrap durably stores Bootstrap.Records in the folder of a metadata log, which it creates.
func WriteBootstrap(fsys vfs.FS, dir string, records []metadata.Record) error {
	if err := vfs.MkdirPrivate(fsys, dir); err != nil {
		return err
	}
	batch := metadata.AppendBatch(nil, records)
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, bootstrapFile), append(binary.BigEndian.AppendUint32(nil, crc32.Checksum(batch, castagnoli)), batch...))
}

// ReadBootstrap returns what WriteBootstrap stored, or nothing without the file.
func ReadBootstrap(fsys vfs.FS, dir string) ([]metadata.Record, error) {
	path := filepath.Join(dir, bootstrapFile)
	content, err := vfs.ReadFile(fsys, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case len(content) < crc32.Size || binary.BigEndian.Uint32(content) != crc32.Checksum(content[crc32.Size:], castagnoli):
		return nil, fmt.Errorf("%s is damaged: delete it, and format the node again if the cluster has never run", path)
	}
	records, err := metadata.DecodeBatch(content[crc32.Size:])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return records, nil
}
