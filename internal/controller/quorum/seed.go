package quorum

import (
	"errors"
	"fmt"
	"strings"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Seed durably writes a member's log that begins with an image, at the image's offset and epoch. The quorum consists of the image's
// controllers, or of the static voters if it has none. Every member must get the same image. The folder must exist and be empty, and
// it is unusable after a crash in between.
func Seed(fsys vfs.FS, dir string, self model.MemberID, staticVoters []int32, img *metadata.Image) error {
	conf := &pb.ConfState{}
	for _, c := range img.Controllers() {
		if c.Voter {
			conf.Voters = append(conf.Voters, uint64(c.Member))
		} else {
			conf.Learners = append(conf.Learners, uint64(c.Member))
		}
	}
	if len(img.Controllers()) == 0 {
		for _, id := range lists.Sorted(staticVoters) {
			conf.Voters = append(conf.Voters, uint64(model.NewMemberID(id, 0)))
		}
	}
	if len(conf.Voters) == 0 || img.Offset() < 1 || img.Epoch() < 1 {
		return fmt.Errorf("a quorum cannot begin with %d voters at entry %d of term %d", len(conf.Voters), img.Offset(), img.Epoch())
	}
	at := position{uint64(img.Offset()), uint64(img.Epoch())}
	if _, err := writeSnapshot(fsys, dir, &snapshot{position: at, conf: conf, image: img}); err != nil {
		return err
	}
	w := &wal{fs: fsys, dir: dir, member: self, level: img.Feature(metadata.FeatureKbrokerVersion), nextFrame: 1}
	return errors.Join(w.roll(&appended{hard: hardStateAt(nil, at)}), w.close())
}

// ReadImage returns the image after the last entry of a stopped member's log. That entry may be uncommitted. A torn write is cut
// off, as at a start.
func ReadImage(fsys vfs.FS, dir string, nodeID int32) (img *metadata.Image, err error) {
	snap, err := loadSnapshot(fsys, dir)
	if err != nil {
		return nil, err
	}
	w, log, found, err := openWAL(fsys, dir, nodeID)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%s has no segment: %w", dir, ErrCorrupt)
	}
	defer func() { err = errors.Join(err, w.close()) }()
	img = metadata.Empty()
	if snap != nil {
		if img, err = snap.image, log.trim(w, snap.position); err != nil {
			return nil, err
		}
	}
	for _, e := range log.entries {
		if int64(e.GetIndex()) != max(0, img.Offset())+1 {
			return nil, fmt.Errorf("%s: entry %d follows entry %d: %w", dir, e.GetIndex(), img.Offset(), ErrCorrupt)
		}
		_, batch, err := decodeChange(e)
		if err == nil {
			img, _, err = applyRecords(img, batch, int64(e.GetIndex()), int32(e.GetTerm()))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: entry %d: %w", dir, e.GetIndex(), err)
		}
	}
	return img, nil
}

// OwnsFile reports whether a file name is that of a segment or a snapshot of this package.
func OwnsFile(name string) bool {
	return strings.HasSuffix(name, segmentSuffix) || strings.HasSuffix(name, snapshotSuffix) && strings.Contains(name, "-")
}
