package recovery

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/metadata"
)

// Controllers that were restored without their brokers lack the later topics, assignments and epochs, so the brokers would
// set good logs aside. Brokers keep no metadata, so each remembers its last registration instead.

// RecordRegistration stores the broker epoch that refuseOlderMetadata expects at the next start.
func (s *Startup) RecordRegistration(img *metadata.Image, epoch int64) {
	if img.Policy().RefuseCopies { // Kafka's controllers have epochs of their own.
		id := s.disk().ReadIdentity()
		id.Cluster, id.Epoch = img.ClusterID(), epoch
		s.saveIdentity(id)
	}
}

func (s *Startup) refuseOlderMetadata(img *metadata.Image) error {
	id, known := s.disk().ReadIdentity(), img.LastEpoch(s.Config.Node.ID)
	if !img.Policy().RefuseCopies || id.Cluster != img.ClusterID() || id.History.Contradicts(img.HistoryID()) ||
		known >= id.Epoch || !s.Disks.HasRecords() {
		return nil
	}
	return fmt.Errorf("the cluster's metadata are older than this broker's logs, as after a restore of only the controllers: it has run "+
		"with broker epoch %d, and they know %d. Records could be lost, so restore all nodes from the same backup, "+
		"or run 'kbroker recover' on every node", id.Epoch, known)
}
