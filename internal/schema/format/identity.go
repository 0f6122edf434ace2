package format

import (
	"crypto/sha256"
	"hash/maphash"
	"slices"

	"github.com/kbroker/kbroker/internal/schema/jsonschema"
	"github.com/kbroker/kbroker/internal/schema/protobuf"
)

// Key identifies a schema apart from its references.
type Key [sha256.Size]byte

// Key returns a value that is equal for two schemas if they differ only in what Text ignores. A Protobuf schema has the
// same key as text and as a descriptor. Keys may change between releases, so they must not be stored.
func (s *Schema) Key(normalize bool) Key {
	var text string
	if p, ok := s.parsed.(*protobuf.Schema); ok {
		text = p.Printed(normalize)
	} else if j, ok := s.parsed.(*jsonschema.Schema); ok && normalize {
		text = j.Value()
	} else {
		text = s.Text(normalize)
	}
	return sha256.Sum256([]byte(string(s.format) + " " + text))
}

// Identity is the little that must be kept of a parsed schema to recognize it.
type Identity struct {
	canonical, normalized Key
	// sorted differs from normalized in keeping the spelling of numbers. It is zero for Protobuf.
	sorted Key
	// respelled is set if the text may not have the order of properties that its client has sent. Some registries always sort them.
	respelled bool
	shape     *protobuf.Shape
	names     []uint64
}

var nameSeed = maphash.MakeSeed()

// Identity computes the identity of the schema.
func (s *Schema) Identity() *Identity {
	id := &Identity{canonical: s.Key(false), normalized: s.Key(true)}
	if p, ok := s.parsed.(*protobuf.Schema); ok {
		id.respelled, id.shape = true, p.Shape()
	} else {
		sorted := s.Text(true)
		id.respelled, id.sorted = s.text != s.Text(false) || s.text == sorted, sha256.Sum256([]byte(sorted))
	}
	for _, name := range s.parsed.Names() {
		id.names = append(id.names, maphash.String(nameSeed, name))
	}
	return id
}

// HasRecord reports whether serializers may know the schema by a name: that of its Avro type or of one of its Protobuf messages, or
// its title.
func (id *Identity) HasRecord(name string) bool {
	return slices.Contains(id.names, maphash.String(nameSeed, name))
}

// Likeness says how closely a stored schema matches another. A higher value is closer.
type Likeness int8

const (
	// Different schemas do not match.
	Different Likeness = iota
	// Stripped means that another registry has stored this Protobuf schema without parts that records do not need, such as options.
	Stripped
	// Rearranged schemas have the same declarations in another order or spelling.
	Rearranged
	// Normalized schemas have the same normalized text.
	Normalized
	// Identical schemas have the same canonical text.
	Identical
)

// Like compares a client's schema with a stored one. With normalize, the order of JSON properties never counts.
func (id *Identity) Like(stored *Identity, normalize bool) Likeness {
	switch {
	case id.canonical == stored.canonical:
		return Identical
	case id.normalized == stored.normalized && (normalize || stored.respelled):
		if id.sorted != stored.sorted { // such versions may have ids of their own, so the exact one must win
			return Rearranged
		}
		return Normalized
	case id.shape == nil || stored.shape == nil:
	case id.shape.Equal(stored.shape):
		return Rearranged
	case id.shape.StripsTo(stored.shape):
		return Stripped
	}
	return Different
}
