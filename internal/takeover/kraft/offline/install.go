package offline

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// FirstImage returns the image with which kbroker's quorum continues a KRaft log. Its offset and epoch are above the log's. The
// voters of a dynamic quorum are its controllers.
func FirstImage(s *kraft.State) (*metadata.Image, error) {
	img, err := kraft.Adopt(s.Image())
	if err != nil {
		return nil, err
	}
	end := s.Position()
	records := []metadata.Record{&metadata.CountersRecord{LastBrokerEpoch: end.EndOffset}}
	for _, v := range s.Voters() {
		c := metadata.Controller{Member: quorum.FounderID(v.ID, v.Directory), Directory: v.Directory, Voter: true}
		for _, e := range v.Endpoints {
			c.Listeners = append(c.Listeners, metadata.Listener{Name: e.Name, Host: e.Host, Port: e.Port})
		}
		records = append(records, &metadata.ControllerRecord{Controller: c})
	}
	if len(s.Voters()) > 0 {
		records = append(records, &metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion, Level: 1})
	}
	return applyAt(img, records, end.EndOffset, end.Epoch+1)
}

func applyAt(img *metadata.Image, records []metadata.Record, offset int64, epoch int32) (*metadata.Image, error) {
	img, _, err := img.Apply(records)
	if err != nil {
		return nil, err
	}
	b := metadata.NewBuilder(img)
	b.SetPosition(offset, epoch)
	img, _ = b.Build()
	return img, nil
}

// Install replaces a controller's KRaft log with a log of kbroker's that begins with a FirstImage. The static voters count if the
// image has no controllers. It returns the path of the backup. The caller holds the directory's lock, and calls Resume after a
// crash. Files in the folder that belong to neither log stay.
func Install(fsys vfs.FS, metadataDir string, nodeID int32, staticVoters []int32, img *metadata.Image) (backup string, err error) {
	self := model.NewMemberID(nodeID, 0)
	if len(img.Controllers()) > 0 {
		meta, _, err := logdir.ReadMeta(fsys, metadataDir)
		if err != nil {
			return "", err
		}
		self = quorum.FounderID(nodeID, meta.DirectoryID)
	}
	f := folderIn(fsys, metadataDir)
	if backup, err = f.backUp(); err != nil {
		return "", err
	}
	return backup, f.giveToKbroker(func(dir string) error { return quorum.Seed(fsys, dir, self, staticVoters, img) })
}
