package state

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/memory"
)

// Latest stands for the highest version of a subject that is not deleted.
const Latest int32 = -1

// GUID identifies a schema in all contexts.
type GUID [md5.Size]byte

// String returns the form of a UUID.
func (g GUID) String() string { return format.Tag{GUID: g}.String() }

// ParseGUID is the inverse of GUID.String.
func ParseGUID(text string) (g GUID, ok bool) {
	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(raw) != len(g) {
		return g, false
	}
	return GUID(raw), true
}

// Schema is what an id stands for. It must not be modified once it is part of a State.
type Schema struct {
	format.Source
	// Metadata and RuleSet are JSON, or nil. Clients carry the rules out.
	Metadata, RuleSet json.RawMessage
	GUID              GUID

	// identity is set when the schema is first compared. Loading parses nothing.
	identity atomic.Pointer[format.Identity]
}

// Version is a schema under a subject. It is immutable.
type Version struct {
	Subject string
	Number  int32
	ID      int32
	// Deleted marks a soft deletion.
	Deleted bool
	*Schema
	// extra holds the fields of its record that only other registries use, as a JSON object.
	extra json.RawMessage
}

// Context returns the context in which the id counts.
func (v *Version) Context() string { return ContextOf(v.Subject) }

// String names the version in a message.
func (v *Version) String() string {
	return fmt.Sprintf("version %d of subject %.300q", v.Number, v.Subject)
}

// versionOverhead estimates the memory of a version apart from its texts.
const versionOverhead = 400

func (v *Version) size() int64 {
	n := versionOverhead + len(v.Subject) + len(v.Text) + len(v.Metadata) + len(v.RuleSet) + len(v.extra)
	for _, r := range v.References {
		n += versionOverhead/4 + len(r.Name) + len(r.Subject)
	}
	return int64(n)
}

// computeGUID hashes what other registries hash, in their order. MD5 is part of the format and protects nothing.
func (s *Schema) computeGUID() GUID {
	if len(s.References) == 0 && s.Metadata == nil && s.RuleSet == nil {
		return md5.Sum([]byte(s.Text)) // unlike a hash.Hash, this needs no copy of the text
	}
	h := md5.New()
	writeAll(h, s.Text)
	for _, r := range s.References {
		writeAll(h, r.Name, r.Subject, string(binary.BigEndian.AppendUint32(nil, uint32(r.Version))))
	}
	hashContract(h, s.Metadata, s.RuleSet)
	return GUID(h.Sum(nil))
}

func writeAll(hash io.Writer, texts ...string) {
	for _, text := range texts {
		_, _ = io.WriteString(hash, text) // a hash cannot fail
	}
}

func (s *Schema) sameSource(o *Schema) bool {
	return s.Type == o.Type && s.Text == o.Text && slices.Equal(s.References, o.References)
}

func (s *Schema) sameContract(o *Schema) bool {
	return sameJSON(s.Metadata, o.Metadata) && sameJSON(s.RuleSet, o.RuleSet)
}

// QualifyReferences returns references whose subjects mean the same in the default context as they do in the given one.
func QualifyReferences(context string, references []format.Reference) []format.Reference {
	qualified := slices.Clone(references)
	for i := range qualified {
		qualified[i].Subject = Qualify(context, qualified[i].Subject)
	}
	return qualified
}

func compareReferences(a, b format.Reference) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
}

// sameReferences ignores the order.
func sameReferences(context string, a, b []format.Reference) bool {
	if len(a) != len(b) {
		return false
	}
	a, b = QualifyReferences(context, a), QualifyReferences(context, b)
	lists.SortFunc(a, compareReferences)
	lists.SortFunc(b, compareReferences)
	return slices.Equal(a, b)
}

// Parse parses a stored version with all that it refers to, and charges the account for it.
func (s *State) Parse(account *memory.Account, v *Version) (*format.Schema, error) {
	return s.parse(account, v.Context(), v.Source)
}

func (s *State) parse(account *memory.Account, context string, src format.Source) (*format.Schema, error) {
	src.References = QualifyReferences(context, src.References)
	return format.ParseWithin(account, src, func(r format.Reference) (format.Source, error) {
		target := s.version(r.Subject, r.Version)
		if target == nil {
			return format.Source{}, errNoTarget
		}
		src := target.Source
		src.References = QualifyReferences(target.Context(), src.References)
		return src, nil
	})
}

var errNoTarget = Errorf(InvalidSchema, "there is no such version")

// identityOf parses a version unless that was done before.
func (v View) identityOf(version *Version) (*format.Identity, error) {
	if id := version.identity.Load(); id != nil {
		return id, nil
	}
	account := v.Memory.Part()
	defer account.Close()
	parsed, err := v.Parse(account, version)
	if err != nil {
		return nil, err
	}
	id := parsed.Identity()
	version.identity.Store(id)
	return id, nil
}

// sameMeaning reports whether two versions of one context describe the same data in the same way.
func (v View) sameMeaning(a, b *Version) bool {
	if a.sameSource(b.Schema) {
		return true
	}
	if !sameReferences(a.Context(), a.References, b.References) {
		return false
	}
	x, errA := v.identityOf(a)
	y, errB := v.identityOf(b)
	return errA == nil && errB == nil && x.Like(y, true) >= format.Rearranged
}
