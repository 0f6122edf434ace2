package modern

import (
	"slices"
	"unique"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// NameSet is an interned, sorted set of topic names. All members that subscribe to the same names share one copy.
type NameSet struct{ encoded unique.Handle[string] }

// NewNameSet returns the set of the names, which may be unordered and repeated.
func NewNameSet(names []string) NameSet {
	if len(names) == 0 {
		return NameSet{}
	}
	var b []byte
	for _, name := range slices.Compact(lists.Sorted(names)) {
		b = flex.AppendString(b, name)
	}
	return NameSet{unique.Make(string(b))}
}

// List returns a new, sorted list of the names.
func (s NameSet) List() (names []string) {
	if s != (NameSet{}) {
		for r := (kbin.Reader{Src: []byte(s.encoded.Value())}); len(r.Src) > 0; {
			names = append(names, r.CompactString())
		}
	}
	return names
}

// NameIndex holds the distinct subscriptions of a group's members.
type NameIndex map[NameSet]struct {
	// List must not be modified.
	List    []string
	members int
}

// Count adds a member's subscription (by = 1) or removes it (by = -1). In topics it counts the sets that have each name.
func (x NameIndex) Count(set NameSet, by int, topics map[string]int) {
	names, known := x[set]
	if !known {
		names.List = set.List()
	}
	names.members += by
	if x[set] = names; names.members == 0 {
		delete(x, set)
	}
	for i := 0; i < len(names.List) && (!known || names.members == 0); i++ {
		Count(topics, names.List[i], by)
	}
}

// Or returns *p, or otherwise if p is nil.
func Or[T any](p *T, otherwise T) T {
	if p == nil {
		return otherwise
	}
	return *p
}

// OrNil returns nil for the empty string.
func OrNil(s string) *string {
	if s == "" {
		return nil
	}
	return new(s)
}
