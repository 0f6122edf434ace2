package metadata

import (
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
)

// RepairKind names a kind of damage that the first release has left in metadata logs. Its index could fail to find a
// topic that existed, and then entered the name a second time. docs/operate/upgrading.md describes the effects.
type RepairKind int

// The repairs that a Replayer makes.
const (
	// RenamedTopic means that a second topic took the name. The older one is kept under its RecoveredName.
	RenamedTopic RepairKind = iota
	// MergedTopic means that a snapshot listed a topic twice. The newest state of each partition is kept.
	MergedTopic
	// SkippedChange means that the log changes a partition that the snapshot before it has lost. Topic may be empty.
	SkippedChange
	// ConflictingConfig means that a snapshot listed two values for a key. The one that was set while the index
	// could not find the other is kept. Topic is the name of the resource.
	ConflictingConfig
)

// Repair is one repair of a damaged history.
type Repair struct {
	Kind RepairKind
	// Topic is the name under which the topic was created.
	Topic string
	ID    model.UUID
	// Key is set for ConflictingConfig.
	Key string
}

// Repairs returns the repairs that were made since the last snapshot was loaded, that snapshot's own included, each once
// and in order. The slice must not be modified (metadata.M1).
func (img *Image) Repairs() []Repair { return img.repairs }

func (b *Builder) noteRepair(r Repair) {
	if !slices.Contains(b.next.repairs, r) {
		b.next.repairs = append(slices.Clip(b.next.repairs), r)
	}
}

// ResourceMergedTopic holds, under a topic's name, the id of each MergedTopic as a key. The snapshot that showed the damage is
// soon replaced, and a broker may repair its folders much later. A configuration carries the fact because nodes of the first
// release pass it on. No request reads or writes this type.
const ResourceMergedTopic ResourceType = 127

const (
	recoveredInfix = "-recovered-"
	salvagedInfix  = "-salvaged-"
)

// RecoveredName is the name of a topic whose first name was taken by another. Every node derives the same one.
func RecoveredName(name string, id model.UUID) string { return derivedName(name, recoveredInfix, id) }

// SalvagedName is the name of a topic that was made for logs which one broker holds and the metadata have lost.
func SalvagedName(name string, id model.UUID) string { return derivedName(name, salvagedInfix, id) }

func derivedName(name, infix string, id model.UUID) string {
	suffix := infix + id.String()
	return name[:min(len(name), model.MaxTopicName-len(suffix))] + suffix
}

// RecoveredFrom returns the first name of a topic that has its RecoveredName. A name of more than 216 bytes is cut there.
func (t *Topic) RecoveredFrom() (name string, ok bool) {
	return t.derivedFrom(recoveredInfix)
}

// IsSalvaged reports whether a topic has its SalvagedName.
func (t *Topic) IsSalvaged() bool {
	_, ok := t.derivedFrom(salvagedInfix)
	return ok
}

func (t *Topic) derivedFrom(infix string) (name string, ok bool) {
	if !strings.Contains(t.Name, infix) {
		return "", false // spares formatting the id
	}
	return strings.CutSuffix(t.Name, infix+t.ID.String())
}

// UnlimitedRetention returns the records that switch a topic's retention off. The records of a lost topic are old when
// they come back, and retention would delete them before an operator has seen them.
func UnlimitedRetention(topic string) []Record {
	res, unlimited := ConfigResource{ResourceTopic, topic}, "-1"
	return []Record{
		&ConfigRecord{Resource: res, Key: "retention.bytes", Value: &unlimited},
		&ConfigRecord{Resource: res, Key: "retention.ms", Value: &unlimited},
	}
}
