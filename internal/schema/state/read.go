package state

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// AllSubjects is the prefix that matches every subject of every context.
const AllSubjects = anyContext

// List returns the versions of the subjects that match a prefix and that the caller may list, by subject and version.
func (v View) List(prefix string, f Filter, latestOnly bool) (found []*Version) {
	var subject *string
	var listed bool
	v.bySubject.Scan(func(version *Version) bool {
		if subject == nil || *subject != version.Subject {
			subject = &version.Subject
			listed = hasPrefix(*subject, prefix) && v.mayList(*subject)
		}
		if !listed || !f.admits(version) {
			return true
		}
		if last := len(found) - 1; latestOnly && last >= 0 && found[last].Subject == *subject {
			found = found[:last]
		}
		found = append(found, version)
		return true
	})
	return found
}

// Subjects returns the names of the subjects that List finds. A subject counts as deleted when all its versions are.
func (v View) Subjects(prefix string, f Filter) (names []string) {
	for _, version := range v.List(prefix, f, true) {
		if f != OnlyDeleted || v.newest(version.Subject, Live) == nil {
			names = append(names, version.Subject)
		}
	}
	return names
}

// Versions returns the versions of a subject, the oldest first.
func (v View) Versions(name string, f Filter) ([]*Version, error) {
	subject, err := v.readable(name)
	if err != nil {
		return nil, err
	}
	found := v.versions(subject, f)
	if len(found) == 0 && (f != OnlyDeleted || v.newest(subject, Live) == nil) {
		return nil, errNoSubject(subject)
	}
	return found, nil
}

// Version returns one version of a subject. The number may be Latest.
func (v View) Version(name string, number int32, f Filter) (*Version, error) {
	if v.OpenIDs && firstOf(v.referrersOf(name, number, number)) != nil {
		return v.find(name, number, f)
	}
	subject, err := v.readable(name)
	if err != nil {
		return nil, err
	}
	return v.find(subject, number, f)
}

func (s *State) find(subject string, number int32, f Filter) (*Version, error) {
	found := s.newest(subject, f)
	if found == nil {
		return nil, errNoSubject(subject)
	}
	if number != Latest {
		found = s.version(subject, number)
	}
	if found == nil || !f.admits(found) {
		return nil, Errorf(VersionNotFound, "Subject %.300q has no version %d.", subject, number)
	}
	return found, nil
}

// NewestWith returns the newest version of a subject whose metadata have these properties.
func (v View) NewestWith(name string, properties map[string]string, f Filter) (*Version, error) {
	versions, err := v.Versions(name, f)
	if err != nil {
		return nil, err
	}
	for _, version := range slices.Backward(versions) {
		has, matches := decodeLeniently[schemaMetadata](version.Metadata).Properties, true
		for key, value := range properties {
			matches = matches && has[key] == value
		}
		if matches {
			return version, nil
		}
	}
	return nil, Errorf(SchemaNotFound, "No version of subject %.300q has these properties.", name)
}

// ReferencedBy returns the ids of the versions that refer to a version and are not deleted, in order.
func (v View) ReferencedBy(name string, number int32) (ids []int32, err error) {
	target, err := v.Version(name, number, LiveOrDeleted)
	if err != nil {
		return nil, err
	}
	for from := range v.referrersOf(target.Subject, target.Number, target.Number) {
		if !from.Deleted {
			ids = append(ids, from.ID)
		}
	}
	lists.Sort(ids)
	return slices.Compact(ids), nil
}

// usesID returns a version of a subject that has an id, or nil.
func (s *State) usesID(subject string, id int32) *Version {
	return firstOf(ascend(s.byID, &Version{Subject: subject, ID: id}, func(v *Version) bool { return v.ID == id && v.Subject == subject }))
}

// SearchesContexts reports whether the lookup of an id goes beyond one context, so that later records can change its answer.
// That is for consumers of a mirrored topic, which name the subject without the context that its schemas were copied to.
func (s *State) SearchesContexts(id int32, subject string) bool {
	_, hasDefault := s.highest.Get(DefaultContext)
	others := s.highest.Len() > 1 || s.highest.Len() == 1 && !hasDefault
	return others && subject != "" && ContextOf(subject) == DefaultContext && s.usesID(subject, id) == nil
}

// Locate returns the first subject of this name in another context, if the default context does not have it. Otherwise it returns
// its argument.
func (s *State) Locate(subject string) string {
	if ContextOf(subject) != DefaultContext || s.resolveAlias(subject) != subject || s.newest(subject, LiveOrDeleted) != nil {
		return subject
	}
	for context := range s.HighestIDs() {
		if other := join(context, subject); s.newest(other, Live) != nil {
			return other
		}
	}
	return subject
}

