package format

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/avro"
	"github.com/kbroker/kbroker/internal/schema/jsonschema"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/protobuf"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// Type is a schema format, spelled as in the registry's API.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// ParseType returns the format with this name, in any case. The empty name means Avro, as in the registry's API.
func ParseType(name string) (Type, error) {
	switch t := Type(strings.ToUpper(name)); t {
	case "":
		return Avro, nil
	case Avro, Protobuf, JSON:
		return t, nil
	}
	return "", fmt.Errorf("unknown schema type %q: use AVRO, PROTOBUF or JSON", source.Shorten(name))
}

// The limits on a schema.
const (
	// MaxBytes limits the text of one schema.
	MaxBytes = 4 << 20
	// MaxTotalBytes limits the texts of a schema and of all that it refers to, directly or not.
	MaxTotalBytes = 16 << 20
	// MaxReferences limits the references of a schema and of all that it refers to.
	MaxReferences = 10_000
	// MaxReferenceDepth limits the length of a chain of references.
	MaxReferenceDepth = 100
)

// ErrTooLarge is matched by the errors that say that a limit is exceeded.
var ErrTooLarge = source.ErrTooLarge

// Source is a schema as it is registered. The text of a Protobuf schema may be a FileDescriptorProto in base64.
type Source struct {
	Type       Type
	Text       string
	References []Reference
}

// Reference gives a version of a subject the name by which a schema uses it: the full name of an Avro type, the path of
// a Protobuf import, or the target of a $ref.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Resolver returns the schema that a reference points to. ParseWithin asks once for each subject and version, and wraps the
// errors. A resolver for subjects in several contexts qualifies the subjects in the references that it returns.
type Resolver func(Reference) (Source, error)

// parsed is what every format provides.
type parsed interface {
	Names() []string
	Canonical() string
	Normalized() string
}

// Schema is a parsed schema.
type Schema struct {
	format  Type
	parsed  parsed
	text    string
	account *memory.Account
}

