package format

import (
	"cmp"
	"slices"

	"github.com/kbroker/kbroker/internal/schema/avro"
	"github.com/kbroker/kbroker/internal/schema/jsonschema"
	"github.com/kbroker/kbroker/internal/schema/protobuf"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// Strictness says which flaws a new schema may have.
type Strictness int8

const (
	// Customary allows what other registries allow, such as an Avro default that does not fit its field.
	Customary Strictness = iota
	// Strict allows nothing that the specification of the format forbids.
	Strict
)

// Validate returns the first flaw that Parse has tolerated.
func (s *Schema) Validate() error { return s.Admit(Strict, nil) }

// Admit returns the first flaw that a new schema must not have. It may keep the flaws of its previous version, since it often could
// not drop them and stay compatible. previous is called only if there are flaws. It may be nil, or return nil.
func (s *Schema) Admit(strictness Strictness, previous func() *Schema) (err error) {
	defer recoverAs(&err)
	own, err := s.flaws()
	own.List = slices.DeleteFunc(slices.Clone(own.List), func(f source.Flaw) bool { return f.Minor && strictness == Customary })
	if err != nil || len(own.List) == 0 || previous == nil {
		return cmp.Or(err, own.Err())
	}
	if before := previous(); before != nil {
		old, _ := before.flaws() // beyond a limit, those that were found still count
		own.List = slices.DeleteFunc(own.List, func(f source.Flaw) bool { return old.Incomplete || slices.Contains(old.List, f) })
	}
	return own.Err()
}

func (s *Schema) flaws() (source.Flaws, error) {
	switch p := s.parsed.(type) {
	case *protobuf.Schema:
		return p.Flaws(), nil
	case *avro.Schema:
		return p.Flaws(), nil
	default:
		account := s.account.Part()
		defer account.Close()
		return p.(*jsonschema.Schema).Flaws(account)
	}
}
