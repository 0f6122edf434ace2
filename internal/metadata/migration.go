package metadata

import "github.com/kbroker/kbroker/internal/base/model"

// OldestServedLevel is the lowest level of FeatureKbrokerVersion at which this release serves under its own controllers. Metadata
// of a lower level are stored data, which are migrated first. docs/internals/migration.md has the invariants.
const OldestServedLevel int16 = 8

// unsyncedTransactionsLevel is the level at which a transaction's records were synced only at its commit, which first checked that
// no power failure had cost any. No later level makes that check.
const unsyncedTransactionsLevel int16 = 5

// NeedsMigration reports whether kbroker's controllers keep this cluster below OldestServedLevel.
func (img *Image) NeedsMigration() bool {
	return !img.underKRaft && img.clusterID != "" && img.Feature(FeatureKbrokerVersion) < OldestServedLevel
}

// Migration returns the batch that takes the image to OldestServedLevel, or nil if it needs none. Every release that supports
// that level can read the batch.
func (img *Image) Migration() []Record {
	if !img.NeedsMigration() {
		return nil
	}
	records := []Record{&FeatureRecord{Name: FeatureKbrokerVersion, Level: OldestServedLevel}}
	switch img.Feature(FeatureKbrokerVersion) {
	case 0:
		records = append(records, &UpgradedRecord{})
	case unsyncedTransactionsLevel:
		records = append(records, img.abortOpenTransactions()...)
	}
	return append(records, img.LockOut()...)
}

// abortOpenTransactions raises the loss epoch of each partition of the transaction topic above its leader epoch. A coordinator
// aborts every open transaction that was last written below that epoch (migration.U5).
func (img *Image) abortOpenTransactions() (records []Record) {
	t := img.Topic(model.TransactionStateTopic)
	if t == nil {
		return nil
	}
	for i, p := range t.Partitions {
		r := &IntegrityRecord{ID: model.PartitionID{Topic: t.ID, Partition: int32(i)}, Integrity: p.Integrity.Value()}
		r.LossEpoch = p.LeaderEpoch + 1
		records = append(records, r)
	}
	return records
}

// LockOut returns a record that changes nothing, and that no release below OldestServedLevel can decode (migration.U4). A running
// controller of such a release does not look at the level, so it could otherwise be elected. The only kind that qualifies names a
// partition, so a cluster without any gets none.
func (img *Image) LockOut() []Record {
	for t := range img.AllTopics() {
		if len(t.Partitions) > 0 {
			return []Record{&QueuedMoveRecord{ID: model.PartitionID{Topic: t.ID}, Target: t.QueuedMove(0)}}
		}
	}
	return nil
}
