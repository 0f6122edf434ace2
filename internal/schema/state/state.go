package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/kbroker/kbroker/protocol/record"
)

// State is the content of _schemas up to some offset. It is immutable (state.S1).
type State struct {
	// The three trees hold the same versions in different orders.
	bySubject, byID tree[*Version]
	byGUID          tree[guidEntry]
	referrers       tree[*referrer]
	// mixed holds the first version of each id whose versions differ in their text. They may still mean the same.
	mixed tree[*Version]

	configs table[Config]
	modes   table[Mode]
	// contexts holds those that have a CONTEXT record.
	contexts table[struct{}]
	// highest holds the highest id of each context in any record that was replayed. Compaction can lower it.
	highest table[int32]

	// spellings lists the spellings of a key that have a value in the log. It leaves out the usual case, in which that is only
	// the usual spelling. leftovers is the same for keys that are deleted: compaction would bring their values back.
	spellings, leftovers table[[]string]
	// unreadable maps a key to what is wrong with its record.
	unreadable table[unreadableRecord]

	bytes int64
}

// referrer is a reference of a version, with the qualified subject of its target.
type referrer struct {
	subject string
	version int32
	from    *Version
}

func compareBySubject(a, b *Version) int {
	return cmp.Or(strings.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
}

func compareIDs(a, b *Version) int {
	if a.ID != b.ID {
		return cmp.Compare(a.ID, b.ID)
	}
	return strings.Compare(a.Context(), b.Context())
}

func lessByID(a, b *Version) bool {
	c := compareIDs(a, b)
	return c < 0 || c == 0 && compareBySubject(a, b) < 0
}

// guidEntry repeats the GUID of a version. GUIDs come in no order, so following two pointers to each would miss the cache.
type guidEntry struct {
	guid    GUID
	version *Version
}

func lessByGUID(a, b guidEntry) bool {
	c := bytes.Compare(a.guid[:], b.guid[:])
	return c < 0 || c == 0 && compareBySubject(a.version, b.version) < 0
}

// Builder replays records. One goroutine uses it.
type Builder struct{ s State }

// NewBuilder returns the builder of an empty log.
func NewBuilder() *Builder {
	return &Builder{State{
		bySubject: newTree(func(a, b *Version) bool { return compareBySubject(a, b) < 0 }),
		byID:      newTree(lessByID),
		byGUID:    newTree(lessByGUID),
		mixed:     newTree(func(a, b *Version) bool { return compareIDs(a, b) < 0 }),
		referrers: newTree(func(a, b *referrer) bool {
			return cmp.Or(strings.Compare(a.subject, b.subject), cmp.Compare(a.version, b.version), compareBySubject(a.from, b.from)) < 0
		}),
		configs: newTable[Config](), modes: newTable[Mode](),
		contexts: newTable[struct{}](), highest: newTable[int32](),
		spellings: newTable[[]string](), leftovers: newTable[[]string](),
		unreadable: newTable[unreadableRecord](),
	}}
}

// State returns the state after the records so far. It takes constant time, because the trees are copied as they change.
func (b *Builder) State() *State {
	s := &b.s
	return &State{
		bySubject: copyTree(s.bySubject), byID: copyTree(s.byID), byGUID: copyTree(s.byGUID), referrers: copyTree(s.referrers),
		mixed: copyTree(s.mixed), configs: copyTable(s.configs), modes: copyTable(s.modes), contexts: copyTable(s.contexts),
		highest: copyTable(s.highest), spellings: copyTable(s.spellings), leftovers: copyTable(s.leftovers),
		unreadable: copyTable(s.unreadable), bytes: s.bytes,
	}
}

// MaxBatchBytes is the limit for the decoder of ApplyBatch.
const MaxBatchBytes = 256 << 20

// ApplyBatch replays the records of a batch from an offset on.
func (b *Builder) ApplyBatch(batch record.Batch, from int64, decoder *record.Decoder) error {
	if batch.IsControl() || batch.Count() == 0 {
		return nil
	}
	for r, err := range batch.Records(decoder) {
		if err != nil {
			return fmt.Errorf("the batch at offset %d cannot be read: %w", batch.BaseOffset(), err)
		}
		if r.Offset >= from {
			b.Apply(Record{Key: r.Key, Value: r.Value})
		}
	}
	return nil
}

// Apply replays one record, which it does not keep. An empty value deletes the key, as a null one does.
func (b *Builder) Apply(r Record) {
	spelling := string(r.Key)
	b.s.unreadable.Delete(spelling)
	var k key
	err := json.Unmarshal(r.Key, &k)
	if err == nil {
		err = b.apply(k, spelling, orNil(r.Value))
	}
	if err != nil && orNil(r.Value) != nil && spelling != "" {
		b.s.unreadable.Set(spelling, unreadableRecord{k, err.Error()}) // state.S6
	}
}

func (b *Builder) apply(k key, spelling string, value []byte) (err error) {
	var existed bool
	switch k.Type {
	case typeSchema:
		existed, err = b.applySchema(k, value)
	case typeConfig:
		existed, err = applySetting(b, b.s.configs, k.Subject, value, decodeConfig)
	case typeMode:
		existed, err = applySetting(b, b.s.modes, k.Subject, value, decodeMode)
	case typeContext:
		existed, err = applySetting(b, b.s.contexts, k.Context, value, func([]byte) (struct{}, error) { return struct{}{}, nil })
	case typeDeleteSubject:
		return b.deleteSubject(k.Subject, value)
	case typeClearSubject:
		b.clearSubject(k.Subject, value)
		return nil
	default:
		return nil
	}
	b.noteSpelling(k, spelling, existed, value != nil && err == nil)
	return err
}

// noteSpelling notes that a record with this spelling has set or deleted a key.
func (b *Builder) noteSpelling(k key, spelling string, existed, exists bool) {
	usual := k.String()
	held, ok := b.s.spellings.Delete(usual)
	if !ok {
		held, ok = b.s.leftovers.Delete(usual)
	}
	if !ok && existed {
		held = []string{usual}
	}
	held = slices.DeleteFunc(slices.Clone(held), func(other string) bool { return other == spelling })
	switch {
	case exists && (len(held) > 0 || spelling != usual):
		b.s.spellings.Set(usual, append(held, spelling))
	case !exists && len(held) > 0:
		b.s.leftovers.Set(usual, held)
	}
}

func applySetting[T any](b *Builder, settings table[T], name string, value []byte,
	decode func([]byte) (T, error)) (existed bool, err error) {
	if old, ok := settings.Delete(name); ok {
		existed = true
		b.s.bytes -= settingSize(name, old)
	}
	if value == nil {
		return existed, nil
	}
	setting, err := decode(value)
	if err == nil {
		settings.Set(name, setting)
		b.s.bytes += settingSize(name, setting)
	}
	return existed, err
}

func settingSize(name string, setting any) int64 {
	return int64(versionOverhead + len(name) + len(encode(setting)))
}

func (b *Builder) applySchema(k key, value []byte) (existed bool, err error) {
	var next *Version
	if value != nil {
		next, err = decodeVersion(k, value)
	}
	if err != nil {
		// Records may carry this id, and the operator may yet repair the version (state.S6).
		if id := gjson.GetBytes(value, "id").Int(); id > 0 && id <= math.MaxInt32 {
			b.noteID(ContextOf(k.Subject), int32(id))
		}
	}
	old, existed := b.s.bySubject.Get(&Version{Subject: k.Subject, Number: k.Version})
	if existed {
		b.remove(old)
	}
	if next != nil {
		b.add(next)
	}
	return existed, err
}

func (b *Builder) add(v *Version) {
	s := &b.s
	if first := firstOf(s.versionsOfID(v.Context(), v.ID)); first != nil {
		switch {
		case !first.sameSource(v.Schema):
			s.mixed.Set(first)
		case first.GUID == v.GUID && bytes.Equal(first.Metadata, v.Metadata) && bytes.Equal(first.RuleSet, v.RuleSet):
			v.Schema = first.Schema // one copy serves all subjects
		}
	}
	b.index(v)
	s.bytes += v.size()
	b.noteID(v.Context(), v.ID)
}

func (b *Builder) noteID(context string, id int32) {
	if highest, known := b.s.highest.Get(context); !known || id > highest {
		b.s.highest.Set(context, id)
	}
}

// index enters a version into the trees, in the place of one that differs only in Deleted.
func (b *Builder) index(v *Version) {
	b.s.bySubject.Set(v)
	b.s.byID.Set(v)
	b.s.byGUID.Set(guidEntry{v.GUID, v})
	for _, r := range v.References {
		b.s.referrers.Set(&referrer{Qualify(v.Context(), r.Subject), r.Version, v})
	}
}

func (b *Builder) remove(v *Version) {
	s := &b.s
	s.bySubject.Delete(v)
	s.byID.Delete(v)
	s.byGUID.Delete(guidEntry{v.GUID, v})
	for _, r := range v.References {
		s.referrers.Delete(&referrer{Qualify(v.Context(), r.Subject), r.Version, v})
	}
	s.bytes -= v.size()
	if _, wasMixed := s.mixed.Delete(v); !wasMixed {
		return
	}
	first := firstOf(s.versionsOfID(v.Context(), v.ID))
	for other := range s.versionsOfID(v.Context(), v.ID) {
		if !first.sameSource(other.Schema) {
			s.mixed.Set(first)
			return
		}
	}
}

// deleteSubject soft-deletes the versions that precede the record in the log, up to the number in it.
func (b *Builder) deleteSubject(subject string, raw []byte) error {
	if raw == nil {
		return nil
	}
	var value subjectValue
	if err := json.Unmarshal(raw, &value); err != nil {
		return err
	}
	for _, v := range b.s.versions(subject, Live) {
		if v.Number <= value.Version {
			deleted := *v
			deleted.Deleted = true
			b.index(&deleted)
		}
	}
	return nil
}

// clearSubject forgets the soft-deleted versions of a subject or a context. Their records stay in the log as leftovers.
func (b *Builder) clearSubject(scope string, value []byte) {
	if value == nil {
		return
	}
	for _, v := range slices.Collect(b.s.versionsIn(scope)) {
		if v.Deleted {
			b.remove(v)
			b.noteSpelling(v.key(), "", true, false)
		}
	}
}

func decodeMode(raw []byte) (Mode, error) {
	var value subjectValue
	if err := json.Unmarshal(raw, &value); err != nil {
		return "", err
	}
	if value.Mode == "" {
		return "", errors.New("it has no mode")
	}
	return value.Mode, nil
}

// Filter selects versions by whether they are soft-deleted.
type Filter int8

// The filters.
const (
	Live Filter = iota
	LiveOrDeleted
	OnlyDeleted
)

func (f Filter) admits(v *Version) bool { return f == LiveOrDeleted || v.Deleted == (f == OnlyDeleted) }

// ascend iterates from a place in a tree for as long as the versions belong to the range.
func ascend(tree tree[*Version], from *Version, belongs func(*Version) bool) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		tree.Ascend(from, func(v *Version) bool { return belongs(v) && yield(v) })
	}
}

