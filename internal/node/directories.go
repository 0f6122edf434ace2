package node

import (
	"errors"
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
)

// openDirs locks the log directories. An unreadable one goes offline, provided that another opens. One that another process
// uses, or that belongs to Apache Kafka, is a configuration error.
func (n *Node) openDirs() error {
	var errs []error
	for _, path := range n.o.Config.Node.LogDirs {
		d, err := n.openDir(path)
		if errors.Is(err, vfs.ErrLocked) || errors.Is(err, logdir.ErrForeign) || vfs.IsFileLimit(err) {
			return err
		}
		if err != nil {
			errs = append(errs, err)
			d = logdir.Unavailable(n.o.FS, path, err)
		}
		n.dirs = append(n.dirs, d)
	}
	if len(errs) == len(n.dirs) {
		return errors.Join(errs...)
	}
	if c := &n.o.Config.Node; c.Controller && !slices.Contains(c.LogDirs, c.MetadataLogDir) {
		var err error
		if n.separateMetadataDir, err = n.openDir(c.MetadataLogDir); err != nil {
			return err
		}
	}
	for _, err := range errs {
		n.log.Error("log directory is offline; the others are served", zap.Error(err))
	}
	return nil
}

// metadataDir returns the directory that holds the metadata log.
func (n *Node) metadataDir() *logdir.Dir {
	for _, d := range n.dirs {
		if d.Path() == n.o.Config.Node.MetadataLogDir {
			return d
		}
	}
	return n.separateMetadataDir
}

// allDirs returns the log directories and that of the metadata log.
func (n *Node) allDirs() []*logdir.Dir {
	if n.separateMetadataDir == nil {
		return n.dirs
	}
	return append(slices.Clone(n.dirs), n.separateMetadataDir)
}

// findCluster takes the cluster id from the directories, or else from CLUSTER_ID. Without either, a standalone node generates
// one, and any other node learns it in joinCluster.
func (n *Node) findCluster() error {
	if d := n.disk(); d.Marked() || d.Joining() {
		return nil // awaitRecovery comes back here
	}
	if unmarked, err := n.lostMetaProperties(); err != nil || unmarked {
		return err // joinCluster reads it there
	}
	id := n.o.Config.Node.ClusterID
	for _, d := range n.allDirs() {
		if m, ok := d.Meta(); ok && m.ClusterID != "" {
			id = m.ClusterID
			break
		}
	}
	if wanted := n.o.Config.Node.ClusterID; wanted != "" && wanted != id {
		n.log.Warn("CLUSTER_ID is only for new directories; these ones belong to another cluster already", zap.String("CLUSTER_ID", wanted), zap.String("cluster", id))
	}
	if id == "" && n.o.Config.Node.Standalone {
		id = model.NewUUID().String()
	}
	if id == "" {
		return nil
	}
	return n.claimDirs(id)
}

// lostMetaProperties reports whether a standalone node has its metadata log but no meta.properties. The ids of the cluster and
// the directory must then come from the log, which would reject new ones.
func (n *Node) lostMetaProperties() (bool, error) {
	if !n.o.Config.Node.Standalone {
		return false, nil // a broker that is no controller may have no directory for metadata at all
	}
	if d := n.metadataDir(); d.Err() == nil && d.ID().IsZero() {
		o := n.quorumOptions()
		return quorum.Exists(o.FS, o.Dir, o.NodeID)
	}
	return false, nil
}

// identifyMetadataDir restores the id of the metadata directory from the log, if the directory has none.
func (n *Node) identifyMetadataDir() {
	if n.quorum == nil || !n.o.Config.Node.Standalone {
		return // a replicated log may describe this node's previous disk
	}
	if self := n.metadata.Image().Controller(n.quorum.Member()); self != nil {
		n.metadataDir().Identify(self.Directory)
	}
}

// claimDirs marks the directories as this node's and this cluster's, or refuses them.
func (n *Node) claimDirs(clusterID string) error {
	for _, d := range n.allDirs() {
		if d.Err() != nil {
			continue
		}
		_, known := d.Meta()
		if err := d.Claim(clusterID, n.o.Config.Node.ID); err != nil {
			return err
		}
		if !known {
			n.log.Info("a directory is new to this node; if its disk is only not mounted, stop the node, mount it and start again",
				zap.String("dir", d.Path()))
		}
	}
	n.clusterID.Store(&clusterID)
	return nil
}
