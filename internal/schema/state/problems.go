package state

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// Problem is something in the topic that an operator must put right.
type Problem struct{ Reason, Remedy string }

// String returns an empty text for nil.
func (p *Problem) String() string {
	if p == nil {
		return ""
	}
	return p.Reason + "; " + p.Remedy
}

// conflict is an id with two different schemas, which another registry has left in the topic.
type conflict struct{ a, b *Version }

// conflictOf returns nil unless the id of a version has another schema too.
func (v View) conflictOf(version *Version) *conflict {
	if _, mixed := v.mixed.Get(version); !mixed {
		return nil
	}
	first := firstOf(v.versionsOfID(version.Context(), version.ID))
	for other := range v.versionsOfID(version.Context(), version.ID) {
		if !v.sameMeaning(first, other) {
			return &conflict{first, other}
		}
	}
	return nil
}

// err names no subject, because the caller may not be allowed to see both.
func (c *conflict) err() error {
	return Errorf(StoreFailed, "Id %d stands for two different schemas. Name the subject, or run 'kbroker health' for the remedy.", c.a.ID)
}

// Conflicts describes the ids that stand for two different schemas (state.S4). It returns nil if there are none.
func (v View) Conflicts() *Problem {
	var first *conflict
	count := 0
	v.mixed.Scan(func(version *Version) bool {
		if c := v.conflictOf(version); c != nil {
			count++
			if first == nil {
				first = c
			}
		}
		return true
	})
	if count == 0 {
		return nil
	}
	return &Problem{
		fmt.Sprintf("%d schema id(s) in _schemas stand for two different schemas, such as id %d for %v and for %v",
			count, first.a.ID, first.a, first.b),
		"delete the wrong version with 'kbroker schema delete SUBJECT@VERSION --permanent'",
	}
}

// unreadableRecord is what is known of a record that could not be read.
type unreadableRecord struct {
	key    key
	reason string
}

// lastUnreadable returns the highest version of a subject whose record could not be read, or 0.
func (s *State) lastUnreadable(subject string) (last int32) {
	for _, r := range s.unreadable.Scan {
		if r.key.Type == typeSchema && r.key.Subject == subject {
			last = max(last, r.key.Version)
		}
	}
	return last
}

// Unreadable describes the records that could not be read (state.S6). It returns nil if there are none.
func (s *State) Unreadable() *Problem {
	key, first, ok := s.unreadable.Min()
	if !ok {
		return nil
	}
	return &Problem{
		fmt.Sprintf("%d record(s) in _schemas cannot be read and are ignored, such as the one with key %.300q (%.200s)",
			s.unreadable.Len(), key, first.reason),
		"produce a valid record or a tombstone with that key",
	}
}

// Ignored describes the first stored setting that has no effect. It returns nil if there is none.
func (s *State) Ignored() *Problem {
	for scope, settings := range s.configs.Scan {
		for _, name := range lists.SortedKeys(settings) {
			if isIgnored(name, settings[name]) {
				path := strings.TrimSuffix("/config/"+url.PathEscape(scope), "/")
				return &Problem{
					fmt.Sprintf("_schemas has the setting %.100q, which this schema registry does not apply", name),
					fmt.Sprintf("remove it by sending {%.100q:null} to PUT %s", name, path),
				}
			}
		}
	}
	return nil
}

// CheckParses returns the reason why a version cannot be parsed, or nil.
func (v View) CheckParses(version *Version) error {
	_, err := v.identityOf(version)
	return err
}

// Sensitive returns the versions whose metadata have sensitive properties. Other registries store those encrypted.
func (s *State) Sensitive() (found []*Version) {
	s.bySubject.Scan(func(v *Version) bool {
		if v.hasSensitiveValues() {
			found = append(found, v)
		}
		return true
	})
	return found
}
