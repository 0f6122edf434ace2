package offline

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// A second run converts nothing. It must not pass for a success with other arguments than the first had, or the controllers would
// begin with different metadata (offline.O4). It repeats the fingerprint, which a killed first run has never printed.

var errConvertedOtherwise = errors.New("this controller was converted with other copies or flags, or has run since: " +
	"if no node has started, restore its takeover-backup file and run the command again")

// confirmImport answers for a node that is kbroker's already.
func (n *node) confirmImport() (*Result, error) {
	result := n.result(Unchanged, Kbroker)
	if len(n.From) == 0 {
		return result, nil
	}
	source, err := n.source(Kafka)
	if err != nil {
		return nil, fmt.Errorf("this node is kbroker's already, but its fingerprint is unknown: %w", err)
	}
	if result.Fingerprint = fingerprint(source.end(), source.Metadata); !n.Controller {
		return result, nil
	}
	img, err := quorum.ReadImage(n.FS, n.folder.path, n.ID)
	if err == nil && (img.Offset() != source.EndOffset || img.Epoch() != source.Epoch+1) { // the position of FirstImage
		err = errConvertedOtherwise
	}
	return result, err
}

// confirmExport answers for a node that is Kafka's already.
func (n *node) confirmExport() (*Result, error) {
	result := n.result(Unchanged, Kafka)
	if err := inOrder(n.tidyUp, n.checkRelease); err != nil || !n.Controller || len(n.From) == 0 {
		return result, err
	}
	_, _, snapshot, err := n.exported()
	if err != nil {
		return nil, fmt.Errorf("this node is Apache Kafka's already, but its fingerprint is unknown: %w", err)
	}
	if stored, err := vfs.ReadFile(n.FS, n.folder.file(kraft.SnapshotName(snapshot.at))); !bytes.Equal(stored, snapshot.data) {
		return nil, errors.Join(errConvertedOtherwise, err)
	}
	result.Fingerprint = fingerprint(snapshot.at, snapshot.data)
	return result, nil
}

// checkRelease refuses Options.Levels for a log of Kafka's that is above them.
func (n *node) checkRelease() error {
	if n.Levels == nil || !n.Controller {
		return nil
	}
	s, err := kraft.ReadDir(n.FS, n.folder.path, n.clusterID, 0)
	if err != nil {
		return err
	}
	if level := s.Image().Feature(metadata.FeatureMetadataVersion); level > n.Levels[metadata.FeatureMetadataVersion] {
		return fmt.Errorf("this node is Apache Kafka's already, at metadata.version %d, which that release cannot read: "+
			"import the cluster, and export it again with --release", level)
	}
	return nil
}
