package metadata

import "fmt"

// FeatureKbrokerVersion is the feature that tells which of kbroker's own records and messages every node understands.
// Level 0 is the first release. A level is never lowered.
const FeatureKbrokerVersion = "kbroker.version"

// The levels of FeatureKbrokerVersion.
const (
	// LevelSecurity adds the records of ACLs, SCRAM credentials, delegation tokens and quotas.
	LevelSecurity int16 = 1
	// LevelProbes adds the Probe request and the suspicions in heartbeats.
	LevelProbes int16 = 1
	// LevelPaddedProbes adds the padding with which a probe finds a path that loses large packets.
	LevelPaddedProbes int16 = 7
	// LevelRecovery adds the records and messages that recover from crashes, full disks and damaged files.
	LevelRecovery int16 = 2
	// LevelGroupHolds adds the messages with which consumer groups hold back the removal of tombstones.
	LevelGroupHolds int16 = 3
	// LevelTieredStorage adds the records, messages and files of tiered storage.
	LevelTieredStorage int16 = 3
	// LevelSchemaRegistry adds the records and messages of the schema registry.
	LevelSchemaRegistry int16 = 3
	// LevelLogIntegrity adds the records, messages and files that keep one replica with a wrong disk or clock from harming the others.
	LevelLogIntegrity int16 = 4
	// LevelTierLineage adds to tiered storage what the rebuild of a manifest and the choice of safe offsets rely on.
	LevelTierLineage int16 = 4
	// LevelTierSummaries adds key summaries to tiered storage, and the end of the compacted records to its manifests.
	LevelTierSummaries int16 = 4
	// LevelReaderNotes adds the notes about the readers of compacted partitions, and the grades of their misses.
	LevelReaderNotes int16 = 4
	// LevelErasure adds the request DescribeErasure between brokers, and the file with the erasure times.
	LevelErasure int16 = 4
	// LevelJournal adds the journal of a log directory, which an earlier release would not replay.
	LevelJournal int16 = 4
	// LevelProducerChecks adds the question of a transaction coordinator whether a tiered partition has fenced a producer.
	LevelProducerChecks int16 = 4
	// LevelRepairBelowFloor adds the request for records below a fetch floor, for a hole that the tier may lack too.
	LevelRepairBelowFloor int16 = 4
	// LevelDeletedTopics adds the list of deleted topics to snapshots.
	LevelDeletedTopics int16 = 5
	// LevelFollowerSessions lets a follower name its incarnation once in a fetch session, and wait for the high watermark.
	LevelFollowerSessions int16 = 5
	// LevelReaderStops adds to the note about a client where its last read has ended.
	LevelReaderStops int16 = 5
	// LevelMirrors adds the records and messages of mirrors, and the tag of a copied offset.
	LevelMirrors int16 = 5
	// LevelMirrorStarts adds a mirror's property start.from with the offsets at which its copies begin, and the request with which
	// a leader asks how far it may follow the source's log start.
	LevelMirrorStarts int16 = 6
	// LevelBatchedJoins lets a broker send several transactions in one AddPartitionsToTxn. Earlier releases would serve them one by one.
	LevelBatchedJoins int16 = 5
	// LevelSyncMarkers adds sync markers, and the loss epochs of partitions and transactions.
	LevelSyncMarkers int16 = 5
	// LevelSyncedTransactions ends sync markers and loss epochs: all brokers sync every transactional batch while the coordinators sync.
	LevelSyncedTransactions int16 = 6
	// LevelConsoleRelay adds the message that carries a browser's request to the broker that holds its session.
	LevelConsoleRelay int16 = 6
	// LevelMirrorControl adds what undoes a promotion, prunes copies, acknowledges late writes and removes copied offsets.
	LevelMirrorControl int16 = 6
	// LevelRecordErasure adds the lists of erased records with their messages, and the topic config that forbids erasures.
	LevelRecordErasure int16 = 6
	// LevelDeletionProtection adds the topic config deletion.protection.enable, which an earlier release would not enforce.
	LevelDeletionProtection int16 = 8
	// LevelQueuedMoves adds the reassignments that wait for their turn.
	LevelQueuedMoves int16 = 8
	// LevelEqualCopies adds the comparison of copies before an erasure. It stores nothing, so it is used with every broker that
	// supports the level, whether or not the cluster has finalized it.
	LevelEqualCopies int16 = 7
	// LevelGroupACLs adds a client's groups to the requests that are forwarded for it. An earlier release would skip them and miss a DENY.
	LevelGroupACLs int16 = 7
	// LevelAccessChecks adds the request DescribeAccess. It stores nothing, so it is sent to every broker that supports the level.
	LevelAccessChecks int16 = 7
	// LevelRemovalWaits adds the times at which the limits of compaction rose, and the messages that have a replica compacted or rebuilt.
	LevelRemovalWaits int16 = 7
	// LevelDescribeClients has the private request DescribeClients. A broker that supports the level serves it at every level.
	LevelDescribeClients int16 = 7
	// LevelLateTopics keeps a mirror from copying the topics that its source creates after the switch, and adds MirrorRecord.AfterSwitch.
	LevelLateTopics int16 = 7
	// LevelDescribeNode adds the request of kbroker support-bundle. It stores nothing, so it is sent to every node that supports the level.
	LevelDescribeNode int16 = 7
	// LevelDemotion adds the record and the request that demote a broker.
	LevelDemotion int16 = 7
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
	if now := img.Feature(FeatureKbrokerVersion); now < level {
		return fmt.Errorf("%s need %s %d, and this cluster is at %d: upgrade every node, then run 'kbroker feature upgrade'",
			what, FeatureKbrokerVersion, level, now)
	}
	return nil
}

// AllowsJournals reports whether every program that may open the brokers' log directories next would replay a journal.
func (img *Image) AllowsJournals() bool {
	return !img.underKRaft && img.Feature(FeatureKbrokerVersion) >= LevelJournal
}

// SyncsByDefault reports whether a topic without flush settings syncs every record.
func (img *Image) SyncsByDefault() bool {
	return !img.underKRaft && img.Feature(FeatureKbrokerVersion) >= LevelSyncedByDefault
}

// UsesSyncMarkers reports whether a broker may run release 0.5.0, which syncs a transaction only at a sync marker. The coordinators then
// write those, and the controllers maintain Integrity.LossEpoch.
func (img *Image) UsesSyncMarkers() bool {
	return !img.underKRaft && img.Feature(FeatureKbrokerVersion) == LevelSyncMarkers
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
	return img.upgraded || img.Feature(FeatureMetadataVersion) > 0 && img.MayHaveFirstRelease()
}