// contextOfID returns the context in which a client means an id. The subject may be empty.
func (s *State) contextOfID(id int32, subject string) string {
	if s.SearchesContexts(id, subject) {
		for v := range ascend(s.byID, &Version{ID: id}, func(v *Version) bool { return v.ID == id }) {
			if context, name := Split(v.Subject); name == subject {
				return context
			}
		}
	}
	return ContextOf(subject)
}

// ByID returns a version that has an id. The subject chooses the context, and may be empty.
func (v View) ByID(id int32, subject string) (*Version, error) {
	subject = v.resolveAlias(subject)
	context := v.contextOfID(id, subject)
	found, err := v.firstReadable(v.versionsOfID(context, id))
	if CodeOf(err) == SchemaNotFound {
		return nil, Errorf(SchemaNotFound, "There is no schema with id %d.", id)
	}
	if err != nil {
		return nil, err
	}
	conflict := v.conflictOf(found)
	if conflict == nil {
		return found, nil
	}
	var own *Version // state.S4
	for version := range v.versionsOfID(context, id) {
		if version.Subject == Qualify(context, subject) {
			if own != nil && !v.sameMeaning(own, version) {
				return nil, conflict.err()
			}
			own = version
		}
	}
	if own == nil {
		return nil, conflict.err()
	}
	if v.OpenIDs {
		return own, nil
	}
	return own, v.requireRead(own.Subject)
}

// UsesOfID returns the versions that have an id and that the caller may read, by subject and version.
func (v View) UsesOfID(id int32, subject string, f Filter) ([]*Version, error) {
	all := v.versionsOfID(v.contextOfID(id, v.resolveAlias(subject)), id)
	if _, err := v.firstReadable(all); err != nil {
		return nil, err
	}
	return v.readableOf(all, f), nil
}

func (v View) readableOf(versions iter.Seq[*Version], f Filter) (found []*Version) {
	refused := map[string]bool{}
	for version := range versions {
		if !f.admits(version) {
			continue
		}
		if v.mayRead(version.Subject, refused) {
			found = append(found, version)
			clear(refused) // it also holds the subjects on the way to the permission
		}
	}
	return found
}

// ByGUID returns a version that has a GUID.
func (v View) ByGUID(guid GUID) (*Version, error) { return v.firstReadable(v.versionsOfGUID(guid)) }

// IDsOfGUID returns one version for each context and id that has a GUID.
func (v View) IDsOfGUID(guid GUID) ([]*Version, error) {
	if _, err := v.ByGUID(guid); err != nil {
		return nil, err
	}
	found := v.readableOf(v.versionsOfGUID(guid), LiveOrDeleted)
	lists.SortFunc(found, func(a, b *Version) int {
		return cmp.Or(strings.Compare(a.Context(), b.Context()), cmp.Compare(a.ID, b.ID))
	})
	return slices.CompactFunc(found, func(a, b *Version) bool { return compareIDs(a, b) == 0 }), nil
}

// Contexts returns the names of all contexts, in order.
func (s *State) Contexts() []string {
	names := append(s.contexts.Keys(), DefaultContext)
	for context := range s.HighestIDs() {
		if s.hasVersions(context) {
			names = append(names, context)
		}
	}
	lists.Sort(names)
	return slices.Compact(names)
}

// hasVersions is for contexts other than the default one.
func (s *State) hasVersions(context string) bool {
	return firstOf(ascend(s.bySubject, &Version{Subject: join(context, "")}, func(v *Version) bool { return v.Context() == context })) != nil
}

// Config returns the configuration of a scope. With inherit, or for the default context, it is the one in effect.
func (v View) Config(scope string, inherit bool) (Config, error) {
	if err := v.requireReadSetting(scope); err != nil {
		return nil, err
	}
	if inherit || scope == "" {
		return v.effectiveConfig(scope), nil
	}
	if own, ok := v.configs.Get(scope); ok {
		return own, nil
	}
	return nil, errNoConfig(scope)
}

func errNoConfig(scope string) error {
	return Errorf(ConfigNotFound, "%s has no configuration of its own.", describeScope(scope))
}

// Mode is like Config.
func (v View) Mode(scope string, inherit bool) (Mode, error) {
	if err := v.requireReadSetting(scope); err != nil {
		return "", err
	}
	if inherit || scope == "" {
		return v.effectiveMode(scope), nil
	}
	if own, ok := v.modes.Get(scope); ok {
		return own, nil
	}
	return "", errNoMode(scope)
}

func errNoMode(scope string) error {
	return Errorf(ModeNotFound, "%s has no mode of its own.", describeScope(scope))
}

// requireReadSetting lets everybody read the settings of a context, because every subject in it shows them anyway.
func (v View) requireReadSetting(scope string) error {
	if TopicOf(scope) == "" {
		return nil
	}
	return v.requireRead(scope)
}