// ParseWithin parses a schema with all that it refers to. It is lenient, so that it suits stored schemas and requests that
// look one up; call Admit before a new schema is stored. resolve may be nil if there are no references.
// The schema and all work with it are charged to the account, which must outlast them. Nil sets no limit.
func ParseWithin(account *memory.Account, src Source, resolve Resolver) (_ *Schema, err error) {
	defer recoverAs(&err)
	s := &Schema{text: src.Text, account: account}
	if s.format, err = ParseType(string(src.Type)); err != nil {
		return nil, err
	}
	file, err := load(s.format, src, resolve)
	if err != nil {
		return nil, err
	}
	if err := account.Charge(costs[s.format](file)); err != nil {
		return nil, err
	}
	switch s.format {
	case Avro:
		s.parsed, err = avro.Parse(file)
	case Protobuf:
		s.parsed, err = protobuf.ParseWithin(account, file)
	case JSON:
		s.parsed, err = jsonschema.Parse(file)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

var costs = map[Type]func(*source.File) int64{Avro: avro.Cost, Protobuf: protobuf.Cost, JSON: jsonschema.Cost}

// recoverAs turns a panic into an error, so that input on which a library fails stops only its own request.
func recoverAs(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the input cannot be processed: %v", cause)
	}
}

// Type returns the schema's format.
func (s *Schema) Type() Type { return s.format }

// Text returns the text to store for a new schema. The canonical text does not depend on white space or comments. The
// normalized text does not depend on the order of JSON properties or of Protobuf imports either.
func (s *Schema) Text(normalize bool) string {
	if normalize {
		return s.parsed.Normalized()
	}
	return s.parsed.Canonical()
}

// Serialized returns a Protobuf schema as a FileDescriptorProto in base64. It returns false for the other formats.
func (s *Schema) Serialized() (string, bool) {
	if p, ok := s.parsed.(*protobuf.Schema); ok {
		return p.Serialized(), true
	}
	return "", false
}

// Resolved returns an Avro schema with the definitions of the types that it refers to. It returns false for the other formats.
func (s *Schema) Resolved() (string, bool) {
	if a, ok := s.parsed.(*avro.Schema); ok {
		return a.Resolved(), true
	}
	return "", false
}

// Check returns the reasons why reader cannot read all that writer may write, or nil if it can. Each reason names the
// field, and calls the schemas "the reader" and "the writer".
func Check(reader, writer *Schema) []string { return check(reader, writer, false) }

// CheckLeniently is Check, except that a JSON Schema may declare optional properties which the writer has left open.
func CheckLeniently(reader, writer *Schema) []string { return check(reader, writer, true) }

func check(reader, writer *Schema, lenient bool) []string {
	account := reader.account.Part()
	defer account.Close()
	if reader.format != writer.format {
		return []string{fmt.Sprintf("the reader is of type %s, and the writer of type %s", reader.format, writer.format)}
	}
	switch r := reader.parsed.(type) {
	case *avro.Schema:
		return avro.Check(r, writer.parsed.(*avro.Schema), account)
	case *protobuf.Schema:
		return protobuf.Check(r, writer.parsed.(*protobuf.Schema))
	default:
		return jsonschema.Check(r.(*jsonschema.Schema), writer.parsed.(*jsonschema.Schema), lenient, account)
	}
}

// MaxDecodedBytes limits the JSON form of one record. A large Protobuf record may exceed it.
const MaxDecodedBytes = 32 << 20

// The JSON form of a record is also limited by the record's own size. Six bytes of Avro can stand for a billion nulls, whereas
// in real data one byte becomes at most the name of a field and that of a type.
const (
	maxGrowth        = 256
	freeDecodedBytes = 256 << 10
)

// Decode returns a payload as one line of JSON. message is the path of indexes that selects a Protobuf message type.
func (s *Schema) Decode(payload []byte, message []int) (document []byte, err error) {
	defer recoverAs(&err)
	highest := s.highestLimit(len(payload))
	// Few records need the memory for the largest result, so the limit starts low.
	for limit := 16<<10 + 3*len(payload); ; limit *= 4 {
		document, err = s.decode(payload, message, min(limit, highest))
		if !errors.Is(err, ErrTooLarge) || limit >= highest {
			return document, err
		}
	}
}

func (s *Schema) highestLimit(payloadBytes int) int {
	ceiling := MaxDecodedBytes
	if _, ok := s.parsed.(*protobuf.Schema); ok {
		// A small number in a list is charged eight bytes for its memory, but takes two as JSON. An image of six million must still fit.
		const surcharge = 6
		ceiling += surcharge * min(payloadBytes, MaxDecodedBytes/2)
	}
	return int(min(freeDecodedBytes+maxGrowth*int64(payloadBytes), int64(ceiling)))
}

func (s *Schema) decode(payload []byte, message []int, limit int) ([]byte, error) {
	const bytesPerByte = 8
	account := s.account.Part()
	defer account.Close()
	if err := account.Charge(bytesPerByte * int64(limit)); err != nil {
		return nil, err
	}
	switch p := s.parsed.(type) {
	case *protobuf.Schema:
		return p.Decode(payload, message, limit)
	case *avro.Schema:
		return p.Decode(payload, limit)
	default:
		return p.(*jsonschema.Schema).Decode(payload, limit)
	}
}

// Encode returns the payload for a JSON document. message is the path of indexes that selects a Protobuf message type.
func (s *Schema) Encode(document []byte, message []int) (_ []byte, err error) {
	defer recoverAs(&err)
	account := s.account.Part()
	defer account.Close()
	if err := account.Charge(3*jsontree.Cost(document) + 2*avro.MaxDefaultBytes); err != nil {
		return nil, err
	}
	switch p := s.parsed.(type) {
	case *protobuf.Schema:
		return p.Encode(document, message)
	case *avro.Schema:
		return p.Encode(document)
	default:
		return p.(*jsonschema.Schema).Encode(document, account)
	}
}

// KeepUnknownFields completes an edited payload with those fields of the stored one that its schema lacks, which only Protobuf
// allows. decoded is the result of Decode for stored.
func (s *Schema) KeepUnknownFields(stored, decoded, edited []byte, message []int) (_ []byte, err error) {
	defer recoverAs(&err)
	p, ok := s.parsed.(*protobuf.Schema)
	if !ok {
		return edited, nil
	}
	shown, err := s.Encode(decoded, message)
	if err != nil || string(shown) == string(stored) {
		return edited, err
	}
	account := s.account.Part()
	defer account.Close()
	if err := account.Charge(6*jsontree.Cost(decoded) + 2*int64(len(stored)+len(edited))); err != nil {
		return nil, err
	}
	return p.KeepUnknownFields(stored, shown, edited, message)
}

// Message returns the path of indexes of the Protobuf message type with this name, or of the first type if the name is
// empty. For the other formats it returns nil, and the name must be empty.
func (s *Schema) Message(name string) ([]int, error) {
	if p, ok := s.parsed.(*protobuf.Schema); ok {
		return p.Message(name)
	}
	if name != "" {
		return nil, errors.New("only a Protobuf schema has message types")
	}
	return nil, nil
}