func firstOf(versions iter.Seq[*Version]) *Version {
	for v := range versions {
		return v
	}
	return nil
}

// versions returns the versions of a subject, the oldest first.
func (s *State) versions(subject string, f Filter) (found []*Version) {
	for v := range ascend(s.bySubject, &Version{Subject: subject}, func(v *Version) bool { return v.Subject == subject }) {
		if f.admits(v) {
			found = append(found, v)
		}
	}
	return found
}

// newest returns the highest version of a subject, or nil.
func (s *State) newest(subject string, f Filter) (found *Version) {
	s.bySubject.Descend(&Version{Subject: subject, Number: math.MaxInt32}, func(v *Version) bool {
		if v.Subject == subject && f.admits(v) {
			found = v
		}
		return v.Subject == subject && found == nil
	})
	return found
}

// version returns a version even if it is soft-deleted, or nil. The number may be Latest.
func (s *State) version(subject string, number int32) *Version {
	if number == Latest {
		return s.newest(subject, Live)
	}
	v, _ := s.bySubject.Get(&Version{Subject: subject, Number: number})
	return v
}

// versionsIn iterates over the versions of a subject, or of a whole context.
func (s *State) versionsIn(scope string) iter.Seq[*Version] {
	context, name := Split(scope)
	if name != "" {
		return slices.Values(s.versions(scope, LiveOrDeleted))
	}
	return func(yield func(*Version) bool) {
		s.bySubject.Scan(func(v *Version) bool { return v.Context() != context && context != globalContext || yield(v) })
	}
}

