package handover

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/protocol/private"
)

// Successor takes the place of one controller of Apache Kafka. Its other methods may be called beside Run.
type Successor struct {
	node            *config.Node
	meta            logdir.Meta
	store           store
	log, limitedLog *zap.Logger

	image     *metadata.Image
	addresses []string
	offer     atomic.Pointer[offer]
}

// Open reads the KRaft log in the node's metadata directory, and changes nothing.
func Open(fsys vfs.FS, node *config.Node, log *zap.Logger) (*Successor, error) {
	meta, found, err := logdir.ReadMeta(fsys, node.MetadataLogDir)
	if err == nil && !found {
		err = fmt.Errorf("%s has a metadata log of Apache Kafka but no meta.properties: put that file back", node.MetadataLogDir)
	}
	if err != nil {
		return nil, err
	}
	s := &Successor{node: node, meta: meta, store: storeIn(fsys, node.MetadataLogDir), log: log, addresses: slices.Clone(node.BootstrapServers)}
	s.limitedLog = logging.Limit(log, 10*time.Second, 3)
	state, err := s.load()
	if err != nil {
		return nil, err
	}
	for _, v := range Voters(node, state.Voters()) {
		s.addresses = append(s.addresses, v.Address)
	}
	lists.Sort(s.addresses)
	s.image, s.addresses = state.Image(), slices.Compact(s.addresses)
	return s, nil
}

// load publishes what the files hold.
func (s *Successor) load() (*kraft.State, error) {
	state, err := s.store.state()
	if err != nil {
		return nil, err
	}
	if state.Notice != "" && !state.Sealed {
		return nil, fmt.Errorf("the log in %s is not a controller's current one: %s", s.store.folder, state.Notice)
	}
	log, err := kraft.ReadDir(s.store.fs, s.store.folder, s.meta.ClusterID, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	o := &offer{Status: Status{ID: s.node.ID, Log: log.Position(), Objection: objection(log)}}
	if o.Voters, err = electorate(s.node, s.meta.DirectoryID, log, state); err != nil {
		return nil, err
	}
	if o.seed, err = seedOf(log); err != nil { // before the seal, so that a log that gives no seed stays Kafka's
		return nil, err
	}
	if state.Sealed {
		o.Stage = Sealed
		if err := s.store.readBallot(o); errors.Is(err, errBallotLost) {
			s.goOnWithoutBallot(o, err)
		} else if err != nil {
			return nil, err
		}
	}
	s.offer.Store(o)
	return log, nil
}

// goOnWithoutBallot takes the vote from a controller that may have forgotten a promise (handover.H3). It still installs the image of
// one that serves. With fewer than three voters every majority has all logs, so only one seed can be proposed, and the vote stays.
func (s *Successor) goOnWithoutBallot(o *offer, cause error) {
	if len(o.Voters) < 3 {
		s.log.Warn("this controller has lost its state of the handover, and repeats its part; check the disk", zap.Error(cause))
		return
	}
	o.Voters = nil
	s.log.Warn("this controller has lost its state of the handover, and waits for the others to complete it; "+
		"check the disk, and start kbroker on a majority of the controllers without counting this one", zap.Error(cause))
}

// seedOf drops the approval, which must not count again after an export.
func seedOf(log *kraft.State) ([]byte, error) {
	img, err := offline.FirstImage(log)
	if err != nil {
		return nil, err
	}
	drop := &metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceBroker}, Key: private.HandoverApproval}
	if img, _, err = img.Apply([]metadata.Record{drop}); err != nil {
		return nil, err
	}
	return quorum.EncodeImage(img)
}

// Image returns the image of the KRaft log. Its users and ACLs guard the listener during the wait.
func (s *Successor) Image() *metadata.Image { return s.image }

// Status returns the published status.
func (s *Successor) Status() Status { return s.offer.Load().Status }

// Answer serves the request of another node.
func (s *Successor) Answer(req *private.HandoverRequest) *private.HandoverResponse {
	return s.offer.Load().answer(req)
}

// carryOut makes a step durable and then publishes it (handover.H5). seed is the one that the step takes or keeps.
func (s *Successor) carryOut(st step, seed []byte) error {
	switch st.action {
	case refuse:
		return fmt.Errorf("%s holds %w, which was left untouched: by the log of controller %d, %s", s.node.MetadataLogDir, logdir.ErrForeign, st.from.ID, st.from.Objection)
	case seal:
		if err := s.store.seal(); err != nil {
			return err
		}
		s.log.Info("a majority of the controllers runs kbroker; this directory is closed to Apache Kafka from now on")
		_, err := s.load() // only what is read after the seal is final
		return err
	case install:
		return s.install(seed)
	default:
		next := &offer{s.Status().after(st), seed}
		if err := s.store.writeBallot(next.Status, seed); err != nil {
			return err
		}
		s.offer.Store(next)
		return nil
	}
}

func (s *Successor) install(seed []byte) error {
	img, err := quorum.DecodeImage(seed)
	if err != nil {
		return fmt.Errorf("the first metadata of kbroker's quorum: %w", err)
	}
	backup, err := offline.Install(s.store.fs, s.node.MetadataLogDir, s.node.ID, sortedIDs(Voters(s.node, nil)), img)
	if err != nil {
		return err
	}
	s.log.Info("this controller has taken the metadata over from Apache Kafka", zap.Int64("offset", img.Offset()), zap.String("backup", backup))
	return s.store.fs.RemoveAll(filepath.Join(s.store.folder, ballotFile)) // one that a crash leaves is never read
}
