package metadata

import (
	"iter"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	kindMirror          recordKind = 100
	kindRemoveMirror    recordKind = 101
	kindTopicMirror     recordKind = 102
	kindPartitionMirror recordKind = 103
	kindPromotedName    recordKind = 104
	kindResumedName     recordKind = 105
)

// mirrorControlVersion is the version of a record with a field that release 0.6.0 has added.
const mirrorControlVersion = 1

// Mirror makes the cluster follow another one, its source. It is immutable (metadata.M1).
type Mirror struct {
	MirrorRecord
	// Settings are the parsed Properties.
	Settings *MirrorSettings

	selectedAfterSwitch []*regexp.Regexp
}

// MirrorRecord creates or replaces a mirror.
type MirrorRecord struct {
	Name string
	// ID tells the mirror from an earlier one of the same name.
	ID              model.UUID
	SourceClusterID string
	Properties      MirrorProperties
	// Paused keeps the mirror from creating topics. Each existing topic has a state of its own.
	Paused bool
	// Switched is set once there are promoted topics, and no selected one is left to mirror. An undone promotion and a new value of
	// the property topics clear it.
	Switched bool
	// AfterSwitch is nil until an operator changes a mirror that is Switched. Only an undone promotion clears it.
	AfterSwitch *AfterSwitch
}

// RemoveMirrorRecord deletes a mirror and its promoted names. Its promoted topics keep their TopicMirror.
type RemoveMirrorRecord struct{ Name string }

// PromotedNameRecord notes that a mirror must not copy a topic of that name again, even if the promoted topic is deleted.
type PromotedNameRecord struct{ Mirror, Topic string }

// ResumedNameRecord takes a PromotedNameRecord back.
type ResumedNameRecord PromotedNameRecord

// mirrorRecord is one of the records of mirrors.
type mirrorRecord interface{ applyMirror(*Builder) error }

func newMirrorRecord(k recordKind) Record {
	switch k {
	case kindMirror:
		return &MirrorRecord{}
	case kindRemoveMirror:
		return &RemoveMirrorRecord{}
	case kindTopicMirror:
		return &TopicMirrorRecord{}
	case kindPartitionMirror:
		return &PartitionMirrorRecord{}
	case kindPromotedName:
		return &PromotedNameRecord{}
	case kindResumedName:
		return &ResumedNameRecord{}
	default:
		return newErasureRecord(k)
	}
}

func (*MirrorRecord) kind() recordKind       { return kindMirror }
func (*RemoveMirrorRecord) kind() recordKind { return kindRemoveMirror }
func (*PromotedNameRecord) kind() recordKind { return kindPromotedName }
func (*ResumedNameRecord) kind() recordKind  { return kindResumedName }

func (r *MirrorRecord) code(c *coder) {
	c.str(&r.Name)
	c.uuid(&r.ID)
	c.str(&r.SourceClusterID)
	c.boolean(&r.Paused)
	if c.reading {
		r.Properties = MirrorProperties{}
	}
	keys := lists.SortedKeys(r.Properties)
	list(c, &keys, 2, func(key *string) {
		value := r.Properties[*key]
		c.str(key)
		c.str(&value)
		if c.reading {
			r.Properties[*key] = value
		}
	})
	if r.Switched {
		c.version = mirrorControlVersion
	}
	if r.AfterSwitch != nil {
		c.version = afterSwitchVersion
	}
	if c.version >= mirrorControlVersion {
		c.boolean(&r.Switched)
	}
	if c.version >= afterSwitchVersion {
		optional(c, &r.AfterSwitch, func(a *AfterSwitch) { a.code(c) })
	}
}

func (r *RemoveMirrorRecord) code(c *coder) { c.str(&r.Name) }

func (r *PromotedNameRecord) code(c *coder) {
	c.str(&r.Mirror)
	c.str(&r.Topic)
}

func (r *ResumedNameRecord) code(c *coder) { (*PromotedNameRecord)(r).code(c) }

func (r *MirrorRecord) applyMirror(b *Builder) error {
	settings, err := r.Properties.Parse()
	if err == nil {
		err = model.CheckTopicName(r.Name)
	}
	var selected []*regexp.Regexp
	if err == nil {
		selected, err = r.AfterSwitch.compile()
	}
	if err != nil {
		return mismatch("mirror %q: %v", r.Name, err)
	}
	b.next.mirrors = mapPut(b.next.mirrors, b.token, r.Name, &Mirror{MirrorRecord: *r, Settings: settings, selectedAfterSwitch: selected})
	b.mirrors = true
	return nil
}

