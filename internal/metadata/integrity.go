package metadata

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	// kindIntegrityChange is a PartitionChangeRecord that sets Integrity.
	kindIntegrityChange    recordKind = 37
	kindIntegrity          recordKind = 38
	kindIntegrityPartition recordKind = 39
)

// Replica is one incarnation of a broker's replica of a partition.
type Replica struct {
	Broker      int32
	Incarnation int64
}

// Integrity holds the facts about a partition's logs that must not depend on any replica's disk. It is immutable.
type Integrity struct {
	// Abandoned are the replicas whose records an unclean election has given up, until they are in the ISR again. In a compacted
	// topic, an entry with a lower number than the present one marks a new copy (Image.IsNewCopy).
	Abandoned []Replica
	// The replicas in CompactedBy have durably compacted their logs up to CompactedBelow. No tombstone or marker above that
	// offset is removed.
	CompactedBelow int64
	CompactedBy    []Replica
	// TierFloor is the offset below which a tiered partition may have removed tombstones and markers without waiting for any replica.
	TierFloor int64
	// Downloaded are the members of the ISR whose disks durably have the whole log, while the topic is leaving its tier.
	Downloaded []Replica
	// LossEpoch is a leader epoch below which records may have been lost at level 5 of FeatureKbrokerVersion. It counts only in the
	// transaction topic, where Image.Migration raises it.
	LossEpoch int32
	// Rises say when the limits of compaction rose, oldest first.
	Rises []LimitRise
	// Rebuilt are the present replicas that replace a log which compaction has stopped waiting for, while enough others were in sync. An
	// unclean election empties the list, because such a log may matter again.
	Rebuilt []Replica
}

// LimitRise says that all replicas had compacted up to these offsets at a time, in Unix milliseconds by a leader's clock.
type LimitRise struct{ TombstonesBelow, MarkersBelow, AtMs int64 }

// Value returns a copy to read or to change. The receiver may be nil.
func (i *Integrity) Value() Integrity {
	if i == nil {
		return Integrity{}
	}
	return *i
}

// Equal reports whether two values mean the same. Nil means the same as the zero value.
func (i *Integrity) Equal(other *Integrity) bool {
	a, b := i.Value(), other.Value()
	return a.CompactedBelow == b.CompactedBelow && slices.Equal(a.CompactedBy, b.CompactedBy) && slices.Equal(a.Abandoned, b.Abandoned) &&
		a.TierFloor == b.TierFloor && slices.Equal(a.Downloaded, b.Downloaded) && a.LossEpoch == b.LossEpoch &&
		slices.Equal(a.Rises, b.Rises) && slices.Equal(a.Rebuilt, b.Rebuilt)
}

func (i *Integrity) code(c *coder) {
	c.replicas(&i.Abandoned)
	c.i64(&i.CompactedBelow)
	c.replicas(&i.CompactedBy)
	c.i64(&i.TierFloor)
	c.replicas(&i.Downloaded)
	if i.LossEpoch != 0 {
		c.version = lossEpochVersion
	}
	if len(i.Rises)+len(i.Rebuilt) > 0 {
		c.version = risesVersion
	}
	if c.version >= lossEpochVersion {
		c.i32(&i.LossEpoch)
	}
	if c.version >= risesVersion {
		c.rises(&i.Rises)
		c.replicas(&i.Rebuilt)
	}
}

func (c *coder) rises(v *[]LimitRise) {
	const smallestRise = 3
	list(c, v, smallestRise, func(r *LimitRise) {
		c.i64(&r.TombstonesBelow)
		c.i64(&r.MarkersBelow)
		c.i64(&r.AtMs)
	})
}

// risesVersion is the version of a record with Integrity.Rises or Integrity.Rebuilt.
const risesVersion = 2

// lossEpochVersion is the version of a record with an Integrity.LossEpoch. It tells an earlier release that the record is too new for it.
const lossEpochVersion = 1

func newestVersionOf(kind recordKind) uint8 {
	if kind == kindPartitionMirror {
		return beginOffsetVersion
	}
	if kind == kindIntegrityChange || kind == kindIntegrity || kind == kindIntegrityPartition {
		return risesVersion
	}
	if kind == kindMirror {
		return afterSwitchVersion
	}
	if kind == kindTopicMirror {
		return mirrorControlVersion
	}
	return newestVersion
}

func (c *coder) replicas(v *[]Replica) {
	const smallestReplica = 2
	list(c, v, smallestReplica, func(r *Replica) {
		c.i32(&r.Broker)
		c.i64(&r.Incarnation)
	})
}

// Replica returns the present incarnation of a broker's replica.
func (p *Partition) Replica(broker int32) Replica {
	return Replica{Broker: broker, Incarnation: p.Incarnation(broker)}
}

// Abandoned reports whether an unclean election allows a replica to drop committed records that the leader lacks.
func (p *Partition) Abandoned(broker int32) bool {
	return slices.Contains(p.Integrity.Value().Abandoned, p.Replica(broker))
}

// WasInSync reports whether a replica is or has been in the ISR, and no unclean election has given up its records since.
func (p *Partition) WasInSync(broker int32) bool {
	return slices.Contains(slices.Concat(p.ISR, p.ELR, p.LastKnownELR, p.FormerISR.Members()), broker) && !p.Abandoned(broker)
}

// WentBack reports whether a replica's log ends below what it has reported as compacted. No crash explains that. Such a log may
// hold values and open transactions whose tombstones and markers are gone everywhere.
func (p *Partition) WentBack(broker int32, logEnd int64) bool {
	i := p.Integrity
	return i != nil && logEnd < i.CompactedBelow && slices.Contains(i.CompactedBy, p.Replica(broker))
}

// CommittedBelow returns an offset below which all records are known to have been committed.
func (p *Partition) CommittedBelow() int64 {
	known := p.Integrity.Value().CompactedBelow
	if p.FormerISR != nil {
		known = max(known, p.FormerISR.HighWatermark)
	}
	return known
}

// IntegrityRecord replaces the Integrity of a partition. It leaves the partition's epochs alone, so that the progress of compaction
// never makes a leader's change of the ISR fail.
type IntegrityRecord struct {
	ID model.PartitionID
	Integrity
}

func (*IntegrityRecord) kind() recordKind { return kindIntegrity }

func (r *IntegrityRecord) code(c *coder) {
	c.uuid(&r.ID.Topic)
	c.i32(&r.ID.Partition)
	r.Integrity.code(c)
}

func (b *Builder) integrity(r *IntegrityRecord) error {
	return b.editPartition(r.ID.Topic, r.ID.Partition, func(p *Partition) { p.setIntegrity(&r.Integrity) })
}

func (p *Partition) setIntegrity(i *Integrity) {
	if p.Integrity = i; i.Equal(nil) {
		p.Integrity = nil
	}
}

// kind tells an earlier release that the record is too new for it. It would take an unknown flag for damage.
func (r *PartitionRecord) kind() recordKind {
	if r.State.Integrity != nil {
		return kindIntegrityPartition
	}
	return kindPartition
}
