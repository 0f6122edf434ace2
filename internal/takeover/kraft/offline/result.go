package offline

import (
	"crypto/sha256"
	"fmt"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// Outcome is what a command has done to a node.
type Outcome string

// The outcomes.
const (
	Saved     Outcome = "saved"
	Converted Outcome = "converted"
	// Unchanged means that the node was converted already.
	Unchanged Outcome = "unchanged"
)

// Result describes a node after Save, Import or Export.
type Result struct {
	Outcome   Outcome `json:"outcome"`
	NodeID    int32   `json:"nodeId"`
	ClusterID string  `json:"clusterId"`
	// Owner is the program that opens the node now.
	Owner Owner `json:"owner"`
	// Source is nil for Unchanged.
	Source *Source `json:"source,omitempty"`
	// Fingerprint identifies the new metadata. It must be equal on all nodes of the cluster (offline.O4).
	Fingerprint string `json:"fingerprint,omitempty"`
	// File is the copy that Save wrote. Backup is the archive of the old metadata log, if the node had one.
	File   string `json:"file,omitempty"`
	Backup string `json:"backup,omitempty"`
	// Notes tell the operator what was left out, and what remains to be done.
	Notes []string `json:"notes"`
}

// Source describes the log that was saved or converted.
type Source struct {
	Controller      int32 `json:"controller"`
	EndOffset       int64 `json:"endOffset"`
	Epoch           int32 `json:"epoch"`
	MetadataVersion int16 `json:"metadataVersion"`
	Brokers         int   `json:"brokers"`
	Topics          int   `json:"topics"`
	Partitions      int   `json:"partitions"`
}

func (n *node) result(outcome Outcome, owner Owner) *Result {
	return &Result{Outcome: outcome, NodeID: n.ID, ClusterID: n.clusterID, Owner: owner, Notes: []string{}}
}

func summarize(c *logCopy, img *metadata.Image) *Source {
	return &Source{
		Controller: c.Node.ID, EndOffset: c.EndOffset, Epoch: c.Epoch, MetadataVersion: img.Feature(metadata.FeatureMetadataVersion),
		Brokers: img.BrokerCount(), Topics: img.TopicCount(), Partitions: img.PartitionCount(),
	}
}

func fingerprint(at kraft.Position, data []byte) string {
	sum := sha256.Sum256(data)
	return fmt.Sprintf("%d-%d-%x", at.EndOffset, at.Epoch, sum[:4])
}