// versionsOfID iterates over the versions that have an id, soft-deleted ones included.
func (s *State) versionsOfID(context string, id int32) iter.Seq[*Version] {
	from := &Version{Subject: join(context, ""), ID: id}
	return ascend(s.byID, from, func(v *Version) bool { return compareIDs(v, from) == 0 })
}

//go:noinline
func (s *State) versionsOfGUID(guid GUID) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		s.byGUID.Ascend(guidEntry{guid, &Version{}}, func(e guidEntry) bool { return e.guid == guid && yield(e.version) })
	}
}

// referrersOf iterates over the versions that refer to a subject's versions from first to last, soft-deleted ones included.
//
//go:noinline
func (s *State) referrersOf(subject string, first, last int32) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		s.referrers.Ascend(&referrer{subject, first, &Version{}}, func(r *referrer) bool {
			return r.subject == subject && r.version <= last && yield(r.from)
		})
	}
}

// HighestID returns the highest id that the replayed records have used in a context, or 0.
func (s *State) HighestID(context string) int32 {
	id, _ := s.highest.Get(context)
	return id
}

// HighestIDs iterates over HighestID for all contexts.
func (s *State) HighestIDs() iter.Seq2[string, int32] { return s.highest.Scan }

// VersionCount includes the soft-deleted versions.
func (s *State) VersionCount() int { return s.bySubject.Len() }

// Bytes estimates the memory of the state.
func (s *State) Bytes() int64 { return s.bytes }
