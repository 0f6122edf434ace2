package disks

import (
	"fmt"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
)

// ClusterID returns the id of this node's cluster, or an empty string until it is known.
func (s *Set) ClusterID() string { return *s.clusterID.Load() }

// FindCluster takes the cluster id from the directories, or else from CLUSTER_ID. Without either, a standalone node
// generates one, and any other node learns it from the controllers.
func (s *Set) FindCluster() error {
	if unmarked, err := s.lostMetaProperties(); err != nil || unmarked {
		return err // the node reads it from that log
	}
	id := s.cfg.Node.ClusterID
	for _, d := range s.All() {
		if m, ok := d.Meta(); ok && m.ClusterID != "" {
			id = m.ClusterID
			break
		}
	}
	if wanted := s.cfg.Node.ClusterID; wanted != "" && wanted != id {
		s.log.Warn("CLUSTER_ID is only for new directories; these ones belong to another cluster already",
			zap.String("CLUSTER_ID", wanted), zap.String("cluster", id))
	}
	if id == "" && s.cfg.Node.Standalone {
		id = model.NewUUID().String()
	}
	if id == "" {
		return nil
	}
	return s.Claim(id)
}

// lostMetaProperties reports whether a standalone node has its metadata log but no meta.properties. The ids of the
// cluster and the directory must then come from the log, which would reject new ones.
func (s *Set) lostMetaProperties() (bool, error) {
	if !s.cfg.Node.Standalone {
		return false, nil // a broker that is no controller may have no directory for metadata at all
	}
	if d := s.MetadataDir(); d.Err() == nil && d.ID().IsZero() {
		return s.HasMetadataLog()
	}
	return false, nil
}

// Claim marks the directories as this node's and this cluster's, or refuses them.
func (s *Set) Claim(clusterID string) error {
	for _, d := range s.All() {
		if d.Err() != nil {
			continue
		}
		_, known := d.Meta()
		if err := d.Claim(clusterID, s.cfg.Node.ID); err != nil {
			return err
		}
		if !known {
			s.log.Info("a directory is new to this node; if its disk is only not mounted, stop the node, mount it "+
				"and start again",
				zap.String("dir", d.Path()))
		}
	}
	s.clusterID.Store(&clusterID)
	return nil
}

// MetadataLog returns the path of the metadata log.
func (s *Set) MetadataLog() string {
	return filepath.Join(s.cfg.Node.MetadataLogDir, model.ClusterMetadataTopic+"-0")
}

// HasMetadataLog reports whether the metadata log exists.
func (s *Set) HasMetadataLog() (bool, error) {
	return quorum.Exists(s.fs, s.MetadataLog(), s.cfg.Node.ID)
}

// Self returns this controller's entry for the quorum's member list.
func (s *Set) Self() *metadata.Controller {
	c := &metadata.Controller{Directory: s.MetadataDir().ID()}
	for _, l := range s.cfg.Node.ControllerEndpoints() {
		c.Listeners = append(c.Listeners, metadata.Listener{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	return c
}

// RefuseLostLog keeps a sole voter that has lost its metadata log from founding a new cluster (disks.D1). The new cluster
// would not know the topics, and their directories would be set aside.
func (s *Set) RefuseLostLog() error {
	if c := &s.cfg.Node; len(c.Voters) > 1 || len(c.Voters) == 0 && !c.Standalone {
		return nil // the other controllers have the log, or this node founds no cluster
	}
	if found, err := s.HasMetadataLog(); err != nil || found {
		return err
	}
	return s.RefuseRecords()
}

// HasRecords reports whether a log directory holds records, or cannot tell.
func (s *Set) HasRecords() bool { return s.RefuseRecords() != nil }

// RefuseRecords returns an error if a log directory holds records.
func (s *Set) RefuseRecords() error {
	for _, d := range s.Logs {
		if d.Err() != nil {
			continue
		}
		folder, err := d.WithRecords()
		if err != nil {
			return err
		}
		if folder != "" {
			return fmt.Errorf("the cluster's metadata log is missing in %s, and without it nobody knows the topics "+
				"whose records are here, such as %s: put it back (metadata.log.dir says where it is looked for), or "+
				"rebuild it from the partitions with 'kbroker recover'; a new cluster needs other directories in "+
				"log.dirs", s.MetadataLog(), folder)
		}
	}
	return nil
}