func (r *RemoveMirrorRecord) applyMirror(b *Builder) error {
	if b.next.Mirror(r.Name) == nil {
		return mismatch("mirror %s does not exist", r.Name)
	}
	for _, key := range b.next.promotedKeys(r.Name) {
		b.next.promotedNames = mapRemove(b.next.promotedNames, b.token, key)
	}
	b.next.mirrors = mapRemove(b.next.mirrors, b.token, r.Name)
	b.mirrors = true
	return nil
}

func (r *PromotedNameRecord) applyMirror(b *Builder) error {
	if b.next.Mirror(r.Mirror) == nil {
		return mismatch("mirror %s does not exist", r.Mirror)
	}
	b.next.promotedNames = mapPut(b.next.promotedNames, b.token, promotedKey(r.Mirror, r.Topic), *r)
	return nil
}

func (r *ResumedNameRecord) applyMirror(b *Builder) error { //nolint:unparam // It implements mirrorRecord.
	b.next.promotedNames = mapRemove(b.next.promotedNames, b.token, promotedKey(r.Mirror, r.Topic))
	return nil
}

// promotedKey is unambiguous, because the name of a mirror has no slash.
func promotedKey(mirror, topic string) string { return mirror + "/" + topic }

func (img *Image) promotedKeys(mirror string) (keys []string) {
	prefix := promotedKey(mirror, "")
	for key := range mapFrom(img.promotedNames, &prefix) {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		keys = append(keys, key)
	}
	return keys
}

// Mirror returns a mirror by name, or nil.
func (img *Image) Mirror(name string) *Mirror {
	m, _ := mapGet(img.mirrors, name)
	return m
}

// Mirrors iterates over the mirrors in the order of their names.
func (img *Image) Mirrors() iter.Seq[*Mirror] { return seconds(mapFrom(img.mirrors, nil)) }

// MirrorCount returns the number of mirrors.
func (img *Image) MirrorCount() int { return mapLen(img.mirrors) }

// MirrorSelects reports whether a mirror copies a topic of that name if its source has one.
func (img *Image) MirrorSelects(m *Mirror, topic string) bool {
	return !img.MirrorHasPromoted(m, topic) && m.Settings.SelectsTopic(topic) && !img.IsLateTopic(m, topic)
}

// MirrorHasPromoted reports whether a mirror has promoted a topic of that name, which may have been deleted since.
func (img *Image) MirrorHasPromoted(m *Mirror, topic string) bool {
	_, promoted := mapGet(img.promotedNames, promotedKey(m.Name, topic))
	return promoted
}

// MirrorReserving returns the first mirror that selects a name and is not switched yet, or nil.
func (img *Image) MirrorReserving(topic string) *Mirror {
	for m := range img.Mirrors() {
		if img.MirrorSelects(m, topic) && !img.MirrorSwitched(m) {
			return m
		}
	}
	return nil
}

// MirrorSwitched reports whether all clients of a mirror's topics have moved to this cluster. It may walk all topics.
func (img *Image) MirrorSwitched(m *Mirror) bool { return m.Switched || img.MirrorHasPromotedAll(m) }

// MirrorHasPromotedAll reports whether a mirror has selected topics, all of which are promoted. It walks all topics.
func (img *Image) MirrorHasPromotedAll(m *Mirror) (switched bool) {
	for t := range img.AllTopics() {
		if m.Has(t) && m.Settings.SelectsTopic(t.Name) {
			if t.Mirrored() {
				return false
			}
			switched = true
		}
	}
	return switched
}

// TopicsOfMirror returns the topics of a mirror by name, including the promoted ones. It walks all topics.
func (img *Image) TopicsOfMirror(m *Mirror) (topics []*Topic) {
	for t := range img.AllTopics() {
		if m.Has(t) {
			topics = append(topics, t)
		}
	}
	return topics
}

// Has reports whether the mirror copies a topic or has promoted it. The topic may be nil.
func (m *Mirror) Has(t *Topic) bool { return t != nil && t.Mirror != nil && t.Mirror.MirrorID == m.ID }

func sameMirrors(from, to *Image) bool {
	return slices.EqualFunc(slices.Collect(from.Mirrors()), slices.Collect(to.Mirrors()), func(a, b *Mirror) bool {
		return a.ID == b.ID && a.Paused == b.Paused && a.Switched == b.Switched && maps.Equal(a.Properties, b.Properties) &&
			reflect.DeepEqual(a.AfterSwitch, b.AfterSwitch)
	})
}

// yieldMirrors yields copies, which a recovery may change.
func (img *Image) yieldMirrors(yield func(Record) bool) bool {
	for m := range img.Mirrors() {
		if !yield(new(m.MirrorRecord)) {
			return false
		}
	}
	for _, r := range mapFrom(img.promotedNames, nil) {
		if !yield(&r) {
			return false
		}
	}
	for t := range img.AllTopics() {
		if t.Mirror != nil && !t.yieldMirror(yield) {
			return false
		}
	}
	return true
}
