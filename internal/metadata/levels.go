package metadata

import "fmt"

// FeatureKbrokerVersion is the feature that tells which of kbroker's own records and messages every node understands. A level is
// never lowered. Apache Kafka's controllers have none, so what differs during a takeover asks the Policy instead.
const FeatureKbrokerVersion = "kbroker.version"

// The levels of FeatureKbrokerVersion.
const (
	// LevelRemovalRequests adds to a permit the offsets below which clients have asked for the removal of tombstones.
	LevelRemovalRequests int16 = 9
	// LevelSyncedByDefault syncs every record unless somebody has opted out, and lets the journal use its second format.
	LevelSyncedByDefault int16 = 9
	// LevelBrokerReports adds to a broker's registration its defaults for retention, and the topics that it acknowledges early.
	LevelBrokerReports int16 = 9
	// LatestLevel is the highest level that this binary supports.
	LatestLevel int16 = 9
)

// RequireLevel returns nil when the cluster has finalized at least that level of FeatureKbrokerVersion. Otherwise the error
// tells an operator how to get there; what names the things that need the level, in the plural.
func (img *Image) RequireLevel(level int16, what string) error {
	if err := img.Policy().RequireOwnControllers(what); err != nil {
		return err
	}
	if now := img.Feature(FeatureKbrokerVersion); now < level {
		return fmt.Errorf("%s need %s %d, and this cluster is at %d: upgrade every node, then run 'kbroker feature upgrade'",
			what, FeatureKbrokerVersion, level, now)
	}
	return nil
}

// SyncsByDefault reports whether a topic without flush settings syncs every record.
func (img *Image) SyncsByDefault() bool {
	return !img.underKRaft && img.Feature(FeatureKbrokerVersion) >= LevelSyncedByDefault
}

// Supports reports whether the broker's binary supports a level of FeatureKbrokerVersion.
func (b *Broker) Supports(level int16) bool {
	for _, f := range b.Features {
		if f.Name == FeatureKbrokerVersion {
			return f.Max >= level
		}
	}
	return false
}

const kindUpgraded recordKind = 16

// UpgradedRecord notes that the cluster has run at level 0 of FeatureKbrokerVersion. It is written when that level is
// left. A node of the first release stops at it, and a Replayer goes on repairing what that release has written.
type UpgradedRecord struct{}

func (*UpgradedRecord) kind() recordKind { return kindUpgraded }

func (*UpgradedRecord) code(*coder) {}

// ranAtLevelZero reports whether the first release may have written a part of this image's history.
func (img *Image) ranAtLevelZero() bool {
	return img.upgraded || !img.underKRaft && img.Feature(FeatureMetadataVersion) > 0 && img.Feature(FeatureKbrokerVersion) == 0
}
