package handover

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

const (
	// ballotFile holds Promised, Accepted and the accepted seed. docs/internals/formats/kraft.md describes it.
	ballotFile    = "kbroker-handover"
	ballotVersion = 0
	ballotHead    = 1 + 8 + 8

	sealNotice = "this controller was handed over to kbroker, and Apache Kafka must not run it again: start kbroker with this node's original configuration"
)

// store is the folder of a controller's metadata log.
type store struct {
	fs     vfs.FS
	folder string
}

func storeIn(fsys vfs.FS, metadataDir string) store {
	return store{fsys, filepath.Join(metadataDir, kraft.Folder)}
}

// quorumState is the part of the file quorum-state that matters here. A sealed one lacks Kafka's data_version, so Kafka prints it
// and stops.
type quorumState struct {
	Notice string `json:"kbroker"`
	Sealed bool   `json:"sealed"`
	// Voters are those of a static quorum.
	Voters []struct {
		ID int32 `json:"voterId"`
	} `json:"currentVoters,omitempty"`
}

func (s store) state() (state quorumState, err error) {
	name := filepath.Join(s.folder, quorum.StateFile)
	data, err := vfs.ReadFile(s.fs, name)
	if errors.Is(err, fs.ErrNotExist) {
		return state, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &state)
	}
	if err != nil {
		return state, fmt.Errorf("%s cannot be read: %w", name, err)
	}
	return state, nil
}

func (s store) seal() error {
	state, err := s.state()
	if err != nil {
		return err
	}
	if err := s.writeBallot(Status{}, nil); err != nil {
		return err
	}
	state.Notice, state.Sealed = sealNotice, true
	data, _ := json.Marshal(state) // plain fields always encode
	return vfs.WriteFileAtomic(s.fs, filepath.Join(s.folder, quorum.StateFile), append(data, '\n'))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s store) writeBallot(status Status, seed []byte) error {
	b := binary.BigEndian.AppendUint64([]byte{ballotVersion}, uint64(status.Promised))
	if b = binary.BigEndian.AppendUint64(b, uint64(status.Accepted)); status.Accepted > 0 {
		b = append(b, seed...)
	}
	return vfs.WritePrivateAtomic(s.fs, filepath.Join(s.folder, ballotFile), binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)))
}

var errBallotLost = errors.New("is missing, damaged or of a later version")

// readBallot puts the stored rounds into an offer, and the accepted seed if there is one.
func (s store) readBallot(o *offer) error {
	name := filepath.Join(s.folder, ballotFile)
	b, err := vfs.ReadFile(s.fs, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	end := len(b) - crc32.Size
	if end < ballotHead || b[0] != ballotVersion || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return fmt.Errorf("%s %w", name, errBallotLost)
	}
	if o.Promised, o.Accepted = int64(binary.BigEndian.Uint64(b[1:])), int64(binary.BigEndian.Uint64(b[9:])); o.Accepted > 0 {
		o.seed = b[ballotHead:end]
	}
	return s.fs.SyncDir(s.folder) // a killed process may have left its last rename unsynced (handover.H5)
}

// Pending reports whether a directory holds a metadata log of Apache Kafka and none of kbroker.
func Pending(fsys vfs.FS, metadataDir string) bool {
	folder := storeIn(fsys, metadataDir).folder
	files, _ := fsys.ReadDir(folder) // opening the directory reports an error
	snapshots, segments, _ := kraft.List(fsys, folder)
	written := len(segments) > 0 || slices.ContainsFunc(snapshots, func(p kraft.Position) bool { return p.EndOffset > 0 })
	return written && !slices.ContainsFunc(files, func(e fs.DirEntry) bool { return quorum.OwnsFile(e.Name()) })
}

// ClosedToKafka reports whether Apache Kafka refuses to start on a directory.
func ClosedToKafka(fsys vfs.FS, metadataDir string) bool {
	state, _ := storeIn(fsys, metadataDir).state() // opening the directory reports an error
	return state.Notice != ""
}
